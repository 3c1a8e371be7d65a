//! `plait files` lists, reads and changes the shared files without a mount, and shows how complete each
//! node's copy is.
//!
//! The command queries one node, through a socket that only the current user can access. Every node shows the
//! same files.

mod copy;
mod heal;

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::{Code, Res};
use plait_control::ops::files::{self, Client, PIECE_BYTES, refused};
use plait_control::slot::Slot;
use plait_proto::files::v1::{self as wire};
use plait_words::command::{FilesVerb, cannot};
use serde_json::{Value, json};
use std::process::ExitCode;

pub async fn run(ctx: &Ctx, node: Option<Slot>, verb: &FilesVerb) -> Res<ExitCode> {
    match verb {
        FilesVerb::Heal { .. } => return heal::heal(ctx).await,
        FilesVerb::Scrub => return heal::scrub(ctx).await,
        FilesVerb::Write { .. } => {
            let fail = cannot("a real cluster", "files write", "only the playground has it");
            return Err(fail.next("write or replace a file: echo TEXT | plait files put - PATH"));
        }
        _ => {}
    }

    plait_control::service::Services::at(&ctx.place)?.files.check_socket(&ctx.control())?;
    match (on_node(ctx, node, verb).await, node) {
        (Err(fail), Some(slot)) if fail.code == Code::WrongState => {
            let other = |other| format!("files --node {other}");
            Err(plait_control::ops::refusal::explain(&ctx.control(), slot, fail, other).await)
        }
        (outcome, _) => outcome.map(|()| ExitCode::SUCCESS),
    }
}

async fn on_node(ctx: &Ctx, node: Option<Slot>, verb: &FilesVerb) -> Res<()> {
    let client = &mut files::connect(&ctx.control(), node).await?;
    match verb {
        FilesVerb::Ls { path } => ls(ctx, client, path).await,
        FilesVerb::Cat { path } => {
            copy::fetch(client, path, std::io::stdout(), "standard output").await.map(drop)
        }
        FilesVerb::Put { from, to } => copy::put(ctx, client, from, to).await,
        FilesVerb::Get { from, to } => copy::get(ctx, client, from, to.as_deref()).await,
        FilesVerb::Mv { from, to } => {
            let rename = wire::RenameRequest { from: from.clone(), to: to.clone() };
            client.rename(rename).await.map_err(|status| refused(&status))?;
            done(ctx, &format!("{from} was renamed to {to}"))
        }
        FilesVerb::Rm { path, recursive } => {
            let remove = wire::RemoveRequest { path: path.clone(), recursive: *recursive };
            client.remove(remove).await.map_err(|status| {
                let fail = refused(&status);
                let full = status.message().ends_with("the directory is not empty");
                if full { fail.next(ctx.command(&format!("files rm --recursive {path}"))) } else { fail }
            })?;
            done(ctx, &format!("{path} was removed"))
        }
        FilesVerb::Mkdir { path, parents } => {
            let make = wire::MakeDirectoryRequest { path: path.clone(), parents: *parents };
            client.make_directory(make).await.map_err(|status| refused(&status))?;
            done(ctx, &format!("The directory {path} was created"))
        }
        FilesVerb::Stat { path } => stat(ctx, client, path).await,
        FilesVerb::Df => df(ctx, client).await,
        FilesVerb::Locks { path } => locks(ctx, client, path).await,
        FilesVerb::Heal { .. } | FilesVerb::Scrub | FilesVerb::Write { .. } => {
            unreachable!("done before a node was chosen")
        }
    }
}

fn done(ctx: &Ctx, text: &str) -> Res<()> {
    ctx.say.result("files", json!({ "done": text }), || format!("{} {text}\n", ctx.say.tick()));
    Ok(())
}

fn kind(entry: &wire::Entry) -> (char, &'static str) {
    match entry.kind() {
        wire::Kind::File => ('-', "file"),
        wire::Kind::Directory => ('d', "directory"),
        wire::Kind::Link => ('l', "link"),
        wire::Kind::Other => ('?', "other"),
    }
}

/// File type and permissions, as `ls -l` shows them.
fn rights(entry: &wire::Entry) -> String {
    let bit = |at: u32, letter: char| if entry.mode & 1 << at != 0 { letter } else { '-' };
    let bits = (0..9).rev().zip("rwxrwxrwx".chars()).map(|(at, letter)| bit(at, letter));
    std::iter::once(kind(entry).0).chain(bits).collect()
}

