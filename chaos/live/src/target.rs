//! Reads the addresses of foreign servers.

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use plait_control::cluster::Login;
use plait_control::fail::{Fail, Res};
use plait_load::Service;
use plait_trial::{Address, Server};
use url::Url;

const ENDS_PATH: &AsciiSet = &CONTROLS.add(b'?').add(b'#');
const ENDS_LOGIN: &AsciiSet = &ENDS_PATH.add(b'/');
const MYSQL_PORT: u16 = 3306;
const REDIS_PORT: u16 = 6379;

/// Reads `mysql://user:password@host:port[,host:port…]/db`, or the same with `redis://`, where login and database are
/// optional. A port is optional too. The servers are called n1, n2 and so on.
pub fn foreign(urls: &[String]) -> Res<(Service, Vec<Server>)> {
    let (mut servers, mut first) = (Vec::new(), None);
    let is_cache = urls
        .first()
        .ok_or_else(|| Fail::usage("no target was named", "--target is empty"))?
        .starts_with("redis://");
    for url in urls {
        let (login, hosts) = parse(url).map_err(|why| {
            Fail::usage(format!("'{url}' is no target"), why)
                .next("write it as mysql://user:password@host:port/db")
                .next("several nodes: mysql://user:password@host:port,host:port/db")
                .next("a cache: redis://host:port, or redis://:password@host:port/0")
        })?;
        if *first.get_or_insert_with(|| login.clone()) != login {
            return Err(Fail::usage(
                "the targets differ in user, password or database",
                "all are nodes of one cluster, and one login is used for all",
            )
            .next("create the same user and database on each of them"));
        }
        for (host, port) in hosts {
            let address = match login.clone() {
                login if is_cache => Address::Cache { host, port, replica: None, login },
                login => Address::Sql { host, port, login },
            };
            servers.push(Server { name: format!("n{}", servers.len() + 1), address });
        }
    }
    Ok((if is_cache { Service::Cache } else { Service::Sql }, servers))
}

/// Reads a URL with one or more hosts. Returns its login, and its hosts with their ports.
fn parse(text: &str) -> Result<(Login, Vec<(String, u16)>), String> {
    let (scheme, rest) = text.split_once("://").unwrap_or_default();
    let port = match scheme {
        "mysql" => MYSQL_PORT,
        "redis" => REDIS_PORT,
        _ => return Err("it begins neither with mysql:// nor with redis://".to_owned()),
    };
    // A URL has one host, and no `/`, `?` or `#` in its password. A target may have both.
    let (who, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
    let who = utf8_percent_encode(who, ENDS_LOGIN);
    let (hosts, database) = rest.split_once('/').unwrap_or((rest, ""));
    let database = utf8_percent_encode(database, ENDS_PATH);
    let read = |host: &str| {
        Url::parse(&format!("{scheme}://{who}@{host}/{database}")).map_err(|why| format!("'{host}': {why}"))
    };
    let urls = hosts.split(',').map(read).collect::<Result<Vec<Url>, String>>()?;
    let address = |url: &Url| {
        (url.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned(), url.port().unwrap_or(port))
    };
    let (user, database) = (urls[0].username(), urls[0].path().trim_matches('/'));
    let login = match (scheme, urls[0].password()) {
        ("mysql", _) if user.is_empty() => return Err("it has no user before an @".to_owned()),
        ("mysql", _) if database.is_empty() => return Err("it has no database after a /".to_owned()),
        // `redis://secret@host` has only a password.
        ("redis", None) if !text.contains(":@") => decoded("", user, database)?,
        (_, password) => decoded(user, password.unwrap_or_default(), database)?,
    };
    let database = if login.database.is_empty() { "0".to_owned() } else { login.database };
    Ok((Login { database, ..login }, urls.iter().map(address).collect()))
}

/// Decodes the parts of a URL, in which `%40` stands for `@`.
fn decoded(user: &str, password: &str, database: &str) -> Result<Login, String> {
    let decode = |part: &str| match percent_decode_str(part).decode_utf8() {
        Ok(text) => Ok(text.into_owned()),
        Err(_) => Err("a part is not UTF-8 after its % signs are decoded; write % as %25".to_owned()),
    };
    Ok(Login { user: decode(user)?, password: decode(password)?, database: decode(database)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_are_read() {
        let read = |url: &str| {
            let (Login { user, password, database }, hosts) = parse(url).expect("a good address");
            format!("{user} {password} {database} {hosts:?}")
        };
        assert_eq!(
            read("mysql://bench:be:nch@h:1,i:2/sbtest"),
            r#"bench be:nch sbtest [("h", 1), ("i", 2)]"#
        );
        assert_eq!(read("mysql://a:p/w?#@ü@h/d"), r#"a p/w?#@ü d [("h", 3306)]"#);
        assert_eq!(read("redis://secret@h"), r#" secret 0 [("h", 6379)]"#);
        assert_eq!(read("redis://:pl%61it@[::1]"), r#" plait 0 [("::1", 6379)]"#);
        let (_, two) =
            foreign(&["mysql://a:b@h:1/d".to_owned(), "mysql://a:b@h:2/d".to_owned()]).expect("two nodes");
        assert_eq!((&*two[1].name, two[1].socket()), ("n2", Some(("h", 2))));
    }

    #[test]
    fn what_is_no_target_is_refused_with_the_form() {
        for bad in ["", "h:1", "mysql://h:1/d", "mysql://a@h:1", "mysql://a@h:x/d", "mysql://@h:1/d"] {
            let fail = foreign(&[bad.to_owned()]).map(drop).expect_err("no target");
            assert_eq!(fail.code, plait_control::fail::Code::Usage, "{bad}");
            assert!(fail.next[0].contains("host:port"), "{fail}");
        }
        let differ = ["mysql://a:b@h:1/d".to_owned(), "mysql://a:c@h:2/d".to_owned()];
        assert!(foreign(&differ).is_err());
    }
}
