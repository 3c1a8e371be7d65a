//! `ACL`: users and their rights.

use crate::args::{Args, int, is};
use crate::catalog::{self, CATEGORIES, category};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, READONLY};
use crate::server::Role;
use crate::table::{self, help, misused};
use crate::users::{DEFAULT, Denied, Entry, PREFIX, Selector, User, join_selectors, without_spaces};
use plait_wire::resp::Reply;
use sha2::{Digest, Sha256};
use std::fmt::Write;

const CONTROL: u32 = ADMIN | NO_SCRIPT;

pub(super) const ROWS: &[Row] = &[row("acl", help, -2, 0)
    .doc("6.0.0", "Depends on subcommand.", "Shows and changes users and their rights.")
    .with(&[
        row("cat", cat, -2, NO_SCRIPT).doc(
            "6.0.0",
            "O(1) since the categories and commands are a fixed set.",
            "[category] Returns the categories of commands, or the commands of one.",
        ),
        row("deluser", delete, -3, CONTROL).doc(
            "6.0.0",
            "O(1) amortized time considering the typical user.",
            "<name> [name ...] Removes users, and closes their connections.",
        ),
        row("dryrun", dry_run, -4, CONTROL).doc(
            "7.0.0",
            "O(1).",
            "<name> <command> [argument ...] Says whether a user may run a command, without running it.",
        ),
        row("genpass", make_password, -2, NO_SCRIPT).doc(
            "6.0.0",
            "O(1)",
            "[bits] Returns a random password of 256 or so many bits.",
        ),
        row("getuser", get, 3, CONTROL).doc(
            "6.0.0",
            "O(N). Where N is the number of password, command and pattern rules that the user has.",
            "<name> Returns the rights of a user.",
        ),
        row("help", help, 2, 0).doc("6.0.0", "O(1)", "Says what the subcommands do."),
        row("list", list, 2, CONTROL).doc(
            "6.0.0",
            "O(N). Where N is the number of configured users.",
            "Returns all users as rules that would make them again.",
        ),
        row("load", no_file, 2, CONTROL).doc(
            "6.0.0",
            "O(N). Where N is the number of configured users.",
            "Reads a file with users, which this server doesn't have: the cluster keeps them.",
        ),
        row("log", log, -2, CONTROL).doc(
            "6.0.0",
            "O(N) with N being the number of entries shown.",
            "[count | RESET] Returns what this node has refused to users, the last first.",
        ),
        row("save", no_file, 2, CONTROL).doc(
            "6.0.0",
            "O(N). Where N is the number of configured users.",
            "Writes a file with users, which this server doesn't have: the cluster keeps them.",
        ),
        row("setuser", set, -3, CONTROL).doc(
            "6.0.0",
            "O(N). Where N is the number of rules provided.",
            "<name> [rule ...] Makes or changes a user.",
        ),
        row("users", users, 2, CONTROL).doc(
            "6.0.0",
            "O(N). Where N is the number of configured users.",
            "Returns the names of all users.",
        ),
        row("whoami", who_am_i, 2, NO_SCRIPT).doc("6.0.0", "O(1)", "Returns the user of this connection."),
    ])];

fn cat(_: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let Some(name) = args.get(2) else {
        out.array(CATEGORIES.len());
        CATEGORIES.iter().for_each(|name| out.bulk(name.as_bytes()));
        return Ok(());
    };
    if args.len() > 3 {
        return Err(misused(args));
    }
    let category = category(name)
        .ok_or_else(|| Fail::from(format!("ERR Unknown category '{}'", String::from_utf8_lossy(name))))?;
    let members = table::everything().filter(|row| catalog::of(row).categories & category != 0);
    let names: Vec<&str> = members.map(|row| table::full_name(table::number(row))).collect();
    out.array(names.len());
    names.iter().for_each(|name| out.bulk(name.as_bytes()));
    Ok(())
}

/// Stores a user's ACL rules as a replicated setting; `None` removes the setting. The caller has checked that
/// this node is the primary.
fn write(cx: &mut Cx, name: &[u8], rules: Option<&[u8]>) {
    cx.write_setting(&[PREFIX, name].concat(), rules);
}

fn set(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let name = &args[2];
    if without_spaces(name).is_err() {
        return Err(Fail::new("ERR Usernames can't contain spaces or null characters"));
    }
    let words: Vec<&[u8]> = args.skip(3).iter().collect();
    let rules = join_selectors(&words).map_err(|at| {
        let word = String::from_utf8_lossy(words[at]);
        Fail::from(format!("ERR Unmatched parenthesis in acl selector starting at '{word}'."))
    })?;
    let all_channels = cx.server.config.text("acl-pubsub-default") == "allchannels";
    let known = cx.server.users.get(name).map(|user| User::clone(user));
    let mut user = known.unwrap_or_else(|| User::new(name, all_channels));
    for rule in rules {
        user.change(&rule, all_channels).map_err(|why| {
            let rule = String::from_utf8_lossy(&rule);
            Fail::from(format!("ERR Error in ACL SETUSER modifier '{rule}': {why}"))
        })?;
    }
    if cx.role == Role::Replica {
        return Err(READONLY);
    }
    write(cx, name, Some(&user.describe()));
    cx.refresh_users();
    out.ok();
    Ok(())
}

