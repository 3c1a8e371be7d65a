//! `plait files cat`, `get` and `put` copy contents between this machine and the shared files.
//!
//! Local reads and writes happen on other threads. They may block for long, and the connection must be served meanwhile.

use super::{Client, PIECE_BYTES, done, refused};
use crate::cli::Ctx;
use crate::say;
use plait_control::fail::{Code, Fail, Res};
use plait_control::text::quoted;
use plait_proto::files::v1 as wire;
use std::io::{Read, Write};
use std::path::Path;
use tokio::sync::{mpsc, oneshot};

/// Copies a shared file to `out`, and returns its size.
pub(super) async fn fetch(
    client: &mut Client,
    path: &str,
    mut out: impl Write + Send + 'static,
    name: &str,
) -> Res<u64> {
    let request = wire::ReadRequest { path: path.to_owned(), at: 0, bytes_max: 0 };
    let mut pieces = client.read(request).await.map_err(|status| refused(&status))?.into_inner();
    let mut size = 0;
    while let Some(piece) = pieces.message().await.map_err(|status| refused(&status))? {
        size += piece.bytes.len() as u64;
        let write = move || out.write_all(&piece.bytes).and_then(|()| out.flush()).map(|()| out);
        let written =
            tokio::task::spawn_blocking(write).await.map_err(|e| Fail::bug("a piece was not written", e))?;
        out = written.map_err(|e| Fail::unfit(format!("can't write to {name}"), e.to_string()))?;
    }
    Ok(size)
}

/// Reads a source into messages, beginning with `next`. Only a source that was read to its end gives one with `last`.
fn read_into(
    source: &mut dyn Read,
    mut next: wire::WriteRequest,
    pieces: &mpsc::Sender<wire::WriteRequest>,
) -> std::io::Result<()> {
    loop {
        let mut piece = Vec::with_capacity(PIECE_BYTES);
        let last = source.take(PIECE_BYTES as u64).read_to_end(&mut piece)? < PIECE_BYTES;
        (next.bytes, next.last) = (piece.into(), last);
        // If the node refuses the file, the queue closes, and the node's answer says why.
        if pieces.blocking_send(std::mem::take(&mut next)).is_err() || last {
            return Ok(());
        }
    }
}

pub(super) async fn put(ctx: &Ctx, client: &mut Client, from: &Path, to: &str) -> Res<()> {
    let failed =
        |error: std::io::Error| Fail::unfit(format!("can't read {}", from.display()), error.to_string());
    let (mut source, mode): (Box<dyn Read + Send>, u32) = if from == Path::new("-") {
        (Box::new(std::io::stdin()), 0)
    } else {
        let file = std::fs::File::open(from).map_err(failed)?;
        let about = file.metadata().map_err(failed)?;
        if about.is_dir() {
            return Err(Fail::usage(
                format!("{} is a directory", from.display()),
                "one file is copied at a time",
            )
            .next("copy directories through the mount: plait status names it"));
        }
        (Box::new(file), std::os::unix::fs::PermissionsExt::mode(&about.permissions()) & 0o777)
    };
    // As with `cp`, if the target is a directory, the file is copied into it.
    let mut to = to.to_owned();
    let target = client.stat(wire::Path { path: to.clone() }).await;
    if target.is_ok_and(|found| found.into_inner().kind() == wire::Kind::Directory) {
        let name = from.file_name().filter(|_| from != Path::new("-")).ok_or_else(|| {
            Fail::usage(format!("{to} is a directory"), "standard input has no name that the file could have")
        })?;
        to = format!("{}/{}", to.trim_end_matches('/'), name.to_string_lossy());
    }
    let ((pieces, queue), (broken, mut read_error)) = (mpsc::channel(2), oneshot::channel());
    let first =
        wire::WriteRequest { path: to.clone(), mode, marks_last: true, ..wire::WriteRequest::default() };
    // Nobody waits for this thread, because standard input may never end.
    std::thread::spawn(move || {
        if let Err(error) = read_into(&mut source, first, &pieces) {
            let _ = broken.send(error);
        }
    });
    let written = client.write(tokio_stream::wrappers::ReceiverStream::new(queue)).await;
    if let Ok(error) = read_error.try_recv() {
        return Err(failed(error).next(format!("{to} is unchanged; correct the source, and try again")));
    }
    let explained = |status: tonic::Status| match to.rsplit_once('/') {
        Some((parent, _)) if status.message().ends_with("no such file or directory") => {
            let make = ctx.command(&format!("files mkdir -p {}", quoted(parent)));
            Fail { next: vec![format!("make its directory first: {make}")], ..refused(&status) }
        }
        _ => refused(&status),
    };
    let entry = written.map_err(explained)?.into_inner();
    done(ctx, &format!("{to} has {}", say::bytes(entry.size)))
}

pub(super) async fn get(ctx: &Ctx, client: &mut Client, from: &str, to: Option<&Path>) -> Res<()> {
    let name = from.rsplit('/').find(|name| !name.is_empty()).unwrap_or("files");
    let mut path = to.unwrap_or(Path::new(".")).to_owned();
    if path.is_dir() {
        path.push(name);
        if path.symlink_metadata().is_ok() {
            let again = format!("files get {} {}", quoted(from), quoted(&path.to_string_lossy()));
            return Err(Fail::new(
                Code::Unsafe,
                format!("{} is not replaced", path.display()),
                "you have not named it",
            )
            .next(format!("to replace it: {}", ctx.command(&again))));
        }
    }
    let failed =
        |error: std::io::Error| Fail::unfit(format!("can't write {}", path.display()), error.to_string());
    let existing = std::fs::metadata(&path).ok();
    let size = if existing.as_ref().is_some_and(|about| !about.is_file()) {
        // A device or a pipe is written, not replaced.
        let out = std::fs::File::options().write(true).open(&path).map_err(failed)?;
        fetch(client, from, out, &path.display().to_string()).await?
    } else {
        // The file is renamed only when it is complete, so a failure leaves an existing file unchanged.
        let target = path.canonicalize().unwrap_or_else(|_| path.clone());
        let part = target.with_file_name(format!(".plait-{}.part", std::process::id()));
        let file = std::fs::File::create_new(&part).map_err(failed)?;
        let copied = async {
            existing.map_or(Ok(()), |about| file.set_permissions(about.permissions())).map_err(failed)?;
            let size =
                fetch(client, from, file.try_clone().map_err(failed)?, &part.display().to_string()).await?;
            file.sync_all().and_then(|()| std::fs::rename(&part, &target)).map(|()| size).map_err(failed)
        };
        copied.await.inspect_err(|_| drop(std::fs::remove_file(&part)))?
    };
    done(ctx, &format!("{} has {}", path.display(), say::bytes(size)))
}
