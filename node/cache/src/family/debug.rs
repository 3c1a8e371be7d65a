//! The parts of `DEBUG` that test suites need. The command is refused unless `enable-debug-command` allows
//! it.

use crate::args::{Args, float, int, is};
use crate::command::{Cx, Row, flag::*, row};
use crate::config::PREFIX;
use crate::encoding::Limits;
use crate::fail::{Done, Fail, NO_KEY, READONLY};
use crate::keyspace::{DATABASES, Entry};
use crate::server::Role;
use crate::server::functions::PREFIX as FUNCTIONS;
use crate::table::write_help;
use crate::value::Value;
use plait_base::Writer;
use plait_wire::resp::Reply;
use sha1::{Digest, Sha1};
use std::fmt::Write;
use std::time::Duration;

pub(super) const ROWS: &[Row] = &[row("debug", debug, -2, ADMIN | NO_SCRIPT | NO_USE).doc(
    "1.0.0",
    "Depends on subcommand.",
    "Shows and changes internals, for tests.",
)];

/// The subcommands are not in the table of commands, so that a client without permission learns nothing about them.
const SUBCOMMANDS: &[Row] = &[
    row("digest", digest, 2, 0).doc("", "", "Returns a hash of all keys, values and times of expiry."),
    row("digest-value", digest_value, -2, 0).doc(
        "",
        "",
        "Returns a hash of the value of each of these keys.",
    ),
    row("error", error, 3, 0).doc("", "", "Answers with this error."),
    row("help", help, 2, 0).doc("", "", "Says what the subcommands do."),
    row("loadaof", reload, 2, 0).doc("", "", "Does the same as RELOAD."),
    row("object", object, -3, 0).doc("", "", "Shows how a key is kept."),
    row("pause-cron", pause_cron, 3, 0).doc(
        "",
        "",
        "With 1, removes no keys whose time has come, as SET-ACTIVE-EXPIRE 0.",
    ),
    row("protocol", protocol, 3, 0).doc("", "", "Answers with an example of this type of the protocol."),
    row("quicklist-packed-threshold", accept, 3, 0).doc(
        "",
        "",
        "Does nothing, because lists have only one form.",
    ),
    row("reload", reload, -2, 0).doc("", "", "Encodes every value and replaces it by what is read back."),
    row("set-active-expire", set_active_expire, 3, 0).doc(
        "",
        "",
        "With 0, keys whose time has come are removed only when a command looks at them; with 1, soon.",
    ),
    row("set-disable-deny-scripts", disable_deny_scripts, 3, 0).doc(
        "",
        "",
        "With 1, scripts may call every command.",
    ),
    row("sleep", sleep, 3, 0).doc("", "", "Runs no command of any client for so many seconds."),
];

fn debug(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let local = ["127.", "[::1]", "/"].iter().any(|start| cx.client.address.starts_with(start));
    match cx.server.config.text("enable-debug-command") {
        "yes" => {}
        "local" if local => {}
        _ => {
            return Err(Fail::new(
                "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can run it from a \
                 local connection, otherwise you need to set this option in the configuration file, and then restart the \
                 server.",
            ));
        }
    }
    let word = String::from_utf8_lossy(&args[1]);
    match SUBCOMMANDS.iter().find(|sub| sub.name.eq_ignore_ascii_case(&word) && sub.takes(args.len())) {
        Some(sub) => (sub.run)(cx, args, out),
        None => Err(Fail::from(format!(
            "ERR unknown subcommand or wrong number of arguments for '{word}'. Try DEBUG HELP."
        ))),
    }
}

fn help(_: &mut Cx, _: Args, out: &mut Reply) -> Done {
    write_help("debug", SUBCOMMANDS, out);
    Ok(())
}

fn error(_: &mut Cx, args: Args, _: &mut Reply) -> Done {
    Err(Fail::from(String::from_utf8_lossy(&args[2]).into_owned()))
}

/// Sets a hidden parameter of the configuration.
fn switch(cx: &mut Cx, name: &str, on: bool, out: &mut Reply) -> Done {
    if cx.role == Role::Replica {
        return Err(READONLY);
    }
    let value = if on { "yes" } else { "no" };
    cx.write_setting(&[PREFIX, name.as_bytes()].concat(), Some(value.as_bytes()));
    cx.server.refresh(cx.cache);
    out.ok();
    Ok(())
}

fn set_active_expire(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    switch(cx, "active-expire", int(&args[2])? != 0, out)
}

fn pause_cron(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    switch(cx, "active-expire", int(&args[2])? == 0, out)
}

fn disable_deny_scripts(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    switch(cx, "scripts-may-all", int(&args[2])? != 0, out)
}

fn sleep(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let seconds = float(&args[2])?;
    cx.server.sleep(Duration::try_from_secs_f64(seconds).unwrap_or_default());
    out.ok();
    Ok(())
}

