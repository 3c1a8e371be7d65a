//! Commands that manage the connection: handshake, login, database selection and disconnect.

use crate::args::{Args, int, is, maybe_int};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX};
use crate::keyspace::DATABASES;
use crate::server::Role;
use crate::users::DEFAULT;
use plait_wire::resp::Reply;

const ANYTIME: u32 = FAST | NO_AUTH | NO_SCRIPT | WHILE_BUSY;

pub(super) const ROWS: &[Row] = &[
    row("ping", ping, -1, FAST | WHILE_LISTENING).doc(
        "1.0.0",
        "O(1)",
        "Returns the server's liveliness response.",
    ),
    row("echo", echo, 2, FAST).doc("1.0.0", "O(1)", "Returns the given string."),
    row("select", select, 2, FAST).doc("1.0.0", "O(1)", "Changes the selected database."),
    row("hello", hello, -1, ANYTIME).doc(
        "6.0.0",
        "O(1)",
        "Greets the server: chooses the protocol, and may log in and name the connection.",
    ),
    row("auth", auth, -2, ANYTIME).doc(
        "1.0.0",
        "O(N), where N is the number of the user's passwords",
        "Logs in.",
    ),
    row("reset", reset, 1, ANYTIME | IN_MULTI | WHILE_LISTENING).doc(
        "6.2.0",
        "O(1)",
        "Makes the connection as it was when it was new.",
    ),
    row("quit", quit, -1, ANYTIME | IN_MULTI | WHILE_LISTENING).doc(
        "1.0.0",
        "O(1)",
        "Closes the connection.",
    ),
    row("readonly", only_in_clusters, 1, FAST).doc(
        "3.0.0",
        "O(1)",
        "Allows reads from a replica of a Redis Cluster, which this server isn't.",
    ),
    row("readwrite", only_in_clusters, 1, FAST).doc("3.0.0", "O(1)", "Undoes READONLY."),
    row("cluster", only_in_clusters, -2, NO_SCRIPT).doc(
        "3.0.0",
        "O(1)",
        "Is refused, because this is no Redis Cluster.",
    ),
];

fn ping(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    match args.get(1) {
        _ if args.len() > 2 => {
            return Err(Fail::new("ERR wrong number of arguments for 'ping' command"));
        }
        text if cx.client.only_listens() => {
            out.array(2);
            out.bulk(b"pong");
            out.bulk(text.unwrap_or_default());
        }
        Some(text) => out.bulk(text),
        None => out.simple("PONG"),
    }
    Ok(())
}

fn echo(_: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.bulk(&args[1]);
    Ok(())
}

fn select(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    cx.client.db = database(&args[1])?;
    out.ok();
    Ok(())
}

/// Parses a database number.
pub(crate) fn database(argument: &[u8]) -> Result<usize, Fail> {
    let n = i32::try_from(int(argument)?)
        .map_err(|_| Fail::new("ERR value is out of range, value must between -2147483648 and 2147483647"))?;
    let found = usize::try_from(n).ok().filter(|n| *n < DATABASES);
    found.ok_or(Fail::new("ERR DB index is out of range"))
}

fn hello(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let version = match args.get(1).map(maybe_int) {
        None => None,
        Some(Some(version @ 2..=3)) => Some(version),
        Some(Some(_)) => return Err(Fail::new("NOPROTO unsupported protocol version")),
        Some(None) => return Err(Fail::new("ERR Protocol version is not an integer or out of range")),
    };
    let mut rest = args.skip(2);
    while let Some(option) = rest.get(0) {
        rest = match (rest.get(1), rest.get(2)) {
            (Some(name), Some(password)) if is(option, "auth") => {
                cx.log_in(name, password, args)?;
                rest.skip(3)
            }
            (Some(name), _) if is(option, "setname") => {
                cx.client.name = plain(name).ok_or(BAD_NAME)?.into();
                rest.skip(2)
            }
            _ => {
                let option = String::from_utf8_lossy(option);
                return Err(Fail::from(format!("ERR Syntax error in HELLO option '{option}'")));
            }
        };
    }
    if cx.client.user.is_none() {
        return Err(Fail::new(
            "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> \
             option can be used to authenticate the client and select the RESP protocol version at the same time",
        ));
    }
    out.three = version.map_or(out.three, |version| version == 3);
    out.map(7);
    out.bulk(b"server");
    out.bulk(b"redis");
    out.bulk(b"version");
    out.bulk(b"7.0.15");
    out.bulk(b"proto");
    out.int(if out.three { 3 } else { 2 });
    out.bulk(b"id");
    out.int(cx.client.id as i64);
    out.bulk(b"mode");
    out.bulk(b"standalone");
    out.bulk(b"role");
    out.bulk(if cx.role == Role::Primary { b"master" } else { b"replica" });
    out.bulk(b"modules");
    out.array(0);
    Ok(())
}

pub(super) const BAD_NAME: Fail =
    Fail::new("ERR Client names cannot contain spaces, newlines or special characters.");

/// Returns the name if `CLIENT LIST` can show it, which requires printable ASCII without spaces.
pub(super) fn plain(name: &[u8]) -> Option<&[u8]> {
    name.iter().all(u8::is_ascii_graphic).then_some(name)
}

fn auth(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (name, password) = match (args.get(1), args.get(2)) {
        _ if args.len() > 3 => return Err(SYNTAX),
        (Some(name), Some(password)) => (name, password),
        (password, _) => {
            let needs_none = cx.server.users.get(DEFAULT).is_some_and(|user| !user.has_password());
            if needs_none {
                return Err(Fail::new(
                    "ERR AUTH <password> called without any password configured for the default user. Are you sure your \
                     configuration is correct?",
                ));
            }
            (DEFAULT, password.unwrap_or_default())
        }
    };
    cx.log_in(name, password, args)?;
    out.ok();
    Ok(())
}

fn reset(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    cx.server.unwatch(cx.cache, cx.client);
    cx.server.stop_tracking(cx.cache, cx.client);
    cx.server.stop_listening(cx.client);
    cx.server.monitors.remove(&cx.client.id);
    cx.client.reset(cx.server.users.newcomer().cloned());
    out.three = false;
    out.simple("RESET");
    Ok(())
}

fn quit(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    cx.client.closes = true;
    out.ok();
    Ok(())
}

fn only_in_clusters(_: &mut Cx, _: Args, _: &mut Reply) -> Done {
    Err(Fail::new("ERR This instance has cluster support disabled"))
}
