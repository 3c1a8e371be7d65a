//! `CLIENT` shows and controls connections, and `MONITOR` shows what they do.

mod tracking;

use super::connection::{BAD_NAME, plain};
use crate::args::{Args, int, is, maybe_int};
use crate::client::{Client, Replies};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX};
use crate::table::{help, misused};
use plait_base::Mono;
use plait_wire::resp::Reply;
use std::time::Duration;

const CONTROL: u32 = ADMIN | NO_SCRIPT;

pub(super) const ROWS: &[Row] = &[
    row("monitor", monitor, 1, ADMIN | NO_SCRIPT).doc(
        "1.0.0",
        "O(1)",
        "Shows every command that the server runs, as it runs.",
    ),
    row("client", help, -2, 0).doc("2.4.0", "Depends on subcommand.", "Shows and controls connections.").with(&[
        row("caching", tracking::caching, 3, NO_SCRIPT).doc(
            "6.0.0",
            "O(1)",
            "(YES|NO) Says whether the keys of the next command are tracked, in the modes OPTIN and OPTOUT.",
        ),
        row("getname", get_name, 2, NO_SCRIPT).doc("2.6.9", "O(1)", "Returns the name of this connection."),
        row("getredir", tracking::get_redirect, 2, NO_SCRIPT).doc(
            "6.0.0",
            "O(1)",
            "Returns the id of the client that gets the messages about tracked keys; 0: this one; -1: nobody.",
        ),
        row("help", help, 2, 0).doc("5.0.0", "O(1)", "Says what the subcommands do."),
        row("id", id, 2, NO_SCRIPT).doc("5.0.0", "O(1)", "Returns the id of this connection."),
        row("info", info, 2, NO_SCRIPT).doc("6.2.0", "O(1)", "Describes this connection."),
        row("kill", kill, -3, CONTROL).doc(
            "2.4.0",
            "O(N) where N is the number of client connections",
            "<ip:port> | ([ID id] [TYPE type] [USER name] [ADDR ip:port] [LADDR ip:port] [SKIPME yes|no]) Closes connections.",
        ),
        row("list", list, -2, CONTROL).doc(
            "2.4.0",
            "O(N) where N is the number of client connections",
            "[TYPE normal|master|replica|pubsub] | [ID id ...] Describes connections.",
        ),
        row("no-evict", no_evict, 3, CONTROL).doc(
            "7.0.0",
            "O(1)",
            "(ON|OFF) Protects this connection from being closed when clients use too much memory.",
        ),
        row("pause", pause, -3, CONTROL).doc(
            "2.9.50",
            "O(1)",
            "<milliseconds> [WRITE|ALL] Lets the commands of all clients wait, or those that may write.",
        ),
        row("reply", reply, 3, NO_SCRIPT).doc(
            "3.2.0",
            "O(1)",
            "(ON|OFF|SKIP) Says whether this connection gets answers. SKIP: none to the next command.",
        ),
        row("setinfo", set_info, 4, NO_SCRIPT).doc(
            "7.2.0",
            "O(1)",
            "(LIB-NAME|LIB-VER) <text> Notes which library this client uses.",
        ),
        row("setname", set_name, 3, NO_SCRIPT).doc("2.6.9", "O(1)", "<name> Names this connection."),
        row("tracking", tracking::tracking, -3, NO_SCRIPT).doc(
            "6.0.0",
            "O(1). Some options may introduce additional complexity.",
            "(ON|OFF) [REDIRECT id] [BCAST [PREFIX prefix ...]] [OPTIN|OPTOUT] [NOLOOP] Tells this client when keys change of \
             which it keeps copies.",
        ),
        row("trackinginfo", tracking::info, 2, NO_SCRIPT).doc(
            "6.2.0",
            "O(1)",
            "Says how keys are tracked for this connection.",
        ),
        row("unblock", unblock, -3, CONTROL).doc(
            "5.0.0",
            "O(log N) where N is the number of client connections",
            "<id> [TIMEOUT|ERROR] Ends the blocking command of another client.",
        ),
        row("unpause", unpause, 2, CONTROL).doc(
            "6.2.0",
            "O(N) Where N is the number of paused clients",
            "Ends a pause.",
        ),
    ]),
];

