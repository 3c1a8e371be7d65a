//! Names the command that installs packages on the user's distribution of Linux, which os-release(5) identifies.
//!
//! Callers know a package by its name in Debian.

use crate::exposure::is_in_image;

/// The distributions that share a package manager and its names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Distribution {
    Debian,
    Fedora,
    Suse,
    Arch,
    Alpine,
    Unknown,
}

/// The names in Fedora, openSUSE, Arch and Alpine, where any differs from Debian's. Empty: no fitting package is known.
const NAMES: [(&str, [&str; 4]); 24] = [
    ("erlang-base", ["erlang-erts", "erlang-epmd", "erlang", "erlang"]),
    ("galera-4", ["galera", "galera-4", "galera", ""]),
    ("gdnsd", ["", "", "", "gdnsd"]),
    ("mariadb-server", ["mariadb-server", "mariadb", "mariadb", "mariadb"]),
    ("php-amqp", ["php-pecl-amqp", "", "", ""]),
    ("php-bcmath", ["php-bcmath", "php8-bcmath", "", ""]),
    ("php-cli", ["php-cli", "php8-cli", "php", ""]),
    ("php-curl", ["php-common", "php8-curl", "php", ""]),
    ("php-fpm", ["php-fpm", "php8-fpm", "php-fpm", ""]),
    ("php-gd", ["php-gd", "php8-gd", "php-gd", ""]),
    ("php-intl", ["php-intl", "php8-intl", "", ""]),
    ("php-mbstring", ["php-mbstring", "php8-mbstring", "php", ""]),
    ("php-mysql", ["php-mysqlnd", "php8-mysql", "", ""]),
    ("php-redis", ["php-redis", "php8-redis", "php-redis", ""]),
    ("php-soap", ["php-soap", "php8-soap", "", ""]),
    ("php-xml", ["php-xml", "php8-xsl", "php-xsl", ""]),
    ("php-zip", ["php-pecl-zip", "php8-zip", "php", ""]),
    (
        "prometheus",
        ["golang-github-prometheus", "golang-github-prometheus-prometheus", "prometheus", "prometheus"],
    ),
    ("rabbitmq-server", ["rabbitmq-server", "rabbitmq-server", "rabbitmq", "rabbitmq-server"]),
    ("redis-server", ["redis", "redis", "", "redis"]),
    ("redis-tools", ["redis", "redis", "", "redis"]),
    ("tinyproxy-bin", ["tinyproxy"; 4]),
    ("wordpress", [""; 4]),
    ("wordpress-theme-twentytwentythree", [""; 4]),
];

impl Distribution {
    /// The distribution of this machine.
    pub fn here() -> Distribution {
        let read = std::fs::read_to_string;
        Distribution::of(
            &read("/etc/os-release").or_else(|_| read("/usr/lib/os-release")).unwrap_or_default(),
        )
    }

    fn of(os_release: &str) -> Distribution {
        let value =
            |key| os_release.lines().find_map(|line| line.trim().strip_prefix(key)).unwrap_or_default();
        let mut names = ["ID=", "ID_LIKE="].into_iter().flat_map(|key| value(key).split([' ', '"', '\'']));
        let known = names.find_map(|name| match name {
            "debian" | "ubuntu" => Some(Distribution::Debian),
            "fedora" | "rhel" | "centos" => Some(Distribution::Fedora),
            "suse" | "opensuse" => Some(Distribution::Suse),
            "arch" => Some(Distribution::Arch),
            "alpine" => Some(Distribution::Alpine),
            _ => None,
        });
        known.unwrap_or(Distribution::Unknown)
    }

    fn name_of(self, package: &str) -> Option<&str> {
        let column = match self {
            Distribution::Debian => return Some(package),
            Distribution::Fedora => 0,
            Distribution::Suse => 1,
            Distribution::Arch => 2,
            Distribution::Alpine => 3,
            Distribution::Unknown => return None,
        };
        let name =
            NAMES.iter().find(|(debian, _)| *debian == package).map_or(package, |(_, names)| names[column]);
        Some(name).filter(|name| !name.is_empty())
    }

