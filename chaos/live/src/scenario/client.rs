//! The client of one service on one node. It turns each reply into a scenario's answer.

use super::files;
use super::relay::Relay;
use plait_control::cluster::{Cluster, Login};
use plait_control::context::Context;
use plait_control::ops;
use plait_control::ports::local;
use plait_control::process::Process;
use plait_control::real::sql;
use plait_control::service::{Services, open_cache};
use plait_control::slot::Slot;
use plait_control::supervise::talk;
use plait_library::{Rows, Value, resp};
use plait_load::{Commit, Outcome};
use plait_proto::doors;
use plait_scenario::{Answer, Call, Service};

pub enum Client {
    /// `is_plait` is false for the real Galera.
    Sql {
        connection: mysql_async::Conn,
        is_plait: bool,
    },
    Cache(resp::AsyncConnection),
    Files(Box<ops::files::Client>),
}

/// The server's end of a connection.
pub enum Remote {
    Socket(Relay),
    /// A channel of gRPC would connect again by itself. It counts as ended with its node's process.
    Process(Process),
}

impl Remote {
    pub fn has_ended(&self) -> bool {
        match self {
            Remote::Socket(relay) => relay.has_ended(),
            Remote::Process(process) => !process.alive(),
        }
    }
}

fn sql_result(result: Rows) -> Answer {
    if result.columns.is_empty() {
        return Answer::Done(result.affected);
    }

    let cell = |value: Value| match value {
        Value::Null => None,
        Value::Int(number) => Some(number.to_string().into_bytes()),
        Value::Text(text) => Some(text.into_bytes()),
        Value::Bytes(bytes) => Some(bytes.to_vec()),
    };
    Answer::rows(result.rows.into_iter().map(|row| row.into_iter().map(cell).collect()).collect())
}

async fn ask_sql(connection: &mut mysql_async::Conn, is_plait: bool, text: &str) -> Answer {
    // Plait's nodes know the outcome of an interrupted statement, and give the error that the simulator shows.
    let commit = if is_plait { Commit::Never } else { sql::commit_of(connection, text.as_bytes()) };

    match sql::ask(connection, text.as_bytes()).await {
        Ok(reply) => reply.results.into_iter().map(sql_result).fold(Answer::Done(0), Answer::followed_by),
        Err(mysql_async::Error::Server(error))
            if Outcome::of_sql_error(error.code, commit) == Outcome::No =>
        {
            Answer::refused(error.code, error.message)
        }
        Err(_) => Answer::Unknown,
    }
}

fn disconnected<E>(_: E) -> Answer {
    Answer::Disconnected
}

/// Where a connection goes.
#[derive(Clone)]
pub enum Endpoint {
    Node(Context, Slot),
    /// One real server, with the user, the password and the database.
    Single(u16, [String; 3]),
}

impl Client {
    /// Connects and logs in. The error is the answer to the step that needs the connection.
    pub async fn open(endpoint: &Endpoint, service: Service) -> Result<(Client, Remote), Answer> {
        match endpoint {
            Endpoint::Node(ctx, node) => Client::open_on_node(ctx, service, *node).await,
            Endpoint::Single(port, login) if service == Service::Sql => {
                Client::open_sql(*port, login.each_ref().map(String::as_str), false).await
            }
            Endpoint::Single(port, [_, password, _]) => {
                let relay = Relay::to(*port).await.map_err(disconnected)?;
                let mut connection =
                    resp::AsyncConnection::open(local(relay.port)).await.map_err(disconnected)?;
                connection.ask(&["AUTH", password]).await.map_err(disconnected)?;
                Ok((Client::Cache(connection), Remote::Socket(relay)))
            }
        }
    }

    async fn open_sql(port: u16, login: [&str; 3], is_plait: bool) -> Result<(Client, Remote), Answer> {
        let relay = Relay::to(port).await.map_err(disconnected)?;
        match sql::connect("127.0.0.1", relay.port, login).await {
            Ok(connection) => Ok((Client::Sql { connection, is_plait }, Remote::Socket(relay))),
            Err(mysql_async::Error::Server(error)) => Err(Answer::refused(error.code, error.message)),
            Err(_) => Err(Answer::Disconnected),
        }
    }

    async fn open_on_node(ctx: &Context, service: Service, node: Slot) -> Result<(Client, Remote), Answer> {
        let block = Cluster::load(&ctx.place).map_err(disconnected)?.block();
        match service {
            Service::Sql => {
                let Login { user, password, database } = Login::told(&ctx.place).map_err(disconnected)?;
                let is_plait = Services::at(&ctx.place).map_err(disconnected)?.sql.is_strict();
                Client::open_sql(block.sql(node), [&user, &password, &database], is_plait).await
            }
            Service::Cache => {
                let relay = Relay::to(block.port(&doors::CACHE, node)).await.map_err(disconnected)?;
                let mut connection = open_cache(&ctx.place, relay.port).await.map_err(disconnected)?;
                // A node that reaches no primary closes the connection after its answer to the login.
                connection.ask(&["PING"]).await.map_err(disconnected)?;
                Ok((Client::Cache(connection), Remote::Socket(relay)))
            }
            Service::Files => {
                let view = talk::view(&ctx.place).await.map_err(disconnected)?;
                let process = view.node(node).pid.and_then(Process::now).ok_or(Answer::Disconnected)?;
                let client = ops::files::client(ctx, node).await.map_err(disconnected)?;
                Ok((Client::Files(Box::new(client)), Remote::Process(process)))
            }
        }
    }

    pub fn is_in_transaction(&self) -> bool {
        matches!(self, Client::Sql { connection, .. } if sql::is_in_transaction(connection) == Some(true))
    }

    pub async fn call(&mut self, call: &Call) -> Answer {
        match (self, call) {
            (Client::Sql { connection, is_plait }, Call::Sql(text)) => {
                ask_sql(connection, *is_plait, text).await
            }
            (Client::Cache(connection), Call::Cache(words)) => {
                let reply = connection.ask_encoded(&resp::encode(words)).await;
                reply.map_or(Answer::Unknown, |reply| Answer::of_cache(words, reply))
            }
            (Client::Files(client), Call::Files(call)) => files::call(client, call.clone()).await,
            _ => unreachable!("the runner has one connection for each service"),
        }
    }
}
