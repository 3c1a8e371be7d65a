//! Executes the requests of the shop's orders on Plait's files, where no mount is needed.

use plait_control::fail::{Fail, Res};
use plait_control::ops::files::{self, Client};

use plait_load::{Answer, Got};
use plait_proto::files::v1 as wire;

/// The words of a node that refuses. A broken connection has the same code of gRPC, and other words.
const NO_MAJORITY: &str = "this node has no contact with the majority";

pub fn why(fail: Fail) -> String {
    format!("{}: {}", fail.what, fail.why)
}

pub fn invoice(name: &str) -> String {
    format!("invoice {name}\n")
}

/// A file gets its name in the last step of a write, so a write that the node refuses has left none. After any other error
/// the outcome is unknown.
pub async fn ask(client: &mut Client, request: &str) -> Answer {
    match run(client, request).await {
        Ok(row) => Answer::Done(Got { rows: vec![row], ..Got::default() }),
        Err(fail) if request.starts_with("put ") && fail.why == NO_MAJORITY => Answer::Declined(fail.why),
        Err(fail) => Answer::Lost(why(fail)),
    }
}

async fn run(client: &mut Client, request: &str) -> Res<Vec<Option<String>>> {
    let words: Vec<&str> = request.split(' ').collect();
    let (path, mut row) = (format!("var/{}", words[1]), Vec::new());
    match words[..] {
        ["fresh", _] => {
            // If this fails for another reason than a missing directory, the next request fails too.
            let _ = client.remove(wire::RemoveRequest { path: path.clone(), recursive: true }).await;
            let make = wire::MakeDirectoryRequest { path, parents: false };
            client.make_directory(make).await.map_err(|status| files::refused(&status))?;
        }
        ["put", _, name] => {
            let (path, bytes) = (format!("{path}/{name}"), invoice(name).into());
            let write =
                wire::WriteRequest { path, bytes, marks_last: true, last: true, ..Default::default() };
            client.write(tokio_stream::once(write)).await.map_err(|status| files::refused(&status))?;
        }
        ["exists", _] => match client.stat(wire::Path { path }).await {
            Ok(_) => row.push(Some("1".to_owned())),
            Err(status) if files::is_missing(&status) => {}
            Err(status) => return Err(files::refused(&status)),
        },
        // A file counts only if its content is right.
        ["all", _] => {
            for entry in files::list(client, &path).await? {
                let content = files::read_small(client, &format!("{path}/{}", entry.name)).await?;
                row.push((content == invoice(&entry.name).as_bytes()).then_some(entry.name));
            }
        }
        _ => unreachable!("no order sends '{request}'"),
    }
    Ok(row)
}
