//! Finds the programs that a site needs, and refuses those that are too old. If any is missing, it names the one command
//! that installs them all.

mod versions;

use crate::cloud::Cloud;
use crate::description::{Kind, Service, Site};
use plait_control::distribution::Distribution;
use plait_control::fail::{Fail, Res};
use plait_control::home::Place;
use plait_control::text::quoted;
use plait_control::version::Version;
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
pub struct Tools {
    paths: BTreeMap<&'static str, PathBuf>,
    versions: BTreeMap<&'static str, Version>,
}

impl Tools {
    /// True if the program is known to be older than this version.
    pub(crate) fn is_before(&self, name: &str, version: Version) -> bool {
        self.versions.get(name).is_some_and(|found| *found < version)
    }
}

impl std::ops::Index<&str> for Tools {
    type Output = PathBuf;

    fn index(&self, name: &str) -> &PathBuf {
        &self.paths[name]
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

fn look(dirs: &[PathBuf], name: &str) -> Option<PathBuf> {
    dirs.iter().map(|dir| dir.join(name)).find(|path| is_program(path))
}

/// True if `version` is `wanted`, or a more exact form of it: 8.2.7 is 8.2, and 8.20 is not.
pub fn is_version(version: &str, wanted: &str) -> bool {
    version.strip_prefix(wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// The version of an installed program, from the names of its files. `package` is `php`, `opensearch` or `rabbitmq`.
fn version_of(package: &str, program: &Path) -> Option<String> {
    let number = |name: &str, before: &str| {
        let rest = name.strip_prefix(before)?.split('-').next()?.trim_end_matches(".jar");
        rest.starts_with(|c: char| c.is_ascii_digit()).then(|| rest.to_owned())
    };
    let real = program.canonicalize().ok()?;
    let (top, home) = (program.ancestors().nth(2)?, real.ancestors().nth(2)?);
    let places = [
        (top.join("conda-meta"), "-"),
        (top.join("conda-meta"), "-server-"),
        (home.join("lib"), "-"),
        (top.join("lib/rabbitmq/lib"), "_server-"),
    ];
    let in_place = |(dir, between): (PathBuf, &str)| {
        let mut names = std::fs::read_dir(dir).ok()?.flatten();
        names.find_map(|it| number(it.file_name().to_str()?, &format!("{package}{between}")))
    };
    number(real.file_name()?.to_str()?, "php-fpm").or_else(|| places.into_iter().find_map(in_place))
}

/// The installation of a package that a site uses: that of the wanted version, or else the first one. Returns its
/// program and its version.
pub fn installed(place: &Place, package: &str, wanted: Option<&str>) -> Option<(PathBuf, Option<String>)> {
    let names: Vec<String> = match package {
        "php" => PHP_VERSIONS.into_iter().chain(wanted).map(|version| format!("php-fpm{version}")).collect(),
        "rabbitmq" => vec!["rabbitmq-server".to_owned()],
        other => vec![other.to_owned()],
    };
    let dirs = directories(place);
    let programs = names.iter().flat_map(|name| dirs.iter().map(move |dir| dir.join(name)));
    let all = programs.filter(|path| is_program(path)).map(|path| (path.clone(), version_of(package, &path)));
    all.min_by_key(|(_, version)| {
        !version.as_deref().zip(wanted).is_some_and(|(it, wanted)| is_version(it, wanted))
    })
}

/// The command line program that belongs to a PHP-FPM.
fn php_beside(dirs: &[PathBuf], fpm: &Path) -> Option<PathBuf> {
    let name = fpm.file_name()?.to_str()?.replace("-fpm", "");
    look(&[fpm.parent()?.with_file_name("bin")], &name)
        .or_else(|| look(dirs, &name))
        .or_else(|| look(dirs, "php"))
}

/// The command line program of the PHP that a project gets.
pub fn php_for(place: &Place, cloud: &Cloud) -> Option<PathBuf> {
    let (fpm, _) = installed(place, "php", cloud.versions.get("php").map(String::as_str))?;
    php_beside(&directories(place), &fpm)
}

/// A `PATH` in which `php` has the project's version. `None` if the present one does.
pub fn path_for(place: &Place, cloud: &Cloud) -> Option<String> {
    let (own, path) = (php_for(place, cloud)?.canonicalize().ok()?, std::env::var("PATH").ok()?);
    let usual = look(&std::env::split_paths(&path).collect::<Vec<_>>(), "php")
        .and_then(|php| php.canonicalize().ok());
    if usual.as_ref() == Some(&own) {
        return None;
    }
    let dir = place
        .home
        .join(".php")
        .join(crate::code::hex(sha2::Digest::new_with_prefix(own.as_os_str().as_encoded_bytes())));
    // The link may be there already.
    let _ = std::fs::create_dir_all(&dir).and_then(|()| std::os::unix::fs::symlink(&own, dir.join("php")));
    Some(format!("{}:{path}", dir.to_str()?))
}

/// True if a program of the site has ports without a password.
fn needs_namespaces(site: &Site) -> bool {
    [Service::Search, Service::Queue, Service::Monitoring].into_iter().any(|service| site.has(service))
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
    all.retain(|(name, _)| *name != "varnishd" || site.cloud().is_none_or(|cloud| cloud.has_cdn));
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
    if needs_namespaces(site) {
        all.extend([("unshare", Debian("util-linux")), ("ip", Debian("iproute2"))]);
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
    let chosen = |package: &str| {
        let wanted = site.cloud().and_then(|cloud| cloud.versions.get(package));
        installed(place, package, wanted.map(String::as_str)).map(|(program, _)| program)
    };
    let (mut tools, mut missing) = (Tools::default(), Vec::new());
    for (name, package) in programs(site) {
        let found = match name {
            "php-fpm" => chosen("php"),
            "php" => chosen("php").map_or_else(|| look(&dirs, name), |fpm| php_beside(&dirs, &fpm)),
            "opensearch" => chosen(name),
            "rabbitmq-server" => chosen("rabbitmq"),
            _ => look(&dirs, name),
        };
        match found {
            Some(path) => drop(tools.paths.insert(name, path)),
            None => missing.push((name.to_owned(), package)),
        }
    }
    let listed = tools.paths.get("php-fpm").and_then(|php| Command::new(php).arg("-m").output().ok());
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
    let mut too_old = Vec::new();
    for (name, program) in &tools.paths {
        if let Some(found) = versions::of(name, program) {
            too_old.extend(versions::complaint(name, program, found, site.application.kind()));
            tools.versions.insert(name, found);
        }
    }
    if !missing.is_empty() || !too_old.is_empty() {
        return Err(refusal(place, &missing, &too_old));
    }
    tools.paths.get("opensearch").map(|script| crate::level::search::check_java(script)).transpose()?;
    if needs_namespaces(site) {
        crate::level::private::check_machine(&tools)?;
    }
    Ok(tools)
}

fn refusal(place: &Place, missing: &[(String, Package)], too_old: &[String]) -> Fail {
    let (mut debian, mut conda) = (Vec::new(), Vec::new());
    for (_, package) in missing {
        match package {
            Package::Debian(names) => debian.extend(names.split(' ')),
            Package::Conda(name) => conda.push(*name),
        }
    }
    let (command, by_hand) = Distribution::here().install(&debian);
    let mut commands = Vec::from_iter(command);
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
    let (what, absent) = match names.is_empty() {
        true => ("the site needs newer programs; nothing was started", None),
        false => (
            "the site needs programs that are not installed; nothing was started",
            Some(format!("missing: {}", names.join(", "))),
        ),
    };
    let why: Vec<String> = absent.into_iter().chain(too_old.iter().cloned()).collect();
    let newer = "put a newer version first in PATH, or use a newer system, such as Debian 12";
    let next = [
        (!commands.is_empty()).then(|| commands.join(" && ")),
        by_hand,
        (!too_old.is_empty()).then(|| newer.to_owned()),
    ];
    let next: Vec<String> = next.into_iter().flatten().collect();
    Fail::unfit(what, why.join("\n")).next(next.join("\n   and: "))
}