/// A time as text, in UTC.
pub(super) fn time(nanoseconds: i64) -> String {
    match time::OffsetDateTime::from_unix_timestamp(nanoseconds.div_euclid(1_000_000_000)) {
        Ok(at) => format!("{} {:02}:{:02}:{:02}", at.date(), at.hour(), at.minute(), at.second()),
        // A program may set any timestamp, even one that cannot be shown as a date.
        Err(_) => format!("{nanoseconds} ns after 1970"),
    }
}

fn document(entry: &wire::Entry) -> Value {
    json!({
        "name": entry.name,
        "kind": kind(entry).1,
        "inode": entry.ino,
        "mode": format!("{:04o}", entry.mode),
        "links": entry.links,
        "uid": entry.uid,
        "gid": entry.gid,
        "size": entry.size,
        "stored": entry.stored,
        "modified": time(entry.modified),
        "target": if entry.target.is_empty() { Value::Null } else { entry.target.as_str().into() },
    })
}

async fn ls(ctx: &Ctx, client: &mut Client, path: &str) -> Res<()> {
    let entries = files::list(client, path).await?;
    let documents: Vec<Value> = entries.iter().map(document).collect();
    ctx.say.result("files", json!({ "entries": documents }), || {
        let row = |entry: &wire::Entry| {
            vec![
                rights(entry),
                entry.uid.to_string(),
                say::bytes(entry.size),
                time(entry.modified),
                entry.name.clone(),
            ]
        };
        if entries.is_empty() {
            String::new()
        } else {
            say::table(&entries.iter().map(row).collect::<Vec<_>>())
        }
    });
    Ok(())
}

async fn stat(ctx: &Ctx, client: &mut Client, path: &str) -> Res<()> {
    let found = client.stat(wire::Path { path: path.to_owned() }).await;
    let entry = found.map_err(|status| refused(&status))?.into_inner();
    ctx.say.result("files", document(&entry), || {
        let mut rows = vec![
            ("path", path.to_owned()),
            ("kind", kind(&entry).1.to_owned()),
            ("size", format!("{} bytes, {} stored", say::count(entry.size), say::count(entry.stored))),
            ("rights", format!("{} ({:04o})", rights(&entry), entry.mode)),
            ("owner", format!("user {}, group {}", entry.uid, entry.gid)),
            ("links", entry.links.to_string()),
            ("inode", entry.ino.to_string()),
            ("modified", time(entry.modified)),
        ];
        if !entry.target.is_empty() {
            rows.push(("target", entry.target.clone()));
        }
        let rows: Vec<Vec<String>> =
            rows.into_iter().map(|(name, value)| vec![name.to_owned(), value]).collect();
        say::table(&rows)
    });
    Ok(())
}

async fn df(ctx: &Ctx, client: &mut Client) -> Res<()> {
    let space = client.space(wire::SpaceRequest {}).await.map_err(|status| refused(&status))?.into_inner();
    let wire::SpaceReply { files, files_max, bytes, bytes_max } = space;
    let document = json!({ "files": files, "files_max": files_max, "bytes": bytes, "bytes_max": bytes_max });
    ctx.say.result("files", document, || {
        format!(
            "{} of {} files, {} of {} (equal contents are counted once)\n",
            say::count(files),
            say::count(files_max),
            say::bytes(bytes),
            say::bytes(bytes_max)
        )
    });
    Ok(())
}

async fn locks(ctx: &Ctx, client: &mut Client, path: &str) -> Res<()> {
    let found = client.locks(wire::Path { path: path.to_owned() }).await;
    let locks = found.map_err(|status| refused(&status))?.into_inner().locks;
    let documents = locks.iter().map(|lock| {
        json!({ "node": format!("n{}", lock.slot), "pid": lock.pid, "exclusive": lock.exclusive,
                "from": lock.from, "to": lock.to })
    });
    ctx.say.result("files", json!({ "locks": documents.collect::<Vec<_>>() }), || {
        if locks.is_empty() {
            return format!("nobody has locked {path}\n");
        }
        let row = |lock: &wire::Lock| {
            let range = match (lock.from, lock.to) {
                (0, to) if to >= i64::MAX as u64 => "the whole file".to_owned(),
                (from, to) => format!("bytes {from} to {to}"),
            };
            let kind = if lock.exclusive { "exclusive" } else { "shared" };
            vec![format!("n{}", lock.slot), format!("process {}", lock.pid), kind.to_owned(), range]
        };
        say::table(&locks.iter().map(row).collect::<Vec<_>>())
    });
    Ok(())
}
