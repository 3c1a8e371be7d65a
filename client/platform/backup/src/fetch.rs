//! Fetches the contents of a backup, and shows how far that has come. restic before 0.16 reports no progress of a restore.

use crate::program::{LOOK_EVERY, watched};
use crate::repository::{Backup, Repository};
use plait_control::fail::Res;
use plait_control::meter::Meter;
use plait_control::operation::Run;
use plait_control::{home, text};
use rustix::fs::{SeekFrom, seek};
use serde_json::Value;
use std::fs::File;
use std::path::Path;
use std::sync::OnceLock;

/// restic writes a file of up to this size in one piece.
const PIECE_BYTES_MIN: u64 = 512 << 10;

/// `contents` is a new directory.
pub async fn fetch(run: &Run<'_>, repository: &Repository, backup: &Backup, contents: &Path) -> Res<()> {
    home::make_dir(contents)?;
    let what = format!("the backup {} can't be read", backup.id);
    let words = ["restore", "--no-lock", "--target", ".", &backup.id];
    run.step("fetch", format!("fetching the backup {}", backup.id), async |step| {
        let (meter, total, mut ignore) = (Meter::from(0), OnceLock::new(), drop);
        let progress = || match (written_bytes(contents), total.get()) {
            (done, Some(Some(total))) => Some(meter.words(done, *total)),
            (done, _) => Some(format!("{} so far", text::bytes(done))),
        };
        let ask = async {
            // A short fetch is spared the second restic.
            tokio::time::sleep(LOOK_EVERY).await;
            let _ = total.set(size(repository, backup).await);
            std::future::pending().await
        };
        tokio::select! {
            fetched = watched(step, repository.restic(&what, &words, contents, &mut ignore), progress) => fetched,
            never = ask => never,
        }
    })
    .await
}

async fn size(repository: &Repository, backup: &Backup) -> Option<u64> {
    let (mut said, words) = (String::new(), ["stats", "--json", "--no-lock", &backup.id]);
    repository.restic("", &words, &repository.dir, &mut |line| said = line).await.ok()?;
    serde_json::from_str::<Value>(&said).ok()?["total_size"].as_u64()
}

/// restic reserves the whole of a file when its first piece arrives. Linux shows the rest as holes.
fn written_bytes(path: &Path) -> u64 {
    let Ok(meta) = path.symlink_metadata() else { return 0 };
    if meta.is_dir() {
        return path.read_dir().into_iter().flatten().flatten().map(|it| written_bytes(&it.path())).sum();
    }
    let Some(Ok(file)) = (meta.len() > PIECE_BYTES_MIN).then(|| File::open(path)) else { return meta.len() };
    let (mut bytes, mut at) = (0, 0);
    while let Ok(data) = seek(&file, SeekFrom::Data(at))
        && let Ok(hole) = seek(&file, SeekFrom::Hole(data))
    {
        (bytes, at) = (bytes + hole - data, hole);
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::FileExt;

    #[test]
    fn reserved_space_does_not_count_as_fetched() {
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().join("fetch");
        std::fs::create_dir_all(dir.join("sql")).unwrap();
        std::fs::write(dir.join("small"), "seven..").unwrap();
        let table = File::create(dir.join("sql/table")).unwrap();
        plait_system::file::reserve(&table, 0, 16 << 20).or_else(|_| table.set_len(16 << 20)).unwrap();
        for at in [4 << 20, 14 << 20] {
            table.write_all_at(&vec![1; 2 << 20], at).unwrap();
        }
        let counted = written_bytes(&dir);
        assert_eq!(counted, (4 << 20) + 7);
    }
}