fn reload(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let has = |word: &str| args.skip(2).iter().any(|arg| is(arg, word));
    if args.skip(2).iter().any(|arg| !["merge", "noflush", "nosave"].iter().any(|word| is(arg, word))) {
        return Err(Fail::new("ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options."));
    }
    let keyspace = cx.cache.keyspace();
    let is_empty =
        (0..DATABASES).all(|db| keyspace.db(db).is_empty()) && keyspace.settings(FUNCTIONS).next().is_none();
    if has("noflush") && !has("merge") && !is_empty {
        // Redis fails in this case, because the keys to load already exist.
        return Err(Fail::new("ERR Error trying to load the RDB dump"));
    }
    cx.cache.keyspace.reload();
    out.ok();
    Ok(())
}

fn object(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (now, limits) = (cx.now / 1000, Limits::read(&cx.server.config));
    // An expired key is shown too, if it was not removed yet.
    let db = cx.db();
    cx.looks_at_all(db);
    let entry = cx.cache.keyspace().db(db).get(&args[2]).ok_or(NO_KEY)?;
    let mut encoded = Writer::new();
    entry.value.encode(&mut encoded);
    out.simple(&format!(
        "Value at:{:p} refcount:1 encoding:{} serializedlength:{} lru:{} lru_seconds_idle:{}",
        &entry.value,
        limits.encoding(&entry.value),
        encoded.0.len(),
        entry.used,
        now.saturating_sub(entry.used.into())
    ));
    Ok(())
}

fn accept(_: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.ok();
    Ok(())
}

type Hash = [u8; 20];

fn hash(parts: &[&[u8]]) -> Hash {
    let mut hash = Sha1::new();
    for part in parts {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    hash.finalize().into()
}

/// Combines hashes so that their order does not matter.
fn all(hashes: impl Iterator<Item = Hash>) -> Hash {
    hashes.fold(Hash::default(), |sum, hash| std::array::from_fn(|at| sum[at] ^ hash[at]))
}

fn hash_value(value: &Value) -> Hash {
    let elements = match value {
        Value::Hash(fields) => all(fields.iter().map(|(field, value)| hash(&[field, value]))),
        Value::Set(members) => all(members.iter().map(|member| hash(&[member]))),
        other => {
            let mut encoded = Writer::new();
            other.encode(&mut encoded);
            hash(&[&encoded.0])
        }
    };
    hash(&[value.kind().as_bytes(), &elements])
}

fn hex(hash: Hash) -> String {
    hash.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").expect("a string takes everything");
        text
    })
}

/// A hash of the keys that `counts` accepts. The order of keys, fields and members does not matter.
pub(crate) fn hash_keys(keyspace: &crate::keyspace::Keyspace, counts: impl Fn(&Entry) -> bool) -> Hash {
    all((0..DATABASES).map(|number| {
        let db = keyspace.db(number);
        let one = |(key, entry): (&[u8], &Entry)| {
            let (number, expires) = ((number as u64).to_le_bytes(), entry.expires.to_le_bytes());
            hash(&[&number, key, &expires, &hash_value(&entry.value)])
        };
        all((0..db.len()).filter_map(|at| db.nth(at)).filter(|(_, entry)| counts(entry)).map(one))
    }))
}

fn digest(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    (0..DATABASES).for_each(|number| cx.looks_at_all(number));
    let sum = hash_keys(cx.cache.keyspace(), |_| true);
    out.simple(&hex(sum));
    Ok(())
}

fn digest_value(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.array(args.len() - 2);
    for key in args.skip(2).iter() {
        out.simple(&hex(cx.value(key).map_or(Hash::default(), hash_value)));
    }
    Ok(())
}

fn protocol(_: &mut Cx, args: Args, out: &mut Reply) -> Done {
    match args[2].to_ascii_lowercase().as_slice() {
        b"string" => out.bulk(b"Hello World"),
        b"integer" => out.int(12345),
        b"double" => out.double(3141.0 / 1000.0),
        b"bignum" if out.three => out.bytes.extend_from_slice(b"(1234567999999999999999999999999999999\r\n"),
        b"bignum" => out.bulk(b"1234567999999999999999999999999999999"),
        b"null" => out.nil(),
        b"array" => {
            out.array(3);
            (0..3).for_each(|n| out.int(n));
        }
        b"set" => {
            out.set(3);
            (0..3).for_each(|n| out.int(n));
        }
        b"map" => {
            out.map(3);
            for n in 0..3 {
                out.int(n);
                out.bool(n == 1);
            }
        }
        b"attrib" => {
            if out.three {
                out.bytes.extend_from_slice(b"|1\r\n");
                out.bulk(b"key-popularity");
                out.array(2);
                out.bulk(b"key:123");
                out.int(90);
            }
            out.bulk(b"Some real reply following the attribute");
        }
        b"push" if !out.three => return Err(Fail::new("ERR RESP2 is not supported by this command")),
        b"push" => {
            out.push(2);
            out.bulk(b"server-cpu-usage");
            out.int(42);
            out.bulk(b"Some real reply following the push reply");
        }
        b"verbatim" => out.verbatim("txt", b"This is a verbatim\nstring"),
        b"true" => out.bool(true),
        b"false" => out.bool(false),
        _ => {
            return Err(Fail::new(
                "ERR Wrong protocol type name. Please use one of the following: \
                 string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false",
            ));
        }
    }
    Ok(())
}