    /// Returns the command that installs these packages, and a sentence on those that it leaves out.
    pub fn install(self, packages: &[&str]) -> (Option<String>, Option<String>) {
        let (mut names, mut others) = (Vec::new(), Vec::new());
        for package in packages {
            match self.name_of(package) {
                Some(name) if names.contains(&name) => {}
                Some(name) => names.push(name),
                None => others.push(*package),
            }
        }
        let manager = match self {
            Distribution::Debian => "apt-get install -y --no-install-recommends",
            Distribution::Fedora => "dnf install -y",
            Distribution::Suse => "zypper install -y",
            Distribution::Arch => "pacman -S --needed",
            Distribution::Alpine => "apk add",
            Distribution::Unknown => "",
        };
        let sudo = if rustix::process::geteuid().is_root() { "" } else { "sudo " };
        let rest = || format!("install or enable what Debian has in these packages: {}", others.join(" "));
        (
            (!names.is_empty()).then(|| format!("{sudo}{manager} {}", names.join(" "))),
            (!others.is_empty()).then(rest),
        )
    }
}

/// The image's user may install nothing.
fn advice_for_image(packages: &[&str]) -> String {
    format!(
        "extend the image, with a Containerfile of these lines: FROM plait / USER root / \
         RUN apt-get update && apt-get install -y --no-install-recommends {} / USER 1000",
        packages.join(" ")
    )
}

/// Tells the user how to install one package on this machine.
pub fn advice(package: &str) -> String {
    if is_in_image() {
        return advice_for_image(&[package]);
    }

    match Distribution::here().install(&[package]) {
        (Some(command), _) => format!("install it: {command}"),
        (None, _) => format!("install {package} with your package manager"),
    }
}

/// Tells the user how to install several packages on this machine.
pub fn advice_for_all(packages: &[&str]) -> String {
    if is_in_image() {
        return advice_for_image(packages);
    }

    let (command, rest) = Distribution::here().install(packages);
    let command = command.map(|command| format!("install them: {command}"));
    command.into_iter().chain(rest).collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_distribution_gets_its_own_command() {
        for (os_release, wanted) in [
            ("ID=debian", "apt-get install -y --no-install-recommends nginx tinyproxy-bin"),
            (
                "VERSION_ID=\"22\"\nID=linuxmint\nID_LIKE=\"ubuntu debian\"",
                "--no-install-recommends nginx tinyproxy-bin",
            ),
            ("ID=fedora", "dnf install -y nginx tinyproxy"),
            ("ID_LIKE=\"rhel centos fedora\"\nID=\"rocky\"", "dnf install -y nginx tinyproxy"),
            ("ID=\"opensuse-leap\"\nID_LIKE=\"suse opensuse\"", "zypper install -y nginx tinyproxy"),
            ("ID=manjaro\nID_LIKE='arch'", "pacman -S --needed nginx tinyproxy"),
            ("#ID=debian\nID=alpine", "apk add nginx tinyproxy"),
        ] {
            let (command, rest) = Distribution::of(os_release).install(&["nginx", "tinyproxy-bin"]);
            assert!(command.as_ref().is_some_and(|it| it.ends_with(wanted)), "{os_release}: {command:?}");
            assert_eq!(rest, None);
        }
    }

    #[test]
    fn a_package_without_a_known_name_is_left_to_the_user() {
        let (command, rest) = Distribution::Arch.install(&["php-cli", "gdnsd", "php-curl"]);
        assert!(command.expect("a command").ends_with("--needed php"));
        assert!(rest.expect("a sentence").ends_with(": gdnsd"));
        for os_release in ["", "ID=nixos\nID_LIKE=\"\""] {
            let (command, rest) = Distribution::of(os_release).install(&["nginx"]);
            assert_eq!(command, None);
            assert!(rest.expect("a sentence").ends_with(": nginx"));
        }
    }
}
