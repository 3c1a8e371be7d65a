//! Carries out a scenario's calls on the shared files, through a node's socket.

use plait_control::ops::files::Client;
use plait_files::Errno;
use plait_proto::files::v1 as wire;
use plait_scenario::{Answer, FileCall};
use tokio_stream::StreamExt;
use tonic::Status;

fn refusal(errno: Errno) -> Answer {
    Answer::of_errno(errno.number(), errno)
}

/// A node ends its message with the errno's text. `Io` means that it does not know the outcome.
fn failure(status: &Status) -> Answer {
    match Errno::ALL.into_iter().find(|errno| status.message().ends_with(&format!(": {errno}"))) {
        None | Some(Errno::Io) => Answer::Unknown,
        Some(Errno::NotConnected) => Answer::of_errno(Errno::Io.number(), Errno::NotConnected),
        Some(errno) => refusal(errno),
    }
}

async fn read(client: &mut Client, path: String) -> Result<Answer, Status> {
    let mut pieces = client.read(wire::ReadRequest { path, ..Default::default() }).await?.into_inner();
    let mut bytes = Vec::new();
    while let Some(piece) = pieces.message().await? {
        bytes.extend_from_slice(&piece.bytes);
    }
    Ok(Answer::rows(vec![vec![Some(bytes)]]))
}

async fn list(client: &mut Client, path: String) -> Result<Answer, Status> {
    let name = |entry: wire::Entry| match entry.kind() {
        wire::Kind::Directory => (entry.name + "/").into_bytes(),
        _ => entry.name.into_bytes(),
    };
    let entries = client.list(wire::Path { path }).await?.into_inner();
    entries.map(|entry| entry.map(name)).collect::<Result<_, _>>().await.map(Answer::of_names)
}

/// The node removes either kind, but `rm` and `rmdir` each take one.
async fn remove(client: &mut Client, path: String, wanted: wire::Kind) -> Result<Answer, Status> {
    match client.stat(wire::Path { path: path.clone() }).await?.get_ref().kind() {
        kind if kind == wanted => {
            client.remove(wire::RemoveRequest { path, recursive: false }).await.map(done)
        }
        wire::Kind::Directory => Ok(refusal(Errno::IsDirectory)),
        _ => Ok(refusal(Errno::NotDirectory)),
    }
}

fn done<T>(_: T) -> Answer {
    Answer::Done(0)
}

pub async fn call(client: &mut Client, call: FileCall) -> Answer {
    let answer = match call {
        FileCall::Read(path) => read(client, path).await,
        FileCall::List(path) => list(client, path).await,
        FileCall::Write { path, text } => {
            let request = wire::WriteRequest {
                path,
                bytes: text.into(),
                marks_last: true,
                last: true,
                ..Default::default()
            };
            client.write(tokio_stream::once(request)).await.map(done)
        }
        FileCall::MakeDirectory(path) => {
            client.make_directory(wire::MakeDirectoryRequest { path, parents: false }).await.map(done)
        }
        FileCall::Rename { from, to } => client.rename(wire::RenameRequest { from, to }).await.map(done),
        FileCall::Remove(path) => remove(client, path, wire::Kind::File).await,
        FileCall::RemoveDirectory(path) => remove(client, path, wire::Kind::Directory).await,
    };
    answer.unwrap_or_else(|status| failure(&status))
}
