//! Copies a running cluster. It makes a backup and restores it, without storing it in a repository.

use crate::create::{from_a_node, save_settings};
use crate::program;
use crate::restore::{described, left_out, settle, unseen};
use futures_util::future::try_join_all;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::up;
use plait_control::real::choice;
use std::path::Path;

const NOT_COPIED: &str = "the cluster was not copied";

/// Starts a cluster at each of the `copies`, with the data and the settings of the operation's cluster. That must have only
/// Plait's own services. The data passes through the directory `contents`, which the caller removes.
pub async fn start(ctx: &Context, contents: &Path, copies: &[Context]) -> Res<()> {
    let (_, dumped) = from_a_node(ctx, ctx, "dump", Some(contents), None, &[]).await?;
    save_settings(&ctx.place, contents)?;

    let real = format!("--real={}", choice::words(&[]));
    for copy in copies {
        let config = settle(&mut described(ctx, contents, &[])?, &copy.place, &[])?;
        let words = ["load".as_ref(), real.as_ref(), config.as_ref(), contents.as_ref()];
        let loaded = program::node(ctx, NOT_COPIED, &words, None).await?;
        if let Some(lack) = [left_out(&dumped), left_out(&loaded)].concat().first() {
            return Err(Fail::state(NOT_COPIED, lack).next("correct or drop that definition, and try again"));
        }
    }

    let start = async |copy: &Context| {
        up::up(&copy.silent(), &unseen(Vec::new()), None).await?.out.map_or(Ok(()), Err)
    };
    try_join_all(copies.iter().map(start)).await.map(drop)
}
