//! Publish/subscribe: messages go to the clients that subscribe to a channel.
//!
//! A message is replicated through the log. Once it is committed, each node delivers it to the local
//! subscribers.

use crate::args::Args;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::Done;
use crate::glob;
use crate::server::{Listeners, Role, push::remove_listener};
use crate::table::{help, misused};
use crate::value::Blob;
use plait_wire::resp::Reply;
use std::collections::BTreeSet;

const LISTEN: u32 = PUBSUB | NO_SCRIPT | WHILE_LISTENING;
const SEND: u32 = PUBSUB | FAST | MAY_WRITE;

pub(super) const ROWS: &[Row] = &[
    row("subscribe", subscribe, -2, LISTEN).doc(
        "2.0.0",
        "O(N) where N is the number of channels to subscribe to.",
        "Listens to channels.",
    ),
    row("unsubscribe", unsubscribe, -1, LISTEN).doc(
        "2.0.0",
        "O(N) where N is the number of channels to unsubscribe from.",
        "Stops listening to channels, or to all of them.",
    ),
    row("psubscribe", psubscribe, -2, LISTEN).doc(
        "2.0.0",
        "O(N) where N is the number of patterns to subscribe to.",
        "Listens to all channels that match patterns.",
    ),
    row("punsubscribe", punsubscribe, -1, LISTEN).doc(
        "2.0.0",
        "O(N) where N is the number of patterns to unsubscribe from.",
        "Stops listening to patterns, or to all of them.",
    ),
    row("ssubscribe", ssubscribe, -2, LISTEN).keys(1, -1, 1).doc(
        "7.0.0",
        "O(N) where N is the number of shard channels to subscribe to.",
        "Listens to shard channels.",
    ),
    row("sunsubscribe", sunsubscribe, -1, LISTEN).keys(1, -1, 1).doc(
        "7.0.0",
        "O(N) where N is the number of shard channels to unsubscribe from.",
        "Stops listening to shard channels, or to all of them.",
    ),
    row("publish", publish, 3, SEND).doc(
        "2.0.0",
        "O(N+M) where N is the number of clients that listen to the channel, and M the number of patterns",
        "Sends a message to a channel, and returns how many clients of this node get it.",
    ),
    row("spublish", spublish, 3, SEND).key().doc(
        "7.0.0",
        "O(N) where N is the number of clients that listen to the shard channel.",
        "Sends a message to a shard channel, and returns how many clients of this node get it.",
    ),
    row("pubsub", help, -2, 0)
        .doc("2.8.0", "Depends on subcommand.", "Shows who listens on this node.")
        .with(&[
            row("channels", channels, -2, PUBSUB).doc(
                "2.8.0",
                "O(N) where N is the number of channels",
                "[pattern] Returns the channels to which somebody listens.",
            ),
            row("help", help, 2, 0).doc("6.2.0", "O(1)", "Says what the subcommands do."),
            row("numpat", count_patterns, 2, PUBSUB).doc(
                "2.8.0",
                "O(1)",
                "Returns the number of different patterns to which somebody listens.",
            ),
            row("numsub", count_listeners, -2, PUBSUB).doc(
                "2.8.0",
                "O(N) where N is the number of requested channels",
                "[channel ...] Returns the number of clients that listen to each channel, without patterns.",
            ),
            row("shardchannels", shard_channels, -2, PUBSUB).doc(
                "7.0.0",
                "O(N) where N is the number of shard channels",
                "[pattern] Returns the shard channels to which somebody listens.",
            ),
            row("shardnumsub", count_shard_listeners, -2, PUBSUB).doc(
                "7.0.0",
                "O(N) where N is the number of requested shard channels",
                "[channel ...] Returns the number of clients that listen to each shard channel.",
            ),
        ]),
];

/// The three kinds of subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Channel,
    Pattern,
    Shard,
}

