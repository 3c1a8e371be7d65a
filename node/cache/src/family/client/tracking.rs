//! `CLIENT TRACKING` and related subcommands.

use super::on_or_off;
use crate::args::{Args, int, is};
use crate::command::Cx;
use crate::fail::{Done, Fail, SYNTAX};
use crate::tracking::{Mode, Tracks};
use crate::value::Blob;
use plait_wire::resp::Reply;
use std::collections::BTreeSet;

/// The options as the client has given them.
#[derive(Default)]
struct Options<'a> {
    redirect: u64,
    broadcast: bool,
    opt_in: bool,
    opt_out: bool,
    ignores_own: bool,
    prefixes: Vec<&'a [u8]>,
}

impl<'a> Options<'a> {
    fn read(cx: &Cx, args: Args<'a>) -> Result<Options<'a>, Fail> {
        let (mut options, mut at) = (Options::default(), 0);
        while let Some(option) = args.get(at) {
            let value = args.get(at + 1);
            at += 1;
            match option.to_ascii_lowercase().as_slice() {
                b"bcast" => options.broadcast = true,
                b"optin" => options.opt_in = true,
                b"optout" => options.opt_out = true,
                b"noloop" => options.ignores_own = true,
                b"prefix" => {
                    options.prefixes.push(value.ok_or(SYNTAX)?);
                    at += 1;
                }
                b"redirect" => {
                    let value = value.ok_or(SYNTAX)?;
                    if options.redirect != 0 {
                        return Err(Fail::new("ERR A client can only redirect to a single other client"));
                    }
                    options.redirect = int(value)? as u64;
                    if options.redirect != cx.client.id && !cx.server.clients.contains_key(&options.redirect)
                    {
                        return Err(Fail::new("ERR The client ID you want redirect to does not exist"));
                    }
                    at += 1;
                }
                _ => return Err(SYNTAX),
            }
        }
        Ok(options)
    }

    /// Determines the mode. Fails if options exclude each other, or if they contradict the client's present mode.
    fn mode(&self, now: Option<Mode>) -> Result<Mode, Fail> {
        let refused = |why| Err(Fail::new(why));
        if !self.broadcast && !self.prefixes.is_empty() {
            return refused("ERR PREFIX option requires BCAST mode to be enabled");
        }
        if now.is_some_and(|now| (now == Mode::Broadcast) != self.broadcast) {
            return refused(
                "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it \
                 with a different mode.",
            );
        }
        let mode = match (self.broadcast, self.opt_in, self.opt_out) {
            (true, false, false) => Mode::Broadcast,
            (true, ..) => return refused("ERR OPTIN and OPTOUT are not compatible with BCAST"),
            (_, true, true) => return refused("ERR You can't specify both OPTIN mode and OPTOUT mode"),
            (_, true, _) => Mode::OptIn,
            (_, _, true) => Mode::OptOut,
            _ => Mode::Read,
        };
        if matches!((now, mode), (Some(Mode::OptIn), Mode::OptOut) | (Some(Mode::OptOut), Mode::OptIn)) {
            return refused(
                "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it \
                 with a different mode.",
            );
        }
        Ok(mode)
    }

    /// Checks that no prefix begins with another prefix. Otherwise the client would get two messages for one key.
    fn check_prefixes(&self, known: Option<&BTreeSet<Blob>>) -> Done {
        let overlap = |a: &[u8], b: &[u8]| a.starts_with(b) || b.starts_with(a);
        let refused = |new: &[u8], kind: &str, other: &[u8]| {
            let (new, other) = (String::from_utf8_lossy(new), String::from_utf8_lossy(other));
            Err(Fail::from(format!(
                "ERR Prefix '{new}' overlaps with {kind} prefix '{other}'. Prefixes for a single client must not overlap."
            )))
        };
        for (at, new) in self.prefixes.iter().enumerate() {
            if let Some(old) = known.into_iter().flatten().find(|old| overlap(new, old)) {
                return refused(new, "an existing", old);
            }
            if let Some(other) = self.prefixes[at + 1..].iter().find(|other| overlap(new, other)) {
                return refused(new, "another provided", other);
            }
        }
        Ok(())
    }
}

pub(super) fn tracking(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let options = Options::read(cx, args.skip(3))?;
    if !on_or_off(&args[2])? {
        cx.server.stop_tracking(cx.cache, cx.client);
        out.ok();
        return Ok(());
    }
    let old = cx.client.tracking.as_deref();
    let mode = options.mode(old.map(|tracks| tracks.mode))?;
    options.check_prefixes(old.map(|tracks| &tracks.prefixes))?;
    let mut prefixes = cx.client.tracking.take().map_or(BTreeSet::new(), |tracks| tracks.prefixes);
    if mode == Mode::Broadcast && options.prefixes.is_empty() {
        prefixes.insert(Blob::default());
    }
    prefixes.extend(options.prefixes.into_iter().map(Blob::from));
    cx.server.tracking.begin(cx.client.id, &prefixes);
    cx.cache.keyspace.changed.is_on = true;
    cx.client.tracking = Some(Box::new(Tracks {
        mode,
        redirect: options.redirect,
        ignores_own: options.ignores_own,
        caching: false,
        script_reads: false,
        is_broken: false,
        prefixes,
    }));
    out.ok();
    Ok(())
}

pub(super) fn caching(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let Some(tracks) = &mut cx.client.tracking else {
        return Err(Fail::new(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
        ));
    };
    match (is(&args[2], "yes"), is(&args[2], "no")) {
        (true, _) if tracks.mode != Mode::OptIn => {
            return Err(Fail::new(
                "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.",
            ));
        }
        (_, true) if tracks.mode != Mode::OptOut => {
            return Err(Fail::new(
                "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.",
            ));
        }
        (false, false) => return Err(SYNTAX),
        _ => tracks.caching = true,
    }
    out.ok();
    Ok(())
}

/// Id of the client that gets the invalidation messages; 0: the calling client; -1: nobody.
fn redirect(cx: &Cx) -> i64 {
    cx.client.tracking.as_ref().map_or(-1, |tracks| tracks.redirect as i64)
}

pub(super) fn get_redirect(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.int(redirect(cx));
    Ok(())
}

pub(super) fn info(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let mut flags = Vec::new();
    match &cx.client.tracking {
        None => flags.push("off"),
        Some(tracks) => {
            flags.push("on");
            let (mode, caching) = match tracks.mode {
                Mode::Read => (None, ""),
                Mode::OptIn => (Some("optin"), "caching-yes"),
                Mode::OptOut => (Some("optout"), "caching-no"),
                Mode::Broadcast => (Some("bcast"), ""),
            };
            flags.extend(mode);
            flags.extend(tracks.caching.then_some(caching));
            flags.extend(tracks.ignores_own.then_some("noloop"));
            flags.extend(tracks.is_broken.then_some("broken_redirect"));
        }
    }
    out.map(3);
    out.bulk(b"flags");
    out.set(flags.len());
    flags.iter().for_each(|flag| out.bulk(flag.as_bytes()));
    out.bulk(b"redirect");
    out.int(redirect(cx));
    out.bulk(b"prefixes");
    let prefixes = cx.client.tracking.as_ref().map(|tracks| &tracks.prefixes);
    out.array(prefixes.map_or(0, BTreeSet::len));
    prefixes.into_iter().flatten().for_each(|prefix| out.bulk(prefix));
    Ok(())
}