fn monitor(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    if !cx.may_block {
        return Err(Fail::new("ERR MONITOR isn't allowed for DENY BLOCKING client"));
    }
    cx.client.monitors = true;
    cx.server.monitors.insert(cx.client.id);
    out.ok();
    Ok(())
}

fn id(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.int(cx.client.id as i64);
    Ok(())
}

fn get_name(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let name = &cx.client.name;
    out.maybe((!name.is_empty()).then_some(name));
    Ok(())
}

fn set_name(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    cx.client.name = plain(&args[2]).ok_or(BAD_NAME)?.into();
    out.ok();
    Ok(())
}

fn set_info(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let option = String::from_utf8_lossy(&args[2]).to_lowercase();
    let place = match option.as_str() {
        "lib-name" => 0,
        "lib-ver" => 1,
        _ => {
            let option = String::from_utf8_lossy(&args[2]);
            return Err(Fail::from(format!("ERR Unrecognized option '{option}'")));
        }
    };
    let text = plain(&args[3]).ok_or_else(|| {
        Fail::from(format!("ERR {option} cannot contain spaces, newlines or special characters."))
    })?;
    cx.client.library[place] = text.into();
    out.ok();
    Ok(())
}

fn info(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let line = cx.client.describe(cx.server.at.mono);
    out.verbatim("txt", format!("{line}\n").as_bytes());
    Ok(())
}

/// Classes of clients that `LIST` and `KILL` distinguish.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Class {
    Normal,
    Pubsub,
    /// Connections between nodes do not count as clients, so this class is always empty.
    Peer,
}

impl Class {
    fn read(word: &[u8]) -> Result<Class, Fail> {
        match word.to_ascii_lowercase().as_slice() {
            b"normal" => Ok(Class::Normal),
            b"pubsub" => Ok(Class::Pubsub),
            b"master" | b"replica" | b"slave" => Ok(Class::Peer),
            _ => {
                let word = String::from_utf8_lossy(word);
                Err(Fail::from(format!("ERR Unknown client type '{word}'")))
            }
        }
    }

    fn of(client: &Client) -> Class {
        if client.listens() { Class::Pubsub } else { Class::Normal }
    }
}

/// All clients, sorted by id, including the client that runs this command.
fn clients<'a>(cx: &'a Cx) -> impl Iterator<Item = &'a Client> {
    let (own, all) = (cx.client.id, &cx.server.clients);
    let before = all.range(..own).map(|(_, client)| &**client);
    before.chain([&*cx.client]).chain(all.range(own..).map(|(_, client)| &**client))
}

fn list(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let now = cx.server.at.mono;
    let mut text = String::new();
    let mut add = |client: &Client| text.extend([&client.describe(now), "\n"]);
    match args.get(2) {
        None => clients(cx).for_each(add),
        Some(word) if is(word, "type") && args.len() == 4 => {
            let class = Class::read(&args[3])?;
            clients(cx).filter(|client| Class::of(client) == class).for_each(add);
        }
        Some(word) if is(word, "id") && args.len() > 3 => {
            for id in args.skip(3).iter() {
                let id = maybe_int(id).ok_or(Fail::new("ERR Invalid client ID"))? as u64;
                match id == cx.client.id {
                    true => add(cx.client),
                    false => cx.server.clients.get(&id).into_iter().for_each(|client| add(client)),
                }
            }
        }
        Some(_) => return Err(SYNTAX),
    }
    out.verbatim("txt", text.as_bytes());
    Ok(())
}

/// Conditions that select which clients `CLIENT KILL` disconnects.
#[derive(Default)]
struct Filter<'a> {
    id: Option<u64>,
    class: Option<Class>,
    address: Option<&'a [u8]>,
    local: Option<&'a [u8]>,
    user: Option<&'a [u8]>,
}

impl Filter<'_> {
    fn matches(&self, client: &Client) -> bool {
        let same = |wanted: Option<&[u8]>, found: &[u8]| wanted.is_none_or(|wanted| wanted == found);
        self.id.is_none_or(|id| id == client.id)
            && self.class.is_none_or(|class| class == Class::of(client))
            && same(self.address, client.address.as_bytes())
            && same(self.local, client.local.as_bytes())
            && same(self.user, client.user_name())
    }
}

