//! The real services in a backup: which of them a restored cluster runs, their settings, and filling them.

use crate::program;
use crate::repository::Repository;
use crate::restore::{left_out, unseen};
use plait_control::cluster::{Cluster, REAL};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_control::operation::Run;
use plait_control::ops::{down, up};
use plait_control::real::choice::{self, Choice, FILES, IMITATIONS};
use plait_control::real::{self, Service, transfer};
use plait_control::slot::Slot;
use std::ffi::OsStr;
use std::path::Path;

/// Gives a new cluster these real services, and no setting that imitates one of them.
pub(crate) fn choose(ctx: &Context, cluster: &mut Cluster, real: &[Service]) -> Res<()> {
    IMITATIONS.iter().filter(|(_, service)| real.contains(service)).for_each(|(key, _)| cluster.forget(key));
    cluster.forget(REAL);
    let born = std::mem::take(&mut cluster.born);
    Choice::take(&mut vec![format!("{REAL}={}", choice::words(real))])?.apply(ctx, cluster, &[])?;
    cluster.born = born;
    Ok(())
}

/// Copies the user's own files for these services, such as `my.cnf`.
pub(crate) fn copy_files(from: &Path, to: &Path, real: &[Service]) -> Res<()> {
    for (name, _) in FILES.iter().filter(|(name, service)| real.contains(service) && from.join(name).exists())
    {
        std::fs::copy(from.join(name), to.join(name))
            .map_err(|e| Fail::file("copy", &from.join(name), &e))?;
    }
    Ok(())
}

/// Fills the real servers of the stopped cluster in the scratch directory, and leaves it stopped. `words` are those of
/// `plait-node backup load` after the verb. Returns what they have left out.
pub(crate) async fn fill(
    run: &Run<'_>,
    repository: &Repository,
    contents: &Path,
    flags: &[String],
    words: &[&OsStr],
) -> Res<Vec<String>> {
    let (scratch, mut lost) = (repository.scratch(), Vec::new());
    let cluster = Cluster::load(&scratch)?;
    let started: Vec<Service> = cluster.real().into_iter().filter(|it| *it != Service::Cache).collect();
    if !started.is_empty() {
        let programs = real::programs(&started);
        let quiet = repository.ctx.at(scratch.clone()).silent();
        let step =
            run.step("fill", format!("starting {programs} on other ports, to load the data"), async |step| {
                let set = [flags, &["files.mount=false".to_owned()]].concat();
                let up = up::up(&quiet, &unseen(set), None).await;
                // The advice is about a cluster that is removed next.
                let up = up.map_err(|fail| Fail { next: Vec::new(), ..fail })?;
                up.out.map_or(Ok(()), Err)?;
                let (port, mount) =
                    (up.cluster.block().sql(Slot::ALL[0]).to_string(), scratch.mount(Slot::ALL[0]));
                let targets = started.iter().flat_map(|service| match service {
                    Service::Sql => ["--mariadb".as_ref(), port.as_ref()],
                    _ => ["--gluster".as_ref(), mount.as_os_str()],
                });
                let words: Vec<&OsStr> =
                    ["fill".as_ref()].into_iter().chain(targets).chain(words.iter().copied()).collect();
                let filled = program::node(
                    &repository.ctx,
                    &format!("the backup was not restored into {programs}"),
                    &words,
                    Some((step, 0)),
                )
                .await?;
                down::down(&quiet, false).await.map(|_| left_out(&filled))
            });
        lost = step.await?;
        make_unused(&scratch, cluster.base)?;
    }
    if cluster.real().contains(&Service::Cache) {
        transfer::load_cache(&scratch, &contents.join("cache.rdb"))?;
    }
    Ok(lost)
}

/// Removes the traces of a start, so that the cluster can take the keys and the console of one that it replaces.
fn make_unused(scratch: &Place, base: u16) -> Res<()> {
    [scratch.dir().join("logs"), scratch.run(), scratch.keys()]
        .iter()
        .try_for_each(|dir| home::remove_tree(dir))?;
    home::remove(&scratch.console_token())?;
    let mut cluster = Cluster::load(scratch)?;
    cluster.base = base;
    cluster.save(scratch)
}
