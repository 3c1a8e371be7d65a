//! The settings that let other hosts in.
//!
//! Invariant: no port opens beyond 127.0.0.1 with a password that the user has not chosen.

pub use plait_supervisor::exposure::*;

use crate::cluster::{Cluster, Origin, Setting, USERS, plain};
use crate::fail::{Fail, Res};
use std::net::{Ipv4Addr, TcpListener};

/// Sets the password of SQL and of the cache.
pub const PASSWORD_VARIABLE: &str = "PLAIT_PASSWORD";
pub(crate) const VARIABLES: [&str; 3] = [PASSWORD_VARIABLE, "PLAIT_LISTEN_ADDRESS", "PLAIT_ADVERTISE_HOST"];
pub(crate) const CACHE_PASSWORD: &str = "cache.password";
const FIRST_USER: &str = "sql.users.plait";
const CACHE_TLS: &str = "cache.tls";
const HOST_BYTES_MAX: usize = 253;

fn text(settings: &[Setting], key: &str) -> Option<String> {
    settings.iter().find(|it| it.key == key).map(|it| plain(&it.value)).filter(|it| !it.is_empty())
}

fn setting(key: &str, value: &str) -> Setting {
    Setting { key: key.to_owned(), value: value.into(), origin: Origin::Flag }
}

/// Gives the cluster's first SQL user and its cache this password. Call `save` to write the file.
pub(crate) fn set_password(cluster: &mut Cluster, password: &str) {
    let user = cluster.rest.keys().find(|key| key.starts_with(USERS)).map_or(FIRST_USER, String::as_str);
    cluster.keep(&[setting(user, password), setting(CACHE_PASSWORD, password)]);
}

/// Gives a random password to each service that would have the public one. Call `save` to write the file.
pub(crate) fn draw_passwords(cluster: &mut Cluster) -> Res<()> {
    let password = crate::home::secret()?;
    if !cluster.rest.keys().any(|key| key.starts_with(USERS)) {
        cluster.keep(&[setting(FIRST_USER, &password)]);
    }
    if !cluster.rest.contains_key(CACHE_PASSWORD) {
        cluster.keep(&[setting(CACHE_PASSWORD, &password)]);
    }
    Ok(())
}

fn check_passwords(settings: &[Setting], address: Ipv4Addr) -> Res<()> {
    let refuse = |why: &str| Fail::usage(format!("the cluster can't listen on {address}"), why);
    let lacks = |service: &str, key: &str| {
        refuse(&format!("other hosts could log in to {service} with the default password, or with none"))
            .next(format!("choose one for SQL and the cache: export {PASSWORD_VARIABLE}=PASSWORD"))
            .next(format!("for {service} alone: --set {key}=PASSWORD"))
    };

    let users = || settings.iter().filter(|it| it.key.starts_with(USERS));
    if users().next().is_none() {
        return Err(lacks("SQL", FIRST_USER));
    }
    if let Some(user) = users().find(|it| plain(&it.value).is_empty()) {
        return Err(lacks("SQL", &user.key));
    }

    if text(settings, "cache.auth").is_some_and(|it| !["on", "true"].contains(&&*it.to_lowercase())) {
        return Err(refuse("the cache would need no password").next("leave `cache.auth` on"));
    }
    text(settings, CACHE_PASSWORD).map(drop).ok_or_else(|| lacks("the cache", CACHE_PASSWORD))
}

fn address(settings: &[Setting]) -> Res<Ipv4Addr> {
    let Some(text) = text(settings, LISTEN_ADDRESS) else { return Ok(Ipv4Addr::LOCALHOST) };
    let refuse = |why: String| {
        Fail::usage(format!("the cluster can't listen on '{text}'"), why)
            .next("for all addresses of this host: --listen-address 0.0.0.0")
    };

    let address = text.parse().map_err(|_| refuse("that is no IPv4 address without a port".to_owned()))?;
    TcpListener::bind((address, 0)).map(|_| address).map_err(|error| refuse(error.to_string()))
}

fn host(settings: &[Setting], address: Ipv4Addr) -> Res<String> {
    let host = text(settings, ADVERTISE_HOST).unwrap_or_else(|| match address.is_unspecified() {
        true => plait_system::machine::host_name(),
        false => address.to_string(),
    });

    let is_label = |label: &str| {
        !label.is_empty() && label.chars().all(|it| it.is_ascii_alphanumeric() || "-_".contains(it))
    };
    if host.split('.').all(is_label) && host.len() <= HOST_BYTES_MAX && host != "0.0.0.0" {
        return Ok(host);
    }
    let why = "clients need a host name or an IPv4 address, without a port";
    Err(Fail::usage(format!("the cluster can't advertise '{host}'"), why)
        .next("for example: --advertise-host plait"))
}

/// Checks the settings, and adds the defaults for other hosts: the advertised host, and TLS for the cache.
pub(crate) fn complete(settings: &mut Vec<Setting>) -> Res<()> {
    let address = address(settings)?;
    if address == Ipv4Addr::LOCALHOST {
        return Ok(());
    }

    check_passwords(settings, address)?;
    let host = host(settings, address)?;
    if text(settings, ADVERTISE_HOST).is_none() {
        settings.retain(|it| it.key != ADVERTISE_HOST);
        settings.push(setting(ADVERTISE_HOST, &host));
    }
    if settings.iter().all(|it| it.key != CACHE_TLS) {
        settings.push(setting(CACHE_TLS, "true"));
    }
    Ok(())
}

/// Gives the settings the exposure of the cluster that runs. Fails if they ask for another one.
pub(crate) fn keep(running: &Exposure, settings: &mut Vec<Setting>) -> Res<()> {
    if text(settings, LISTEN_ADDRESS).is_none() && !running.is_local() {
        settings.push(setting(LISTEN_ADDRESS, &running.address.to_string()));
        if text(settings, ADVERTISE_HOST).is_none() {
            settings.push(setting(ADVERTISE_HOST, &running.host));
        }
    }
    complete(settings)?;

    let address = address(settings)?;
    if address == running.address && (running.is_local() || host(settings, address)? == running.host) {
        return Ok(());
    }
    let what = format!("the cluster listens on {}, as {}", running.address, running.host);
    Err(Fail::state(what, "that can't change while it runs")
        .next("stop it with `plait down`, and start it again"))
}
