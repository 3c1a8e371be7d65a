//! Reads `routes.yaml`.
//!
//! The site has one port and no TLS. So `{default}` and `{all}` are its own address, every other host gets a name under
//! `localhost`, and the two schemes of a route are one route.

use super::web::{pattern, replacement, word};
use super::{Files, is_made_of};
use crate::yaml::{At, Entry, Node};
use plait_control::fail::Res;
use plait_site::cloud::{Cache, Redirect, Route, Target, literally};

/// Splits an address into its host on this machine, and its path.
fn split(address: &str) -> Option<(String, &str)> {
    let rest = address.strip_prefix("https://").or_else(|| address.strip_prefix("http://"))?;
    let (host, path) =
        rest.split_at(rest.find(['/', '$']).filter(|at| !rest[..*at].is_empty()).unwrap_or(rest.len()));
    let host = host.to_ascii_lowercase().replace("{all}", "{default}");
    if host == "{default}" {
        return Some((String::new(), path));
    }
    let name = host.replace(".{default}", "").replace("{default}", "default");
    let is_name = name.len() < 200
        && name.split('.').enumerate().all(|(at, part)| is_made_of(part, "-_") || at == 0 && part == "*");
    is_name.then(|| (format!("{name}.localhost"), path))
}

struct Reader<'a> {
    hosts: &'a [String],
    /// The host of the route that is being read.
    own: &'a str,
}

impl Reader<'_> {
    fn target(&self, address: &str, at: &At) -> Res<Target> {
        Ok(
            match split(address)
                .filter(|(host, _)| self.hosts.contains(host) || address.contains("{default}"))
            {
                Some((host, path)) => {
                    Target { host: Some(host), rest: if path.is_empty() { "/" } else { path }.to_owned() }
                }
                None if ["/", "$uri", "${uri}"].iter().any(|start| address.starts_with(start)) => {
                    Target { host: Some(self.own.to_owned()), rest: address.to_owned() }
                }
                None if address.contains("://") => Target { host: None, rest: address.to_owned() },
                None => {
                    return Err(
                        at.wrong("a redirect leads to a whole address, or to a path that begins with /")
                    );
                }
            },
        )
    }

    /// A target without groups of a regular expression.
    fn plain_target(&self, to: &Node) -> Res<Target> {
        self.target(&word(to.text()?, &to.at)?.replace('$', "%24"), &to.at)
    }

    fn redirect(&self, Entry { key, at, value }: &Entry) -> Res<Redirect> {
        let code = value.read("code", |it| match it.text()? {
            code @ ("301" | "302" | "307" | "308") => Ok(code.parse().expect("it is a number")),
            _ => Err(it.at.wrong("a redirect has the code 301, 302, 307 or 308")),
        })?;
        let (code, to) = (code.unwrap_or(302), value.need("to")?);
        if value.read("regexp", Node::flag)? == Some(true) {
            let of_request =
                |name: &str| ["uri", "args", "is_args"].contains(&name) || name.starts_with("arg_");
            let address = replacement(to.text()?, Some(pattern(key, at)?), of_request, &to.at)?;
            return Ok(Redirect { pattern: key.clone(), to: self.target(address, &to.at)?, code });
        }
        let [prefix, suffix] = [value.read("prefix", Node::flag)?, value.read("append_suffix", Node::flag)?];
        let (from, to) = (word(key, at)?, self.plain_target(to)?);
        Ok(match (prefix, suffix) {
            (Some(false), _) => Redirect { pattern: format!("^{}$", literally(from)), to, code },
            (_, suffix) => below(from, to, suffix != Some(false), code),
        })
    }
}

/// Redirects a path with all below it.
fn below(path: &str, mut to: Target, keeps_rest: bool, code: u16) -> Redirect {
    let pattern = if to.rest.ends_with('/') { "(?:/(.*))?$" } else { "(/.*)?$" };
    if keeps_rest && !to.rest.contains('?') {
        to.rest += "$1";
    }
    Redirect { pattern: format!("^{}{pattern}", literally(path.trim_end_matches('/'))), to, code }
}