fn kill(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (mut filter, mut spares_own) = (Filter::default(), true);
    let is_old_form = args.len() == 3;
    if is_old_form {
        (filter.address, spares_own) = (Some(&args[2]), false);
    }
    let mut rest = args.skip(if is_old_form { 3 } else { 2 });
    while let Some(option) = rest.get(0) {
        let value = rest.get(1).ok_or(SYNTAX)?;
        match option.to_ascii_lowercase().as_slice() {
            b"id" => {
                let id = maybe_int(value).filter(|id| *id > 0);
                filter.id = Some(id.ok_or(Fail::new("ERR client-id should be greater than 0"))? as u64);
            }
            b"type" => filter.class = Some(Class::read(value)?),
            b"addr" => filter.address = Some(value),
            b"laddr" => filter.local = Some(value),
            b"user" if cx.server.users.get(value).is_none() => {
                let name = String::from_utf8_lossy(value);
                return Err(Fail::from(format!("ERR No such user '{name}'")));
            }
            b"user" => filter.user = Some(value),
            b"skipme" if is(value, "yes") => spares_own = true,
            b"skipme" if is(value, "no") => spares_own = false,
            _ => return Err(SYNTAX),
        }
        rest = rest.skip(2);
    }
    let own = cx.client.id;
    let found: Vec<u64> = clients(cx)
        .filter(|client| filter.matches(client) && !(spares_own && client.id == own))
        .map(|client| client.id)
        .collect();
    for id in &found {
        match *id == own {
            true => cx.client.closes = true,
            false => cx.server.disconnect(cx.cache, *id),
        }
    }
    match is_old_form {
        true if found.is_empty() => return Err(Fail::new("ERR No such client")),
        true => out.ok(),
        false => out.int(found.len() as i64),
    }
    Ok(())
}

fn no_evict(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    cx.client.no_evict = on_or_off(&args[2])?;
    out.ok();
    Ok(())
}

fn on_or_off(word: &[u8]) -> Result<bool, Fail> {
    match word.to_ascii_lowercase().as_slice() {
        b"on" => Ok(true),
        b"off" => Ok(false),
        _ => Err(SYNTAX),
    }
}

fn reply(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let replies = &mut cx.client.replies;
    match args[2].to_ascii_lowercase().as_slice() {
        b"on" => {
            *replies = Replies::On;
            out.ok();
        }
        b"off" => *replies = Replies::Off,
        // This command and the next one get no answer.
        b"skip" if *replies != Replies::Off => *replies = Replies::Skip(2),
        b"skip" => {}
        _ => return Err(SYNTAX),
    }
    Ok(())
}

fn pause(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let all = match args.get(3) {
        _ if args.len() > 4 => return Err(misused(args)),
        None => true,
        Some(word) if is(word, "all") => true,
        Some(word) if is(word, "write") => false,
        Some(_) => return Err(Fail::new("ERR CLIENT PAUSE mode must be WRITE or ALL")),
    };
    let ms = maybe_int(&args[2]).ok_or(Fail::new("ERR timeout is not an integer or out of range"))?;
    let ms = u64::try_from(ms).map_err(|_| Fail::new("ERR timeout is negative"))?;
    let until = cx.server.at.mono.0.saturating_add(Duration::from_millis(ms).as_nanos() as u64);
    cx.server.pause(Mono(until), all);
    out.ok();
    Ok(())
}

fn unpause(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    cx.server.end_pause();
    out.ok();
    Ok(())
}

fn unblock(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let error = match args.get(3) {
        _ if args.len() > 4 => return Err(misused(args)),
        None => None,
        Some(word) if is(word, "timeout") => None,
        Some(word) if is(word, "error") => Some("UNBLOCKED client unblocked via CLIENT UNBLOCK"),
        Some(_) => return Err(Fail::new("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")),
    };
    let id = int(&args[2])? as u64;
    out.int(cx.server.unblock_one(cx.cache, id, error).into());
    Ok(())
}
