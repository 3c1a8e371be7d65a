//! The applications that come with Plait: their files, their installation and their cron jobs.

use crate::description::Kind;

macro_rules! embedded {
    ($dir:literal: $($path:literal),+) => {
        &[$(($path, include_str!(concat!("../presets/", $dir, "/", $path)))),+]
    };
}

/// The path and the text of each file. Those of WordPress are added to Debian's package.
pub fn files(kind: Kind) -> &'static [(&'static str, &'static str)] {
    match kind {
        Kind::Shop => embedded!("shop":
            "app/etc/shop.json", "bin/buy.php", "bin/cron.php", "bin/install.php", "pub/index.php", "pub/static/shop.css",
            "src/bootstrap.php", "src/BackOffice.php", "src/Catalogue.php", "src/Cdn.php", "src/Checkout.php",
            "src/Database.php", "src/Html.php", "src/Http.php", "src/Installer.php", "src/Orders.php", "src/Queue.php",
            "src/Request.php", "src/Response.php", "src/Search.php", "src/Session.php", "src/Storefront.php",
            "src/Timing.php"),
        Kind::Wordpress => {
            embedded!("wordpress": "wp-config.php", "plait-install.php", "wp-content/mu-plugins/plait-cdn.php")
        }
        Kind::Magento | Kind::Other => &[],
    }
}

/// The script that prepares the database. It may run any number of times.
pub fn installer(kind: Kind) -> Option<&'static str> {
    match kind {
        Kind::Shop => Some("bin/install.php"),
        Kind::Wordpress => Some("plait-install.php"),
        Kind::Magento | Kind::Other => None,
    }
}

pub fn cron(kind: Kind) -> Option<&'static str> {
    match kind {
        Kind::Shop => Some("@every 5s php bin/cron.php"),
        Kind::Wordpress => Some("* * * * * php wp-cron.php"),
        Kind::Magento | Kind::Other => None,
    }
}

/// The path of the back office.
pub fn back_office(kind: Kind) -> Option<&'static str> {
    match kind {
        Kind::Shop => Some("admin"),
        Kind::Wordpress => Some("wp-admin/"),
        Kind::Magento | Kind::Other => None,
    }
}
