//! Serves `plait.cache.v1.Cache`: commands of the cache for programs that speak gRPC.

use crate::edge::login::Users;
use crate::inbox::Doors;
use plait_proto::cache::v1::answer::Kind;
use plait_proto::cache::v1::{self as wire, cache_server::Cache};
use plait_replica::cache::{Door, Pipeline, RESUME, args::is};
use plait_replica::{Refusal, Reply};
use plait_wire::resp::Answer;
use tokio::task::spawn_blocking;
use tonic::{Request, Response, Status};

/// Answers above this size in bytes are translated on another thread, so that the node does not wait.
const LARGE_BYTES: usize = 1 << 20;

pub struct CacheApi {
    pub doors: Doors,
    pub users: Users,
}

#[tonic::async_trait]
impl Cache for CacheApi {
    async fn run(&self, request: Request<wire::Commands>) -> Result<Response<wire::Answers>, Status> {
        self.users.admit(&request).await?;
        let wire::Commands { commands, replica } = request.into_inner();
        let words: Vec<Vec<&[u8]>> =
            commands.iter().map(|command| command.words.iter().map(|word| &word[..]).collect()).collect();
        if words.iter().any(|words| words.first().is_none_or(|name| is(name, "hello") || is(name, RESUME))) {
            return Err(Status::invalid_argument(
                "each command needs a name, and HELLO and PLAIT.RESUME have no meaning over gRPC",
            ));
        }
        let door = if replica { Door::Replica } else { Door::Primary };
        let request = plait_replica::Request::Cache { door, commands: Pipeline::of_many(&words) };
        match self.doors.ask_once(request).await {
            Some(Reply::Cache(bytes)) => {
                let is_large = bytes.len() > LARGE_BYTES;
                let work = move || Answer::all(&bytes).map(translate).map_err(|why| why.to_string());
                let answers = match is_large {
                    true => spawn_blocking(work).await.unwrap_or_else(|why| Err(why.to_string())),
                    false => work(),
                };
                answers.map(Response::new).map_err(Status::unknown)
            }
            Some(Reply::Refused(refusal @ Refusal::NotPrimary { .. })) => {
                Err(Status::failed_precondition(format!("{refusal}; ask another node")))
            }
            _ => Err(Status::unknown(
                "the commands may have run or not; check the keys before you repeat them",
            )),
        }
    }
}

fn translate(answers: Vec<Answer>) -> wire::Answers {
    let kind = |answer| match answer {
        Answer::Text(text) => Some(Kind::Text(text)),
        Answer::Error(text) => Some(Kind::Error(text)),
        Answer::Integer(n) => Some(Kind::Integer(n)),
        Answer::Bytes(bytes) => Some(Kind::Bytes(bytes.into())),
        Answer::List(list) => Some(Kind::List(translate(list))),
        Answer::Nil => None,
    };
    wire::Answers { answers: answers.into_iter().map(|answer| wire::Answer { kind: kind(answer) }).collect() }
}
