//! Finds the programs that a site needs. If any is missing, it names the one command that installs them all.

use crate::description::{Kind, Service, Site};
use plait_control::fail::{Fail, Res};
use plait_control::home::Place;
use plait_control::text::quoted;
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The directory of Debian's package of WordPress.
pub const WORDPRESS: &str = "/usr/share/wordpress";
const PHP_VERSIONS: [&str; 6] = ["", "8.5", "8.4", "8.3", "8.2", "8.1"];

#[derive(Debug, Clone, Copy)]
enum Package {
    Debian(&'static str),
    Conda(&'static str),
}

/// The programs that were found, by name.
#[derive(Debug, Default)]
pub struct Tools(BTreeMap<&'static str, PathBuf>);

impl std::ops::Index<&str> for Tools {
    type Output = PathBuf;

    fn index(&self, name: &str) -> &PathBuf {
        &self.0[name]
    }
}

/// The directory for programs from conda-forge. No cluster can have this name.
fn conda_prefix(place: &Place) -> PathBuf {
    let told = std::env::var_os("PLAIT_TOOLS").filter(|dir| !dir.is_empty());
    told.and_then(|dir| std::path::absolute(dir).ok()).unwrap_or_else(|| place.home.join(".tools"))
}

/// The directories of PATH, each with the `sbin` beside it, which an ordinary user's PATH lacks.
fn directories(place: &Place) -> Vec<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let all = std::env::split_paths(&path).filter(|dir| dir.is_absolute());
    let with_sbin = all.flat_map(|dir| [dir.ends_with("bin").then(|| dir.with_file_name("sbin")), Some(dir)]);
    with_sbin.flatten().chain([conda_prefix(place).join("bin")]).collect()
}

fn is_program(path: &Path) -> bool {
    path.metadata().is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o111 != 0)
}

fn programs(site: &Site) -> Vec<(&'static str, Package)> {
    use Package::{Conda, Debian};
    let mut all = vec![
        ("nginx", Debian("nginx")),
        ("php-fpm", Debian("php-fpm")),
        ("php", Debian("php-cli")),
        ("haproxy", Debian("haproxy")),
        ("varnishd", Debian("varnish")),
        ("tinyproxy", Debian("tinyproxy-bin")),
    ];
    if !rustix::process::geteuid().is_root() {
        all.push(("fusermount3", Debian("fuse3")));
    }
    for service in &site.with {
        all.extend_from_slice(match service {
            Service::Dns => &[("gdnsd", Debian("gdnsd"))],
            // OpenSearch 2 needs Java's security manager, which later versions of Java lack.
            Service::Search => &[("opensearch", Conda("opensearch=2.19.1 openjdk=21"))],
            Service::Queue => {
                &[("rabbitmq-server", Debian("rabbitmq-server")), ("epmd", Debian("erlang-base"))]
            }
            Service::Monitoring => {
                &[("prometheus", Debian("prometheus")), ("jaeger-all-in-one", Conda("jaeger-all-in-one"))]
            }
            Service::None => &[],
        });
    }
    all
}

/// The extensions of PHP that the site needs, with their packages.
fn extensions(site: &Site) -> Vec<(&'static str, &'static str)> {
    let kind = site.application.kind();
    let all = [
        (true, "pdo_mysql", "php-mysql"),
        (true, "redis", "php-redis"),
        (true, "curl", "php-curl"),
        (kind == Kind::Shop && site.has(Service::Queue), "amqp", "php-amqp"),
    ];
    let magento = [
        ("bcmath", "php-bcmath"),
        ("gd", "php-gd"),
        ("intl", "php-intl"),
        ("mbstring", "php-mbstring"),
        ("soap", "php-soap"),
        ("xsl", "php-xml"),
        ("zip", "php-zip"),
    ];
    let wanted = all.into_iter().filter(|one| one.0).map(|(_, name, package)| (name, package));
    wanted.chain(magento.into_iter().filter(|_| kind == Kind::Magento)).collect()
}

pub fn find(place: &Place, site: &Site) -> Res<Tools> {
    let dirs = directories(place);
    let look = |name: &str| dirs.iter().map(|dir| dir.join(name)).find(|path| is_program(path));
    let version = PHP_VERSIONS.into_iter().find(|version| look(&format!("php-fpm{version}")).is_some());
    let (mut tools, mut missing) = (Tools::default(), Vec::new());
    for (name, package) in programs(site) {
        let versioned = name.starts_with("php").then(|| look(&format!("{name}{}", version?))).flatten();
        match versioned.or_else(|| look(name)) {
            Some(path) => drop(tools.0.insert(name, path)),
            None => missing.push((name.to_owned(), package)),
        }
    }
    let listed = tools.0.get("php-fpm").and_then(|php| Command::new(php).arg("-m").output().ok());
    let listed =
        listed.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default();
    for (name, package) in
        extensions(site).into_iter().filter(|(name, _)| !listed.lines().any(|it| it == *name))
    {
        missing.push((format!("PHP's extension {name}"), Package::Debian(package)));
    }
    if site.application.kind() == Kind::Wordpress {
        let themes = std::fs::read_dir(Path::new(WORDPRESS).join("wp-content/themes"));
        if !themes.is_ok_and(|mut themes| themes.next().is_some()) {
            let package = Package::Debian("wordpress wordpress-theme-twentytwentythree");
            missing.push(("WordPress with a theme".to_owned(), package));
        }
    }
    if missing.is_empty() { Ok(tools) } else { Err(refusal(place, &missing)) }
}

fn refusal(place: &Place, missing: &[(String, Package)]) -> Fail {
    let (mut debian, mut conda) = (Vec::new(), Vec::new());
    for (_, package) in missing {
        match package {
            Package::Debian(name) => debian.push(*name),
            Package::Conda(name) => conda.push(*name),
        }
    }
    let mut commands = Vec::new();
    if !debian.is_empty() {
        let sudo = if rustix::process::geteuid().is_root() { "" } else { "sudo " };
        commands.push(format!("{sudo}apt-get install -y --no-install-recommends {}", debian.join(" ")));
    }
    if !conda.is_empty() {
        let prefix = conda_prefix(place);
        let verb = if prefix.join("conda-meta").exists() { "install" } else { "create" };
        let prefix = quoted(&prefix.to_string_lossy());
        commands.push(format!(
            "micromamba {verb} -y -p {prefix} --override-channels -c conda-forge {}",
            conda.join(" ")
        ));
    }
    let names: Vec<&str> = missing.iter().map(|(name, _)| name.as_str()).collect();
    Fail::unfit(
        "the site needs programs that are not installed; nothing was started",
        format!("missing: {}", names.join(", ")),
    )
    .next(commands.join(" && "))
}
