//! Turns a project's locations and routes into the facts for NGINX's template, and into links in its directory.
//!
//! NGINX looks for the whole path of a request below a location's root. So each location has a directory of its own, with
//! a link at the place of its prefix. A second such directory leads into the release before.
//! A passthru without a slash at its beginning is relative to the root, which has a link of its own for that.

use crate::cloud::{Cache, Cloud, Location, Route, Rule, literally};
use crate::layout::Layout;
use crate::release;
use plait_control::slot::Slot;
use serde_json::{Value, json};
use std::path::PathBuf;

/// A string of NGINX's configuration. NGINX still reads `$` as the beginning of a variable, except in a pattern.
fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

/// The directory for a location. Its name has the prefix, so a link of an earlier release is never in the way.
fn directory(location: &Location) -> String {
    crate::code::hex(sha2::Digest::new_with_prefix(&location.prefix))[..8].to_owned()
}

fn root_link(location: &Location) -> String {
    format!("{}-root", directory(location))
}

/// The location that has this path.
fn holder<'a>(cloud: &'a Cloud, path: &str) -> Option<&'a Location> {
    let has = |it: &&Location| path.strip_prefix(&it.prefix).is_some_and(|rest| rest.starts_with('/'));
    cloud.locations.iter().filter(has).max_by_key(|location| location.prefix.len())
}

