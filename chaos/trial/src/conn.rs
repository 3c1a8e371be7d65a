//! One connection to one server. Each request has a deadline.

mod cache;
mod files;
mod mount;
pub mod shell;

use crate::server::{Address, Server};
use plait_control::mysql;
use plait_control::service::{Access, Services};
use plait_load::client::Connection as _;
use plait_load::{Answer, End, Session, Txn};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::timeout;

pub struct Connection {
    /// The server's name.
    pub name: String,
    /// Longest wait for one answer.
    pub deadline: Duration,
    link: Link,
    session: Session,
}

enum Link {
    Sql(mysql::Connection),
    Cache(Box<cache::Link>),
    Mount(PathBuf),
    Shell(String, Vec<(&'static str, String)>),
    Files(Box<plait_control::ops::files::Client>),
}

impl Connection {
    pub async fn open(server: &Server, deadline: Duration) -> Result<Connection, String> {
        let link = async {
            Ok::<_, String>(match &server.address {
                Address::Sql { host, port, login } => {
                    Link::Sql(mysql::Connection::to(host, *port, login).await?)
                }
                Address::Cache { host, port, replica, login } => {
                    Link::Cache(Box::new(cache::Link::open(host, *port, *replica, login).await?))
                }
                Address::Shell(command, variables) => Link::Shell(command.clone(), variables.clone()),
                Address::Mount(path, turn) => Link::Mount(mount::open(path, turn).await?),
                Address::Files(ctx, node) => {
                    let access = async { Services::at(&ctx.place)?.files.access(ctx, *node).await };
                    match access.await.map_err(files::why)? {
                        Access::Mount(path) => Link::Mount(path.join("var")),
                        Access::Socket(client) => Link::Files(client),
                    }
                }
            })
        };
        let name = server.name.clone();
        match timeout(deadline, link).await {
            Ok(Ok(link)) => Ok(Connection { name, deadline, link, session: Session::default() }),
            Ok(Err(why)) => Err(format!("{name}: {why}")),
            Err(_) => Err(format!("{name}: no login within {} ms", deadline.as_millis())),
        }
    }

    /// Sends one request. If `replica` is true, a cache replica may answer it. After [`Answer::Lost`] the
    /// connection must not be used again.
    async fn send(&mut self, text: &str, replica: bool) -> Answer {
        let answer = async {
            match &mut self.link {
                Link::Sql(connection) => connection.ask(text).await,
                Link::Cache(link) => link.ask(text, replica).await,
                Link::Shell(command, variables) => shell::ask(command, variables, text).await,
                Link::Mount(directory) => mount::ask(directory.clone(), text.to_owned()).await,
                Link::Files(client) => files::ask(client, text).await,
            }
        };
        let late = |_| Answer::Lost(format!("no answer within {} ms", self.deadline.as_millis()));
        timeout(self.deadline, answer).await.unwrap_or_else(late)
    }

    /// Runs one transaction to its end, and awaits `before` ahead of each statement. If the end is not `reusable`,
    /// this connection must be dropped.
    pub async fn take(&mut self, txn: Txn, before: impl AsyncFnMut(&str)) -> End {
        let mut session = std::mem::take(&mut self.session);
        let end = self.transact(&mut session, txn, before).await;
        self.session = session;
        end
    }
}

impl plait_load::client::Connection for Connection {
    async fn ask(&mut self, text: &str) -> Answer {
        self.send(text, false).await
    }

    async fn ask_replica(&mut self, text: &str) -> Answer {
        self.send(text, true).await
    }
}