impl Kind {
    /// For this kind of subscription: the table of all subscribers, and this client's subscriptions.
    fn tables<'a>(self, cx: &'a mut Cx) -> (&'a mut Listeners, &'a mut BTreeSet<Blob>) {
        match self {
            Kind::Channel => (&mut cx.server.channels, &mut cx.client.channels),
            Kind::Pattern => (&mut cx.server.patterns, &mut cx.client.patterns),
            Kind::Shard => (&mut cx.server.shard_channels, &mut cx.client.shard_channels),
        }
    }

    /// Confirms a subscription change, and tells the client its new number of subscriptions.
    fn confirm(self, cx: &Cx, word: &str, name: Option<&[u8]>, out: &mut Reply) {
        let count = match self {
            Kind::Shard => cx.client.shard_channels.len(),
            _ => cx.client.subscriptions(),
        };
        out.push(3);
        out.bulk(word.as_bytes());
        out.maybe(name);
        out.int(count as i64);
    }
}

fn begin(cx: &mut Cx, args: Args, kind: Kind, word: &str, out: &mut Reply) -> Done {
    for name in args.skip(1).iter() {
        let id = cx.client.id;
        let (listeners, own) = kind.tables(cx);
        if own.insert(name.into()) {
            listeners.entry(name.into()).or_default().insert(id);
        }
        kind.confirm(cx, word, Some(name), out);
    }
    Ok(())
}

fn end(cx: &mut Cx, args: Args, kind: Kind, word: &str, out: &mut Reply) -> Done {
    let id = cx.client.id;
    let names: Vec<Blob> = match args.len() {
        1 => kind.tables(cx).1.iter().cloned().collect(),
        _ => args.skip(1).iter().map(Blob::from).collect(),
    };
    if names.is_empty() {
        kind.confirm(cx, word, None, out);
    }
    for name in names {
        let (listeners, own) = kind.tables(cx);
        if own.remove(&name) {
            remove_listener(listeners, &name, id);
        }
        kind.confirm(cx, word, Some(&name), out);
    }
    Ok(())
}

fn subscribe(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    begin(cx, args, Kind::Channel, "subscribe", out)
}

fn unsubscribe(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    end(cx, args, Kind::Channel, "unsubscribe", out)
}

fn psubscribe(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    begin(cx, args, Kind::Pattern, "psubscribe", out)
}

fn punsubscribe(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    end(cx, args, Kind::Pattern, "punsubscribe", out)
}

fn ssubscribe(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    begin(cx, args, Kind::Shard, "ssubscribe", out)
}

fn sunsubscribe(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    end(cx, args, Kind::Shard, "sunsubscribe", out)
}

fn publish(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    send(cx, args, false, out)
}

fn spublish(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    send(cx, args, true, out)
}

fn send(cx: &mut Cx, args: Args, sharded: bool, out: &mut Reply) -> Done {
    cx.publish(&args[1], &args[2], sharded);
    if cx.role == Role::Primary && !cx.server.config.is_async(cx.db()) {
        cx.client.depends_on = cx.cache.wave();
    }
    out.int(cx.server.count_receivers(&args[1], sharded) as i64);
    Ok(())
}

fn channels(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    write_names(&cx.server.channels, args, out)
}

fn shard_channels(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    write_names(&cx.server.shard_channels, args, out)
}

fn write_names(listeners: &Listeners, args: Args, out: &mut Reply) -> Done {
    if args.len() > 3 {
        return Err(misused(args));
    }
    let wanted = |name: &&Blob| args.get(2).is_none_or(|pattern| glob::matches(pattern, name));
    let names: Vec<&Blob> = listeners.keys().filter(wanted).collect();
    out.array(names.len());
    names.into_iter().for_each(|name| out.bulk(name));
    Ok(())
}

fn count_patterns(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.int(cx.server.patterns.len() as i64);
    Ok(())
}

fn count_listeners(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    write_counts(&cx.server.channels, args, out)
}

fn count_shard_listeners(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    write_counts(&cx.server.shard_channels, args, out)
}

fn write_counts(listeners: &Listeners, args: Args, out: &mut Reply) -> Done {
    out.array(2 * (args.len() - 2));
    for name in args.skip(2).iter() {
        out.bulk(name);
        out.int(listeners.get(name).map_or(0, BTreeSet::len) as i64);
    }
    Ok(())
}
