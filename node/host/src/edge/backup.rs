//! Carries the steps of a backup from a gRPC stream to the machine. The stream is one session, so its end releases the pin.

use crate::inbox::{Answer, Asked, Doors, ReplyTo};
use crate::task;
use plait_base::Digest;
use plait_proto::admin::v1 as wire;
use plait_replica::{BackupPart, BackupRequest, Reply, Request, SessionId};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

pub type Parts = ReceiverStream<Result<wire::BackupPart, Status>>;

pub fn serve(doors: Doors, mut steps: Streaming<wire::BackupStep>) -> Parts {
    let (parts, receiver) = mpsc::channel(1);
    task::spawn(async move {
        let (session, mut request) = (doors.session(), Ok(BackupRequest::Begin));
        loop {
            let part = match request {
                Ok(request) => ask(&doors, session, request).await,
                Err(status) => Err(status),
            };
            let has_failed = part.is_err();
            if parts.send(part).await.is_err() || has_failed {
                break;
            }
            let Ok(Some(step)) = steps.message().await else { break };
            request = read(&step);
        }
        doors.close(session);
    });
    ReceiverStream::new(receiver)
}

fn read(step: &wire::BackupStep) -> Result<BackupRequest, Status> {
    let names: Option<Vec<Digest>> =
        step.contents.iter().map(|name| name[..].try_into().ok().map(Digest)).collect();
    let names = names.ok_or_else(|| Status::invalid_argument("the name of a content has 32 bytes"))?;
    Ok(if names.is_empty() { BackupRequest::Rows } else { BackupRequest::Contents(names) })
}

async fn ask(doors: &Doors, session: SessionId, request: BackupRequest) -> Result<wire::BackupPart, Status> {
    let (to, mut answers) = mpsc::unbounded_channel();
    let asked =
        Asked::Request { session, request: Request::Backup(request), reply: ReplyTo { to, id: 0, lane: 0 } };
    let answer = if doors.asked.send(asked).await.is_ok() { answers.recv().await } else { None };
    match answer {
        Some(Answer::Reply { reply: Reply::Backup(BackupPart { rows, head, contents }), .. }) => {
            Ok(wire::BackupPart {
                rows: rows.into_iter().flat_map(|(key, value)| [key, value]).collect(),
                head: head.unwrap_or_default(),
                contents: (contents.into_iter().collect::<Option<_>>())
                    .ok_or_else(|| Status::data_loss("the content of a file is damaged on this node"))?,
            })
        }
        Some(Answer::Reply { reply: Reply::Refused(refusal), .. }) => {
            Err(Status::unavailable(refusal.to_string()))
        }
        _ => Err(Status::unavailable("the node is stopping")),
    }
}