fn delete(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    if args.skip(2).iter().any(|name| name == DEFAULT) {
        return Err(Fail::new("ERR The 'default' user cannot be removed"));
    }
    if cx.role == Role::Replica {
        return Err(READONLY);
    }
    let mut removed = 0;
    for name in args.skip(2).iter() {
        if cx.server.users.get(name).is_some() {
            write(cx, name, None);
            cx.refresh_users();
            removed += 1;
        }
    }
    out.int(removed);
    Ok(())
}

fn write_selector(selector: &Selector, out: &mut Reply) {
    out.bulk(b"commands");
    out.bulk(selector.describe_commands().as_bytes());
    out.bulk(b"keys");
    out.bulk(&selector.describe_keys());
    out.bulk(b"channels");
    out.bulk(&selector.describe_channels());
}

fn get(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let Some(user) = cx.server.users.get(&args[2]) else {
        out.nil();
        return Ok(());
    };
    out.map(6);
    out.bulk(b"flags");
    let flags = user.flags();
    out.set(flags.len());
    flags.iter().for_each(|flag| out.bulk(flag.as_bytes()));
    out.bulk(b"passwords");
    out.array(user.passwords().len());
    user.passwords().for_each(|password| out.bulk(password.as_bytes()));
    let (own, others) = user.selectors();
    write_selector(own, out);
    out.bulk(b"selectors");
    out.array(others.len());
    for selector in others {
        out.map(3);
        write_selector(selector, out);
    }
    Ok(())
}

fn list(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let all = cx.server.users.all();
    out.array(all.len());
    all.for_each(|user| out.bulk(&[b"user ", &user.name[..], b" ", &user.text].concat()));
    Ok(())
}

fn users(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let all = cx.server.users.all();
    out.array(all.len());
    all.for_each(|user| out.bulk(&user.name));
    Ok(())
}

fn who_am_i(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.bulk(cx.client.user_name());
    Ok(())
}

fn no_file(_: &mut Cx, _: Args, _: &mut Reply) -> Done {
    Err(Fail::new(
        "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER \
         command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users \
         in the Redis configuration.",
    ))
}

const PASSWORD_BITS_MAX: i64 = 4096;

fn make_password(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let bits = match args.get(2) {
        _ if args.len() > 3 => return Err(misused(args)),
        None => 256,
        Some(bits) => int(bits)?,
    };
    if !(1..=PASSWORD_BITS_MAX).contains(&bits) {
        return Err(Fail::from(format!(
            "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to \
             {PASSWORD_BITS_MAX}"
        )));
    }
    let digits = (bits as usize).div_ceil(4);
    let mut password = String::with_capacity(digits + 64);
    while password.len() < digits {
        // The random numbers are hashed, so that the password does not reveal the generator's state.
        let drawn: Vec<u8> = (0..4).flat_map(|_| cx.draws().next_u64().to_le_bytes()).collect();
        for byte in Sha256::digest(drawn) {
            write!(password, "{byte:02x}").expect("a string takes everything");
        }
    }
    password.truncate(digits);
    out.bulk(password.as_bytes());
    Ok(())
}

fn log(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let count = match args.get(2) {
        _ if args.len() > 3 => return Err(misused(args)),
        None => 10,
        Some(word) if is(word, "reset") => {
            cx.server.users.log.entries.clear();
            out.ok();
            return Ok(());
        }
        Some(count) => int(count)?.max(0) as usize,
    };
    let entries = &cx.server.users.log.entries;
    out.array(count.min(entries.len()));
    for Entry { count, reason, context, object, user, at, client } in entries.iter().take(count) {
        out.map(7);
        out.bulk(b"count");
        out.int(*count as i64);
        for (name, text) in [
            ("reason", reason.as_bytes()),
            ("context", context.name().as_bytes()),
            ("object", object),
            ("username", user),
        ] {
            out.bulk(name.as_bytes());
            out.bulk(text);
        }
        out.bulk(b"age-seconds");
        out.double(cx.server.at.mono.since(*at).as_millis() as f64 / 1000.0);
        out.bulk(b"client-info");
        out.bulk(client.as_bytes());
    }
    Ok(())
}

fn dry_run(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let text = String::from_utf8_lossy;
    let missing = |what: &str, name: &[u8]| Fail::from(format!("ERR {what} '{}' not found", text(name)));
    let user = cx.server.users.get(&args[2]).ok_or_else(|| missing("User", &args[2]))?;
    let command = args.skip(3);
    let row = table::named(command).ok_or_else(|| missing("Command", &args[3]))?;
    let name = table::full_name(table::number(row));
    if !row.takes(command.len()) {
        return Err(Fail::from(format!("ERR wrong number of arguments for '{name}' command")));
    }
    let (verb, object) = match user.check(row, command) {
        Ok(()) => {
            out.ok();
            return Ok(());
        }
        Err(Denied::Command) => ("run", format!("'{name}' command")),
        Err(Denied::Key(at)) => ("access", format!("'{}' key", text(&command[at]))),
        Err(Denied::Channel(at)) => ("access", format!("'{}' channel", text(&command[at]))),
    };
    out.bulk(format!("This user has no permissions to {verb} the {object}").as_bytes());
    Ok(())
}
