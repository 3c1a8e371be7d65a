//! Executes the requests of the shop's orders on Plait's files, where no mount is needed.

use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::files::{self, Client};
use plait_control::slot::Slot;
use plait_load::{Answer, Got};
use plait_proto::files::v1 as wire;

fn why(fail: Fail) -> String {
    format!("{}: {}", fail.what, fail.why)
}

pub fn invoice(name: &str) -> String {
    format!("invoice {name}\n")
}

pub async fn open(ctx: &Context, node: Option<Slot>) -> Result<Client, String> {
    match node {
        Some(slot) => files::client(ctx, slot).await.map_err(why),
        None => files::connect(ctx, None).await.map_err(why),
    }
}

/// A request has several steps, so an error does not show that none of them was done.
pub async fn ask(client: &mut Client, request: &str) -> Answer {
    let got = |row| Answer::Done(Got { rows: vec![row], ..Got::default() });
    run(client, request).await.map_or_else(|fail| Answer::Lost(why(fail)), got)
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
