//! The addresses and credentials of a cluster, as named variables.

use crate::cluster::{Cluster, Login};
use crate::context::Context;
use crate::exposure::Exposure;
use crate::fail::Res;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use plait_proto::doors::{self, Door};

const LOCAL: &str = "127.0.0.1";

/// Writes a user, a password or a database as a part of a URL.
pub fn in_url(text: &str) -> PercentEncode<'_> {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, RESERVED)
}

/// The variables for a program on this host.
pub fn variables(ctx: &Context) -> Res<Vec<(&'static str, String)>> {
    at(ctx, LOCAL)
}

/// The same with the advertised host, for each port that serves other hosts.
pub fn advertised(ctx: &Context) -> Res<Vec<(&'static str, String)>> {
    at(ctx, &Exposure::of(&ctx.place).host)
}

fn at(ctx: &Context, host: &str) -> Res<Vec<(&'static str, String)>> {
    let cluster = Cluster::load(&ctx.place)?;
    let block = cluster.block();
    let Login { user, password, database } = Login::told(&ctx.place)?;
    let cache = Login::of_cache(&ctx.place)?
        .map_or_else(String::new, |password| format!("default:{}@", in_url(&password)));
    let list = |door: &Door| {
        let is_real = cluster.real().into_iter().any(|it| crate::real::doors(it).contains(&door.name));
        let host = if is_real || door.name == doors::HTTP.name { LOCAL } else { host };
        cluster
            .slots()
            .iter()
            .map(|slot| format!("{host}:{}", block.port(door, *slot)))
            .collect::<Vec<_>>()
            .join(",")
    };
    let variables = [
        (
            "DATABASE_URL",
            format!(
                "mysql://{}:{}@{host}:{}/{}",
                in_url(&user),
                in_url(&password),
                block.door(),
                in_url(&database)
            ),
        ),
        ("REDIS_URL", format!("redis://{cache}{host}:{}/0", block.front(&doors::CACHE_FRONT))),
        ("PLAIT_SQL", format!("{host}:{}", block.door())),
        ("PLAIT_SQL_READER", format!("{host}:{}", block.reader())),
        ("PLAIT_SQL_NODES", list(&doors::SQL)),
        ("PLAIT_CACHE_NODES", list(&doors::CACHE)),
        ("PLAIT_REPLICA_NODES", list(&doors::REPLICA)),
        ("PLAIT_SENTINEL_NODES", list(&doors::SENTINEL)),
        ("PLAIT_GRPC_NODES", list(&doors::GRPC)),
        ("PLAIT_METRICS_NODES", list(&doors::HTTP)),
        // The directory that contains each node's mount of the shared files.
        ("PLAIT_FILES", ctx.place.mounts().display().to_string()),
        ("DB_USER", user),
        ("DB_PASS", password),
        ("DB_NAME", database),
    ];
    Ok(variables.into())
}
