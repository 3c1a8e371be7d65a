//! The addresses and credentials of a cluster, as named variables.

use crate::cluster::{Cluster, Login};
use crate::context::Context;
use crate::fail::Res;
use crate::slot::Slot;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use plait_proto::doors;

/// Writes a user, a password or a database as a part of a URL.
pub fn in_url(text: &str) -> PercentEncode<'_> {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, RESERVED)
}

pub fn variables(ctx: &Context) -> Res<Vec<(&'static str, String)>> {
    let cluster = Cluster::load(&ctx.place)?;
    let block = cluster.block();
    let Login { user, password, database } = Login::told(&ctx.place)?;
    let cache =
        Login::of_cache(&ctx.place)?.map_or_else(String::new, |password| format!(":{}@", in_url(&password)));
    let list = |port: &dyn Fn(Slot) -> u16| {
        cluster.slots().iter().map(|slot| format!("127.0.0.1:{}", port(*slot))).collect::<Vec<_>>().join(",")
    };
    let variables = [
        (
            "DATABASE_URL",
            format!(
                "mysql://{}:{}@127.0.0.1:{}/{}",
                in_url(&user),
                in_url(&password),
                block.door(),
                in_url(&database)
            ),
        ),
        ("REDIS_URL", format!("redis://{cache}127.0.0.1:{}/0", block.front(&doors::CACHE_FRONT))),
        ("PLAIT_SQL", format!("127.0.0.1:{}", block.door())),
        ("PLAIT_SQL_READER", format!("127.0.0.1:{}", block.reader())),
        ("PLAIT_SQL_NODES", list(&|s| block.sql(s))),
        ("PLAIT_CACHE_NODES", list(&|s| block.port(&doors::CACHE, s))),
        ("PLAIT_REPLICA_NODES", list(&|s| block.port(&doors::REPLICA, s))),
        ("PLAIT_SENTINEL_NODES", list(&|s| block.port(&doors::SENTINEL, s))),
        ("PLAIT_GRPC_NODES", list(&|s| block.grpc(s))),
        ("PLAIT_METRICS_NODES", list(&|s| block.http(s))),
        // The directory that contains each node's mount of the shared files.
        ("PLAIT_FILES", ctx.place.mounts().display().to_string()),
        ("DB_USER", user),
        ("DB_PASS", password),
        ("DB_NAME", database),
    ];
    Ok(variables.into())
}
