//! The oldest version of each program that understands the site's configuration.
//!
//! A program that names no version is accepted, because it may be a fork or a build of the newest source.

use crate::description::Kind;
use plait_control::version::Version;
use std::path::Path;

/// Asks a program for its version. Those in Java and Erlang start slowly, so their files are looked at instead.
pub fn of(name: &str, program: &Path) -> Option<Version> {
    let by_files = |package| Version::after("v", &format!("v{}", super::version_of(package, program)?));
    match name {
        "nginx" => Version::ask(program, &["-v"], "nginx/"),
        "haproxy" => Version::ask(program, &["-v"], "version "),
        "varnishd" => Version::ask(program, &["-V"], "varnish-"),
        "php-fpm" => Version::ask(program, &["-n", "-v"], "PHP "),
        "tinyproxy" => Version::ask(program, &["-v"], "tinyproxy "),
        "gdnsd" => Version::ask(program, &[], "gdnsd version "),
        "prometheus" => Version::ask(program, &["--version"], "prometheus, version "),
        "jaeger-all-in-one" => Version::ask(program, &["version"], "\"gitVersion\":\"v"),
        "opensearch" => by_files("opensearch"),
        "rabbitmq-server" => by_files("rabbitmq"),
        _ => None,
    }
}

/// The oldest version that will do, and the feature that older ones lack.
fn oldest(name: &str, kind: Kind) -> Option<(Version, &'static str)> {
    Some(match (name, kind) {
        ("nginx", _) => (Version(1, 15, 8), "$upstream_bytes_sent"),
        ("haproxy", _) => (Version(2, 4, 0), "a global set-var"),
        ("varnishd", Kind::Magento) => (Version(6, 6, 0), "std.ban"),
        ("varnishd", _) => (Version(6, 0, 1), "req.grace"),
        ("php-fpm", Kind::Shop) => (Version(8, 1, 0), "the shop's code"),
        ("php-fpm", _) => (Version(7, 3, 0), "decorate_workers_output"),
        ("tinyproxy", _) => (Version(1, 11, 0), "a configuration without StartServers"),
        ("gdnsd", _) => (Version(3, 0, 0), "its command line"),
        ("prometheus", _) => (Version(2, 24, 0), "--web.config.file"),
        ("jaeger-all-in-one", _) => (Version(1, 22, 0), "--query.http.tls"),
        ("opensearch", _) => (Version(2, 0, 0), "discovered_cluster_manager"),
        ("rabbitmq-server", _) => (Version(3, 7, 0), "rabbitmq.conf"),
        _ => return None,
    })
}

/// Says why this version of a program is too old. `None` if it will do.
pub fn complaint(name: &str, program: &Path, found: Version, kind: Kind) -> Option<String> {
    let (oldest, feature) = oldest(name, kind).filter(|(oldest, _)| found < *oldest)?;
    Some(format!(
        "{} is version {found}, and the site needs {oldest} or later, for {feature}",
        program.display()
    ))
}
