//! One connection to one service of a node. Each request has a deadline.

mod cache;
mod files;
mod sql;

use crate::target::{Node, Target};
use plait_load::{Answer, Service, Session};
use std::path::PathBuf;
use std::time::Duration;

pub struct Connection {
    link: Link,
    pub session: Session,
}

enum Link {
    Sql(mysql_async::Conn),
    Cache(Box<cache::Link>),
    Files(PathBuf),
}

impl Connection {
    pub async fn open(node: &Node, target: &Target, limit: Duration) -> Result<Connection, String> {
        let link = async {
            Ok::<_, String>(match target.service {
                Service::Sql => Link::Sql(sql::open(node, &target.login).await?),
                Service::Cache => Link::Cache(Box::new(cache::Link::open(node, &target.login).await?)),
                Service::Files => Link::Files(files::open(node, &target.mounts).await?),
            })
        };
        match tokio::time::timeout(limit, link).await {
            Ok(Ok(link)) => Ok(Connection { link, session: Session::default() }),
            Ok(Err(why)) => Err(format!("{}: {why}", node.name)),
            Err(_) => Err(format!("{}: no login within {} ms", node.name, limit.as_millis())),
        }
    }

    /// Sends one request. If `replica` is true, a cache replica may answer it. After [`Answer::Lost`] the
    /// connection must not be used again.
    pub async fn ask(&mut self, text: &str, replica: bool, limit: Duration) -> Answer {
        let answer = async {
            match &mut self.link {
                Link::Sql(conn) => sql::ask(conn, text).await,
                Link::Cache(link) => link.ask(text, replica).await,
                Link::Files(directory) => files::ask(directory.clone(), text.to_owned()).await,
            }
        };
        let late = |_| Answer::Lost(format!("no answer within {} ms", limit.as_millis()));
        tokio::time::timeout(limit, answer).await.unwrap_or_else(late)
    }
}