fn rule(layout: &Layout, cloud: &Cloud, location: &Location, rule: &Rule) -> Value {
    // An uploaded file is never run.
    let may_run = |location: &Location| {
        let mounts = &layout.site.application.writable;
        location.root.as_ref().is_some_and(|root| !mounts.iter().any(|mount| root.starts_with(mount)))
    };
    // A front controller runs even where other scripts don't.
    let passthru = rule.passthru.as_deref().map(|path| format!("/{}", path.trim_start_matches('/')));
    let script = passthru.as_deref().filter(|path| path.ends_with(".php") && !path.contains('$'));
    let is_relative = rule.passthru != passthru && !location.prefix.is_empty() && may_run(location);
    let in_root = script.filter(|_| is_relative).map(|path| (path, root_link(location), ""));
    let in_site = script.and_then(|path| {
        holder(cloud, path).filter(|it| may_run(it)).map(|it| (path, directory(it), it.prefix.as_str()))
    });
    let own_address =
        in_root.as_ref().map(|(path, ..)| *path).filter(|path| holder(cloud, path) == Some(location));
    let script =
        |(path, directory, prefix)| json!({ "path": quoted(path), "directory": directory, "prefix": prefix });
    let given = |name: &str| {
        rule.headers.iter().find(|(it, _)| it.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    };
    let age =
        if rule.expires > 0 { format!("public, max-age={}", rule.expires) } else { "no-cache".to_owned() };
    let usual = [("Cache-Control", age.as_str()), ("X-Content-Type-Options", "nosniff")];
    let own = rule.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let headers = (usual.into_iter().filter(|(name, _)| given(name).is_none()))
        .chain(own.filter(|(name, _)| !name.eq_ignore_ascii_case("Content-Type")))
        .map(|(name, value)| (quoted(name), quoted(&value.replace('$', "${dollar}"))));
    let query = |path: &str| if path.contains('?') { "&$args" } else { "$is_args$args" };
    json!({
        "pattern": rule.pattern.as_deref().map(quoted), "allow": rule.allow && location.root.is_some(),
        "scripts": rule.scripts && may_run(location), "headers": headers.collect::<Vec<_>>(),
        "type": given("Content-Type").map(|value| quoted(value)),
        "passthru": passthru.as_deref().map(|path| quoted(&format!("{path}{}", query(path)))),
        "own_address": own_address.map(quoted), "script": in_root.into_iter().chain(in_site).map(script).collect::<Value>(),
    })
}

/// Replaces `$uri` by the path as it was sent. NGINX's own variable is decoded, and so could put a line end into a header.
fn with_raw_uri(target: &str) -> String {
    let mut parts = target.split("$uri");
    let first = parts.next().unwrap_or_default().to_owned();
    let is_longer = |rest: &str| rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_');
    let whole = parts.fold(first, |text, rest| text + if is_longer(rest) { "$uri" } else { "${uri}" } + rest);
    whole.replace("${uri}", "${asked}")
}

fn route(layout: &Layout, cloud: &Cloud, route: &Route) -> Value {
    let redirect = |redirect: &crate::cloud::Redirect| {
        let (host, rest) = (redirect.to.host.as_deref().map(|host| layout.url_of(host)), &redirect.to.rest);
        let has_query = ["?", "$is_args", "${is_args}"].iter().any(|sign| rest.contains(sign));
        let query = if has_query { "" } else { "$is_args$args" };
        let to = quoted(&format!("{}{}{query}", host.unwrap_or_default(), with_raw_uri(rest)));
        json!({ "pattern": quoted(&redirect.pattern), "to": to, "code": redirect.code })
    };
    let cache = route.cache.as_ref().filter(|it| it.keeps_pages() && !layout.cdns().is_empty());
    // The CDN copies each named cookie into a header of its own.
    let header = |name: &String| match cloud.route_cookies().iter().position(|it| it == name) {
        Some(at) => format!("X-Route-Cookie-{}", at + 1),
        None => "Cookie".to_owned(),
    };
    let key =
        cache.map(|it| it.vary.iter().cloned().chain(it.cookies.iter().map(header)).collect::<Vec<_>>());
    let seconds = |it: &Cache| format!("{}{}", if it.cookies == ["*"] { "!" } else { "" }, it.default_ttl);
    json!({
        "pattern": quoted(&format!("~^{}{}", literally(&route.host), literally(&route.path))),
        "redirects": route.redirects.iter().map(redirect).collect::<Value>(),
        "cache": cache.map(seconds).unwrap_or_default(), "key": quoted(&key.unwrap_or_default().join(", ")),
    })
}

pub fn facts(layout: &Layout, cloud: &Cloud) -> Value {
    let location = |location: &Location| {
        let is_file = location.prefix.rsplit('/').next().is_some_and(|name| name.rfind('.') > Some(0));
        let (scripts, pages): (Vec<&String>, _) =
            location.index.iter().partition(|name| name.ends_with(".php"));
        json!({
            "prefix": location.prefix, "end": if is_file { "" } else { "/" }, "directory": directory(location),
            "scripts": scripts, "pages": pages,
            "rules": location.rules.iter().map(|it| rule(layout, cloud, location, it)).collect::<Value>(),
        })
    };
    let mut routes: Vec<&Route> = cloud.routes.iter().collect();
    routes.sort_by_key(|route| std::cmp::Reverse(route.path.len()));
    let hosts: std::collections::BTreeSet<&str> = routes.iter().map(|route| route.host.as_str()).collect();
    // A real domain is also known by its own name.
    let names = |host: &str| {
        let own = host.strip_suffix(".localhost").filter(|own| own.trim_start_matches("*.").contains('.'));
        [host].into_iter().chain(own).map(|name| [quoted(name), quoted(host)]).collect::<Vec<_>>()
    };
    json!({
        "locations": cloud.locations.iter().map(location).collect::<Value>(),
        "routes": routes.iter().map(|it| route(layout, cloud, it)).collect::<Value>(),
        "hosts": hosts.into_iter().filter(|host| !host.is_empty()).flat_map(names).collect::<Vec<_>>(),
    })
}

pub fn links(layout: &Layout, cloud: &Cloud, slot: Slot) -> Vec<(String, PathBuf)> {
    let mut links = Vec::new();
    for (name, tree) in [("now", &cloud.tree), ("before", cloud.tree_before.as_ref().unwrap_or(&cloud.tree))]
    {
        let code = release::dir(&layout.place, tree).join(slot.to_string());
        for (location, root) in cloud.locations.iter().filter_map(|it| Some((it, it.root.as_ref()?))) {
            let root = if root.as_os_str().is_empty() { code.clone() } else { code.join(root) };
            links.push((format!("{name}/{}", root_link(location)), root.clone()));
            links.push((format!("{name}/{}{}", directory(location), location.prefix), root));
        }
    }
    links
}
