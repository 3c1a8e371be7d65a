//! Removes the backups that the rules of `retention` don't keep, and frees their space.

use crate::repository::{Backup, Repository};
use crate::retention::{self, Fate};
use plait_control::events::now_us;
use plait_control::fail::Res;
use plait_control::operation::{self, Title};
use plait_control::text;

/// Returns each backup with its fate, oldest first. With `dry_run`, nothing is removed.
pub async fn prune(repository: &Repository, dry_run: bool) -> Res<Vec<(Backup, Fate)>> {
    let plan = async {
        let all = repository.list().await?;
        let times: Vec<u64> = all.iter().map(|backup| backup.taken_us / 1_000_000).collect();
        Ok(all.into_iter().zip(retention::plan(&times, now_us() / 1_000_000)).collect::<Vec<_>>())
    };
    if dry_run {
        return plan.await;
    }
    operation::run(&repository.ctx, Title::new("pruning of the backups"), plan, async |run, fates| {
        let gone: Vec<&str> =
            fates.iter().filter(|(_, fate)| !fate.stays).map(|(backup, _)| backup.id.as_str()).collect();
        if !gone.is_empty() {
            let words = [&["forget", "--prune"], &gone[..]].concat();
            run.step(
                "prune",
                format!("removing {}", text::counted(gone.len() as u64, "backup")),
                async |_| {
                    repository
                        .restic("old backups were not removed", &words, &repository.dir, &mut drop)
                        .await
                },
            )
            .await?;
        }
        Ok(fates)
    })
    .await
}
