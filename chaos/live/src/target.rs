//! The servers on which the workloads run: the nodes of a Plait cluster, or any servers with `mysql://` or
//! `redis://` addresses.

use crate::fail::{Fail, Res};
use crate::plait::Plait;
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use plait_load::Service;
use serde_json::Value;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::Mutex;
use url::Url;

const ENDS_PATH: &AsciiSet = &CONTROLS.add(b'?').add(b'#');
const ENDS_LOGIN: &AsciiSet = &ENDS_PATH.add(b'/');
const MYSQL_PORT: u16 = 3306;
const REDIS_PORT: u16 = 6379;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub user: String,
    pub password: String,
    pub database: String,
}

#[derive(Debug, Clone)]
pub struct Node {
    /// Name in histories, as in `n1`.
    pub name: String,
    pub host: String,
    pub port: u16,
    /// Port of the node's local cache replica. `None` if the node has only one port.
    pub replica_port: Option<u16>,
    /// Held while a thread checks the node's mount. Without it, the attempts to reach a paused node would block
    /// all threads, and the other nodes would seem to be unavailable too.
    pub mount_check: Arc<Mutex<()>>,
}

#[derive(Debug, Clone)]
pub struct Target {
    pub service: Service,
    /// Directory that contains each node's file system mount. Empty if the cluster is not Plait.
    pub mounts: PathBuf,
    /// Directory in which the cluster keeps the files of its runs. `None` if the cluster is not Plait.
    pub runs: Option<PathBuf>,
    pub nodes: Vec<Node>,
    pub login: Login,
    /// The program that injects and undoes faults. `None` if the cluster is not Plait.
    pub plait: Option<Plait>,
}

impl Target {
    /// Finds a running Plait cluster.
    pub async fn ours(plait: Plait, service: Service) -> Res<Target> {
        let unfit = |why: String| {
            Fail::unfit("there is no cluster", why)
                .next("start one: plait up")
                .next("name another: --name NAME, --data-dir DIR")
                .next("ask another cluster: --target mysql://user:password@host:port/db")
        };
        let status = plait.say("status").await.map_err(unfit)?;
        if status["available"] != true {
            let why = status["sentence"].as_str().unwrap_or("it does not serve").to_owned();
            return Err(Fail::unfit("the cluster does not serve", why)
                .next("start what does not run: plait up")
                .next("undo faults: plait heal"));
        }
        let env = plait.say("env").await.map_err(unfit)?;
        let get = |name: &str| env["variables"][name].as_str().unwrap_or_default().to_owned();
        let (login, nodes) = if service == Service::Cache {
            let mut all = nodes(&get("PLAIT_CACHE_NODES")).map_err(unfit)?;
            for (node, replica) in all.iter_mut().zip(nodes(&get("PLAIT_REPLICA_NODES")).map_err(unfit)?) {
                node.replica_port = Some(replica.port);
            }
            (parse(&get("REDIS_URL")).map_err(unfit)?.0, all)
        } else {
            let login = Login { user: get("DB_USER"), password: get("DB_PASS"), database: get("DB_NAME") };
            (login, nodes(&get("PLAIT_SQL_NODES")).map_err(unfit)?)
        };
        Ok(Target {
            service,
            mounts: get("PLAIT_FILES").into(),
            runs: env["runs"].as_str().map(PathBuf::from),
            nodes,
            login,
            plait: Some(plait),
        })
    }

    /// Reads the addresses of foreign servers: `mysql://user:password@host:port[,host:port…]/db`, or the same with
    /// `redis://`, where login and database are optional. A port is optional too.
    pub fn foreign(urls: &[String]) -> Res<Target> {
        let mut addresses = Vec::new();
        let mut login: Option<Login> = None;
        for url in urls {
            let (one, hosts) = parse(url).map_err(|why| {
                Fail::usage(format!("'{url}' is no target"), why)
                    .next("write it as mysql://user:password@host:port/db")
                    .next("several nodes: mysql://user:password@host:port,host:port/db")
                    .next("a cache: redis://host:port, or redis://:password@host:port/0")
            })?;
            if login.as_ref().is_some_and(|login| *login != one) {
                return Err(Fail::usage(
                    "the targets differ in user, password or database",
                    "all are nodes of one cluster, and one login is used for all",
                )
                .next("create the same user and database on each of them"));
            }
            login = Some(one);
            addresses.push(hosts);
        }
        let login = login.ok_or_else(|| Fail::usage("no target was named", "--target is empty"))?;
        let nodes = nodes(&addresses.join(",")).map_err(|why| {
            Fail::usage("the address of a target can't be used", why).next("write it as host:port")
        })?;
        let service = if urls[0].starts_with("redis://") { Service::Cache } else { Service::Sql };
        Ok(Target { service, mounts: PathBuf::new(), runs: None, nodes, login, plait: None })
    }
}

