//! Makes a backup, and sets the schedule.

use crate::code;
use crate::repository::{Backup, Repository};
use plait_control::backups::{Attempt, Record};
use plait_control::cluster::Cluster;
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res};
use plait_control::process::Process;
use plait_control::slot::Slot;
use plait_control::supervise::talk;
use plait_control::{account, events, home, text};
use serde::Serialize;
use serde_json::Value;
use std::ffi::OsStr;
use std::path::Path;
use std::time::{Duration, Instant};

const ASK_MAX: Duration = Duration::from_secs(2);
/// How long the nodes are asked in turns. An election, or the death of the one that is asked, takes less.
const NODES_MAX: Duration = Duration::from_secs(30);
const AGAIN_AFTER: Duration = Duration::from_millis(100);
const EVERY_MIN: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Serialize)]
pub struct Created {
    #[serde(flatten)]
    pub backup: Backup,
    /// The numbers of tables, rows, keys and files.
    pub counts: Value,
    /// The size of the contents, and of the part that the repository did not have yet. Both are before compression.
    pub bytes: u64,
    pub added_bytes: u64,
    /// True if the repository's key was made for this backup.
    pub has_new_key: bool,
}

/// Runs a verb of `plait-node backup` on a node that serves, a follower if possible. If that fails, another node is asked.
/// `dir` is empty at each attempt.
pub(crate) async fn from_a_node(
    repository: &Repository,
    ctx: &Context,
    verb: &str,
    dir: Option<&Path>,
) -> Res<(Slot, Value)> {
    talk::view(&ctx.place).await?;
    let (what, mut first_failure, mut failures) = ("the state of the cluster was not read", None, [0; 3]);
    loop {
        let accounts = account::all(&ctx.place, ASK_MAX).await;
        let best =
            accounts.iter().filter(|it| it.serves()).min_by_key(|it| (failures[it.slot.at()], it.leads()));
        let fail = if let Some(slot) = best.map(|it| it.slot) {
            dir.map_or(Ok(()), |dir| home::remove_tree(dir).and_then(|()| home::make_dir(dir)))?;
            let config = ctx.place.node_config(slot);
            let words: Vec<&OsStr> =
                [verb.as_ref(), config.as_os_str()].into_iter().chain(dir.map(Path::as_os_str)).collect();
            failures[slot.at()] += 1;
            match repository.node(what, &words).await {
                Ok(result) => return Ok((slot, result)),
                Err(fail) if fail.why.contains("the node") || fail.why.contains("transport") => {
                    Fail { code: Code::WrongState, why: format!("{slot}: {}", fail.why), ..fail }
                }
                Err(fail) => return Err(fail),
            }
        } else {
            Fail::state(what, format!("no node serves; n1: {}", accounts[0].why_not()))
        };
        if first_failure.get_or_insert_with(Instant::now).elapsed() > ctx.patience(NODES_MAX) {
            return Err(fail.next(ctx.command("status")));
        }
        tokio::time::sleep(AGAIN_AFTER).await;
    }
}

pub async fn create(repository: &Repository) -> Res<Created> {
    let place = &repository.ctx.place;
    let mut record = Record::of(place, &Cluster::load(place)?.id);
    let attempt = Attempt { began_us: events::now_us(), process: Process::myself(), failure: None };
    record.attempt = Some(attempt.clone());
    record.save(place)?;
    let created = store(repository).await;
    let cleared = repository.clear().await;
    match &created {
        Ok(created) => {
            (record.newest_us, record.attempt) = (Some(created.backup.taken_us), None);
            // The backup is stored, even if its event can't be.
            let _ = events::write(place, "backup_stored", "cluster", vec![("id", created.backup.id.clone())]);
        }
        Err(fail) => {
            let failure = Some(format!("{}: {}", fail.what, fail.why.lines().next().unwrap_or_default()));
            record.attempt = Some(Attempt { failure, ..attempt });
        }
    }
    let saved = record.save(place);
    created.and_then(|created| cleared.and(saved).map(|()| created))
}

async fn store(repository: &Repository) -> Res<Created> {
    let ctx = &repository.ctx;
    talk::view(&ctx.place).await?;
    let has_new_key = repository.prepare().await?;
    let contents = repository.clear().await?.join("contents");
    let step = ctx.step("pin", "reading the database, the cache and the files at one instant");
    let (slot, dumped) = from_a_node(repository, ctx, "dump", Some(&contents)).await?;
    let [position, taken_us] = ["position", "taken_us"].map(|name| dumped[name].as_u64().unwrap_or_default());
    let config = ctx.place.config();
    std::fs::copy(&config, contents.join("cluster.toml")).map_err(|e| Fail::file("back up", &config, &e))?;
    code::save(&ctx.place, &contents)?;
    step.done(&format!("entry {} of the log, from {slot}", text::count(position)));

    let step = ctx.step("store", format!("storing it in {}", repository.whereabouts().0));
    let (tags, mut summary) =
        (format!("{},taken={taken_us},position={position}", repository.tags()), Value::Null);
    let mut each = |line: String| match serde_json::from_str::<Value>(&line) {
        Ok(message) if message["message_type"] == "summary" => summary = message,
        Ok(message) => message["percent_done"]
            .as_f64()
            .into_iter()
            .for_each(|done| step.now(&format!("{:.0} %", done * 100.0))),
        Err(_) => {}
    };
    // Without --force, restic would take a file with the old size and time for unchanged.
    let words = ["backup", "--json", "--force", "--host", "plait", "--tag", &tags, "."];
    let stored = repository.restic("the backup was not stored", &words, &contents, &mut each).await;
    let id = summary["snapshot_id"].as_str().map(|id| id.chars().take(8).collect::<String>());
    if let (Err(_), Some(id)) = (&stored, &id) {
        // restic keeps a snapshot even if it could not read some files.
        repository
            .restic("a backup that lacks files was not removed", &["forget", id], &repository.dir, &mut drop)
            .await?;
    }
    stored?;
    let id = id.ok_or_else(|| Fail::bug("restic did not name the backup", &summary))?;
    let [bytes, added_bytes] =
        ["total_bytes_processed", "data_added"].map(|name| summary[name].as_u64().unwrap_or_default());
    step.done("");
    Ok(Created {
        backup: Backup { id, taken_us, position },
        counts: dumped["counts"].clone(),
        bytes,
        added_bytes,
        has_new_key,
    })
}

/// Lets the supervisor make a backup in each period, and then prune. `None` ends that. Returns true if a key was made.
pub async fn schedule(repository: &Repository, every: Option<Duration>) -> Res<bool> {
    let place = &repository.ctx.place;
    let record = Record::of(place, &Cluster::load(place)?.id);
    if every.is_some_and(|every| every < EVERY_MIN) {
        let why = format!("it must be at least {} s", EVERY_MIN.as_secs());
        return Err(Fail::usage("the period is too short", why).next("for example: --every 1h"));
    }
    let has_new_key = every.is_some() && repository.prepare().await?;
    Record { every_s: every.map(|every| every.as_secs()), ..record }.save(place).map(|()| has_new_key)
}
