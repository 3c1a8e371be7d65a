//! Reaches the shared files without a mount, through a node's private socket.

use super::findings;
use crate::account::{self, Account};
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::service::Services;
use crate::slot::Slot;
use plait_proto::files::v1::{self as wire, files_client::FilesClient};
use std::path::Path;
use std::time::{Duration, Instant};
use tonic::transport::Channel;

/// Bytes of content in one message.
pub const PIECE_BYTES: usize = 1 << 20;
/// Timeout for asking a node whether it serves.
pub const ASK_MAX: Duration = Duration::from_millis(700);
/// Two nodes that run get this long to elect a leader, at a timing scale of 1.
const ELECTION_MAX: Duration = Duration::from_secs(2);
const ASK_EVERY: Duration = Duration::from_millis(50);

/// After a scrub, the nodes get this long to fetch each damaged content, or to find that nobody has it.
const REPAIR_MAX: Duration = Duration::from_secs(5);

pub type Client = FilesClient<Channel>;

/// Connects to the named node, or to the first one that serves.
pub async fn connect(ctx: &Context, node: Option<Slot>) -> Res<Client> {
    Services::at(&ctx.place)?.files.check_socket(ctx)?;

    let ends = Instant::now() + ELECTION_MAX * crate::cluster::timing_scale(&ctx.place, Slot::ALL[0]);
    let may_elect = |all: &[Account]| {
        !all.iter().any(Account::serves) && all.iter().filter(|it| it.answered()).count() > 1
    };
    let mut accounts = account::all(&ctx.place, ASK_MAX).await;
    while node.is_none() && may_elect(&accounts) && Instant::now() < ends {
        tokio::time::sleep(ASK_EVERY).await;
        accounts = account::all(&ctx.place, ASK_MAX).await;
    }

    let slot = match node {
        Some(slot) => slot,
        None => {
            let serving = Slot::ALL.into_iter().zip(&accounts).find(|(_, account)| account.serves());
            serving.map(|(slot, _)| slot).ok_or_else(|| {
                Fail::state("no node serves the files", "each is down or has no contact with another one")
                    .next(ctx.command("status"))
            })?
        }
    };
    client(ctx, slot).await
}

pub async fn client(ctx: &Context, slot: Slot) -> Res<Client> {
    Services::at(&ctx.place)?.files.check_socket(ctx)?;
    let channel = plait_library::channel(&ctx.place.admin_socket(slot)).await;
    let channel = channel
        .map_err(|why| Fail::state(format!("{slot} does not answer"), why).next(ctx.command("status")))?;
    Ok(FilesClient::new(channel).max_decoding_message_size(2 * PIECE_BYTES))
}

/// Turns a node's refusal into a failure.
pub fn refused(status: &tonic::Status) -> Fail {
    let message = status.message();
    let (path, why) = message.split_once(": ").unwrap_or(("the node", message));
    let code = match status.code() {
        tonic::Code::Unavailable => Code::WrongState,
        tonic::Code::Unknown => Code::Unknown,
        _ => Code::Invalid,
    };
    let parent = Path::new(path).parent().map_or_else(String::new, |parent| parent.display().to_string());
    Fail::new(code, path.to_owned(), why.to_owned()).next(match status.code() {
        tonic::Code::Unavailable => "see which nodes serve: plait status".to_owned(),
        tonic::Code::Unknown => "look whether it was done, and try again".to_owned(),
        tonic::Code::ResourceExhausted => "see how much space there is: plait files df".to_owned(),
        _ => format!("see what is there: plait files ls {parent}").trim_end().to_owned(),
    })
}

/// True if a node has answered that a path does not exist.
pub fn is_missing(status: &tonic::Status) -> bool {
    status.code() == tonic::Code::NotFound
}

/// The entries of a directory, or the one entry of a file.
pub async fn list(client: &mut Client, path: &str) -> Res<Vec<wire::Entry>> {
    let path = wire::Path { path: path.to_owned() };
    let found = client.stat(path.clone()).await.map_err(|status| refused(&status))?.into_inner();
    if found.kind() != wire::Kind::Directory {
        return Ok(vec![found]);
    }
    let mut listing = client.list(path).await.map_err(|status| refused(&status))?.into_inner();
    let mut entries = Vec::new();
    while let Some(entry) = listing.message().await.map_err(|status| refused(&status))? {
        entries.push(entry);
    }
    Ok(entries)
}

/// Reads the beginning of a file, at most [`PIECE_BYTES`].
pub async fn read_small(client: &mut Client, path: &str) -> Res<Vec<u8>> {
    let request = wire::ReadRequest { path: path.to_owned(), at: 0, bytes_max: PIECE_BYTES as u64 };
    let mut pieces = client.read(request).await.map_err(|status| refused(&status))?.into_inner();
    let mut bytes = Vec::new();
    while let Some(piece) = pieces.message().await.map_err(|status| refused(&status))? {
        bytes.extend_from_slice(&piece.bytes);
    }
    Ok(bytes)
}

pub struct Scrubbed {
    /// The result on each node that answers.
    pub found: Vec<(Slot, wire::ScrubReply)>,
    /// The nodes' reports after the repair.
    pub accounts: [Account; 3],
}

/// Makes all nodes compare their contents with their hashes, and waits until damaged ones are fetched again.
pub async fn scrub(ctx: &Context) -> Res<Scrubbed> {
    let mut found = Vec::new();
    for account in account::all(&ctx.place, ASK_MAX).await.iter().filter(|account| account.answered()) {
        let reply = client(ctx, account.slot).await?.scrub(wire::ScrubRequest {}).await;
        found.push((account.slot, reply.map_err(|status| refused(&status))?.into_inner()));
    }
    let look = async || {
        let accounts = account::all(&ctx.place, ASK_MAX).await;
        let is_whole = accounts.iter().all(|account| findings::to_fetch(account) <= Some(0));
        Ok(if is_whole { Ok(accounts) } else { Err(accounts) })
    };
    let (Ok(accounts) | Err(accounts)) = ctx.until(ctx.patience(REPAIR_MAX), look).await?;
    Ok(Scrubbed { found, accounts })
}