/// Reads a URL with one or more hosts. Returns its login, and its hosts with their ports.
fn parse(text: &str) -> Result<(Login, String), String> {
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
    let address =
        |url: &Url| format!("{}:{}", url.host_str().unwrap_or_default(), url.port().unwrap_or(port));
    let (user, database) = (urls[0].username(), urls[0].path().trim_matches('/'));
    let login = match (scheme, urls[0].password()) {
        ("mysql", _) if user.is_empty() => return Err("it has no user before an @".to_owned()),
        ("mysql", _) if database.is_empty() => return Err("it has no database after a /".to_owned()),
        // `redis://secret@host` has only a password.
        ("redis", None) if !text.contains(":@") => decoded("", user, database)?,
        (_, password) => decoded(user, password.unwrap_or_default(), database)?,
    };
    let database = if login.database.is_empty() { "0".to_owned() } else { login.database };
    Ok((Login { database, ..login }, urls.iter().map(address).collect::<Vec<_>>().join(",")))
}

/// Decodes the parts of a URL, in which `%40` stands for `@`.
fn decoded(user: &str, password: &str, database: &str) -> Result<Login, String> {
    let decode = |part: &str| match percent_decode_str(part).decode_utf8() {
        Ok(text) => Ok(text.into_owned()),
        Err(_) => Err("a part is not UTF-8 after its % signs are decoded; write % as %25".to_owned()),
    };
    Ok(Login { user: decode(user)?, password: decode(password)?, database: decode(database)? })
}

/// Reads `host:port,host:port`. The servers are called n1, n2 and so on.
fn nodes(list: &str) -> Result<Vec<Node>, String> {
    let named = list.split(',').zip(1..);
    named
        .map(|(address, number)| {
            let (host, port) = address.rsplit_once(':').ok_or_else(|| format!("'{address}' has no port"))?;
            let port = port.parse().map_err(|_| format!("'{port}' is no port"))?;
            Ok(Node {
                name: format!("n{number}"),
                host: host.trim_matches(['[', ']']).to_owned(),
                port,
                replica_port: None,
                mount_check: Arc::default(),
            })
        })
        .collect()
}

/// Describes the faults that are already active.
pub async fn standing(plait: &Plait) -> Result<Vec<String>, String> {
    let status = plait.say("status").await?;
    let faults = status["faults"].as_array().map(Vec::as_slice).unwrap_or_default();
    Ok(faults.iter().filter_map(|fault| fault["text"].as_str().map(str::to_owned)).collect())
}

/// Names of the nodes that do not run.
pub fn not_running(status: &Value) -> Vec<String> {
    let nodes = status["nodes"].as_array().map(Vec::as_slice).unwrap_or_default();
    let down = nodes.iter().filter(|node| node["process"] != "running");
    down.filter_map(|node| node["node"].as_str().map(str::to_owned)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_are_read() {
        let urls = ["mysql://bench:be:nch@127.0.0.1:24311,127.0.0.1:24312/sbtest".to_owned()];
        let target = Target::foreign(&urls).expect("a good address");
        assert_eq!(target.login.password, "be:nch");
        let shown: Vec<String> =
            target.nodes.iter().map(|n| format!("{} {}:{}", n.name, n.host, n.port)).collect();
        assert_eq!(shown, ["n1 127.0.0.1:24311", "n2 127.0.0.1:24312"]);
        let odd = Target::foreign(&["mysql://a:p/w?#@ü@h/d".to_owned()]).expect("a password as it is typed");
        assert_eq!((&*odd.login.password, &*odd.login.database), ("p/w?#@ü", "d"));
        let short =
            Target::foreign(&["redis://secret@h".to_owned()]).expect("a password without a user").login;
        assert_eq!((&*short.user, &*short.password, &*short.database), ("", "secret", "0"));
        let twice = ["mysql://a:b@h:1/d".to_owned(), "mysql://a:b@h:2/d".to_owned()];
        assert_eq!(Target::foreign(&twice).expect("two nodes").nodes.len(), 2);
        for (url, host, port) in
            [("mysql://a:pl%61it@h/d", "h", 3306), ("redis://:pl%61it@[::1]", "::1", 6379)]
        {
            let Target { nodes, login, .. } = Target::foreign(&[url.to_owned()]).expect("a good address");
            assert_eq!((&*nodes[0].host, nodes[0].port, &*login.password), (host, port, "plait"));
        }
    }

    #[test]
    fn what_is_no_target_is_refused_with_the_form() {
        for bad in ["", "h:1", "mysql://h:1/d", "mysql://a@h:1", "mysql://a@h:x/d", "mysql://@h:1/d"] {
            let fail = Target::foreign(&[bad.to_owned()]).expect_err("no target");
            assert_eq!(fail.code, crate::fail::Code::Usage, "{bad}");
            assert!(fail.next[0].contains("host:port"), "{fail}");
        }
        let differ = ["mysql://a:b@h:1/d".to_owned(), "mysql://a:c@h:2/d".to_owned()];
        assert!(Target::foreign(&differ).is_err());
    }
}
