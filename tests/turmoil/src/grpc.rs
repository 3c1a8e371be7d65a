//! Connects to a node's gRPC port, and runs SQL statements in a session there.

use hyper_util::rt::TokioIo;
use plait_load::{Answer, Got};
use plait_proto::client::v1::client_client::ClientClient;
use plait_proto::client::v1::{Attach, Outcome, Reply, Request, Value, request, value};
use plait_proto::login;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Channel, Endpoint};
use turmoil::net::TcpStream;

pub const PORT: u16 = 9000;

pub async fn channel(node: &'static str) -> turmoil::Result<Channel> {
    let connect = move |_| async move { TcpStream::connect((node, PORT)).await.map(TokioIo::new) };
    Ok(Endpoint::from_static("http://node").connect_with_connector(tower::service_fn(connect)).await?)
}

/// Makes a call as the default user.
pub fn logged_in<T>(message: T) -> tonic::Request<T> {
    let mut call = tonic::Request::new(message);
    call.metadata_mut().insert(login::KEY, login::basic("plait", "plait"));
    call
}

/// A stream with one SQL session.
pub struct Connection {
    requests: mpsc::Sender<Request>,
    replies: tonic::Streaming<Reply>,
}

impl Connection {
    pub async fn open(node: &'static str) -> turmoil::Result<Connection> {
        let mut client = ClientClient::new(channel(node).await?);
        let (requests, stream) = mpsc::channel(1);
        let replies = client.session(logged_in(ReceiverStream::new(stream))).await?.into_inner();

        let mut connection = Connection { requests, replies };
        match connection.request(request::Kind::Attach(Attach {})).await? {
            Answer::Done(_) => Ok(connection),
            other => Err(format!("no session: {other:?}").into()),
        }
    }

    pub async fn ask(&mut self, statement: &str) -> turmoil::Result<Answer> {
        self.request(request::Kind::Sql(statement.into())).await
    }

    async fn request(&mut self, kind: request::Kind) -> turmoil::Result<Answer> {
        self.requests.send(Request { id: 1, session: 1, kind: Some(kind) }).await?;
        let mut reply = self.replies.message().await?.ok_or("the stream has ended")?;

        let error = reply.error.take().unwrap_or_default();
        let result = reply.results.pop().unwrap_or_default();
        Ok(match reply.outcome() {
            Outcome::Yes => Answer::Done(Got {
                rows: result.rows.into_iter().map(|row| row.values.into_iter().map(cell).collect()).collect(),
                affected: result.affected,
                insert_id: result.insert_id as u64,
            }),
            Outcome::No => Answer::Refused { code: error.code as u16, text: error.message },
            Outcome::Unknown => Answer::Lost(error.message),
        })
    }
}

/// Converts a value to the form of MySQL's text protocol.
fn cell(value: Value) -> Option<String> {
    match value.kind? {
        value::Kind::Null(_) => None,
        value::Kind::Int(number) => Some(number.to_string()),
        value::Kind::Text(text) => Some(text),
        value::Kind::Bytes(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
    }
}