fn cache(node: &Node, route: &str, files: &mut Files) -> Res<Cache> {
    let name = |it: &Node| match it.text()? {
        name if is_made_of(name, "-_") => word(name, &it.at).map(str::to_owned),
        _ => Err(it.at.wrong("a header's name has letters, digits and hyphens")),
    };
    let headers: Option<Vec<String>> = node.read("headers", |it| it.list()?.iter().map(name).collect())?;
    let mut vary = headers.unwrap_or_else(|| vec!["Accept".to_owned(), "Accept-Language".to_owned()]);
    let cookies =
        node.read("cookies", |it| it.list()?.iter().map(|it| word(it.text()?, &it.at)).collect())?;
    let mut cookies: Vec<&str> = cookies.unwrap_or_else(|| vec!["*"]);
    let path = format!("{route}.cache");
    if cookies.contains(&"*") {
        cookies = vec!["*"];
    } else if let Some(other) = cookies.iter().find(|name| !is_made_of(name, "-_.")) {
        files.pass_over(
            &node.at,
            &format!("{path}.cookies"),
            format!("'{other}' is no name, so pages differ by all cookies"),
        );
        vary.push("Cookie".to_owned());
        cookies.clear();
    }
    word(&format!("{}{}", vary.join(", "), ", X-Route-Cookie-99".repeat(cookies.len())), &node.at)?;
    let cache = Cache {
        enabled: node.read("enabled", Node::flag)?.unwrap_or(true),
        default_ttl: node.read("default_ttl", Node::seconds)?.unwrap_or(0),
        vary,
        cookies: cookies.into_iter().map(str::to_owned).collect(),
    };
    if cache.enabled && !cache.keeps_pages() {
        files.pass_over(&node.at, &path, "without default_ttl, the CDN goes by each page's own headers");
    }
    Ok(cache)
}

fn route(Entry { key, at, value }: &Entry, hosts: &[String], files: &mut Files) -> Res<Route> {
    let (host, path) =
        split(word(key, at)?).ok_or_else(|| at.wrong("a route is an address such as https://{default}/"))?;
    let (reader, path) = (Reader { hosts, own: &host }, if path.is_empty() { "/" } else { path });
    let paths = value.read("redirects", |redirects| redirects.under("paths"))?.unwrap_or_default();
    let mut redirects: Vec<Redirect> =
        paths.iter().map(|entry| reader.redirect(entry)).collect::<Res<_>>()?;
    let kind = value.need("type")?;
    let to = match kind.text()? {
        "redirect" => Some(reader.plain_target(value.need("to")?)?),
        "upstream" => {
            let upstream = value.need("upstream")?;
            if upstream.text()?.split(':').next() != Some(&files.cloud.name) {
                let text = format!(
                    "the upstream is not the application {}, which gets its requests all the same",
                    files.cloud.name
                );
                files.warn(&upstream.at, text);
            }
            None
        }
        _ => return Err(kind.at.wrong("a route has the type upstream or redirect")),
    };
    redirects.extend(to.clone().map(|to| below(path, to, true, 301)));
    Ok(Route {
        key: key.clone(),
        path: path.to_owned(),
        cache: value.read("cache", |it| cache(it, key, files))?,
        host,
        to,
        redirects,
    })
}

pub fn read(root: &Node, files: &mut Files) -> Res<()> {
    let entries = root.entries()?;
    let hosts: Vec<String> = entries.iter().filter_map(|entry| Some(split(&entry.key)?.0)).collect();
    for entry in entries {
        let route = route(entry, &hosts, files)?;
        let leads_to_itself = route
            .to
            .as_ref()
            .is_some_and(|to| to.host.as_ref() == Some(&route.host) && to.rest == route.path);
        let rank =
            |route: &Route| (route.to.is_some(), route.key.contains("{all}"), route.key.starts_with("http:"));
        let routes = &mut files.cloud.routes;
        match routes.iter_mut().find(|other| (&other.host, &other.path) == (&route.host, &route.path)) {
            _ if leads_to_itself => {
                files.warn(&entry.at, "the site has no TLS, so this redirect is left out")
            }
            Some(kept) => {
                let lost = if rank(&route) < rank(kept) { std::mem::replace(kept, route) } else { route };
                if (&lost.to, &lost.cache, &lost.redirects) != (&kept.to, &kept.cache, &kept.redirects) {
                    let why = format!("here it has the address of {}, which counts", kept.key);
                    let at = entries.iter().find(|it| it.key == lost.key).map_or(&entry.at, |it| &it.at);
                    files.pass_over(at, &lost.key, why);
                }
            }
            None => routes.push(route),
        }
    }
    if entries.is_empty() {
        let key = "http://{default}/".to_owned();
        files.cloud.routes.push(Route {
            key,
            host: String::new(),
            path: "/".into(),
            to: None,
            cache: None,
            redirects: Vec::new(),
        });
    }
    Ok(())
}
