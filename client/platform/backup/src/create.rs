//! Makes a backup, and sets the schedule.

use crate::repository::{Backup, Repository};
use crate::shrink::shrink;
use crate::{code, program, services};
use plait_control::backups::{Attempt, Record};
use plait_control::cluster::{self, Cluster, Origin, Setting};
use plait_control::context::{Context, Step};
use plait_control::fail::{Code, Fail, Finding, Res};
use plait_control::health::States;
use plait_control::home::Place;
use plait_control::operation::{self, Run, Title};
use plait_control::process::Process;
use plait_control::real::Service;
use plait_control::service::{Comparison, Provider, Services};
use plait_control::slot::Slot;
use plait_control::supervise::talk;
use plait_control::{account, events, home, ops, text};
use serde::Serialize;
use serde_json::Value;
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::time::{Duration, Instant};

const ASK_MAX: Duration = Duration::from_secs(2);
/// How long the nodes are asked in turns. An election, or the death of the one that is asked, takes less.
const NODES_MAX: Duration = Duration::from_secs(30);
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
    /// One sentence for each object of a real service that the backup lacks.
    pub left_out: Vec<String>,
    /// One sentence for each table of MariaDB whose rows are less certain than the others, and for copies that differ.
    pub caveats: Vec<String>,
}

/// The words that let `plait-node backup` read a node's services: all if `is_whole`, otherwise only SQL.
async fn source_words(place: &Place, states: &States, slot: Slot, is_whole: bool) -> Res<Vec<OsString>> {
    let mut words = Vec::new();
    for provider in states.services.all().into_iter().filter(|it| is_whole || it.service() == Service::Sql) {
        words.extend(provider.backup_words(place, states, slot).await?);
    }
    Ok(words)
}

/// Runs a verb of `plait-node backup` on a node that serves, a follower if possible. If that node fails, another is asked.
/// `dir` is empty at each attempt. The nodes in `odd` are asked last. `operating` has the cluster of the operation.
pub(crate) async fn from_a_node(
    operating: &Context,
    ctx: &Context,
    verb: &str,
    dir: Option<&Path>,
    step: Option<&Step<'_>>,
    odd: &[Slot],
) -> Res<(Slot, Value)> {
    talk::view(&ctx.place).await?;
    let (what, mut first_failure, mut failures) = ("the state of the cluster was not read", None, [0; 3]);
    let look = async || {
        let (view, units) =
            (talk::view(&ctx.place).await?, talk::units(&ctx.place).await.unwrap_or_default());
        let states = States::with(&ctx.place, view, units, account::all(&ctx.place, ASK_MAX)).await?;
        let (accounts, reports) = (&states.accounts, &states.reports);
        let unfit = |slot: Slot| {
            reports.iter().find(|report| report.service != Service::Cache && !report.nodes[slot.at()].serves)
        };
        let serving = accounts.iter().filter(|it| it.serves() && unfit(it.slot).is_none());
        // Plait's leader does not serve the real SQL, so it need not be spared there.
        let is_busy = |it: &account::Account| it.leads() && states.services.sql.is_strict();
        let best = serving.min_by_key(|it| (failures[it.slot.at()], odd.contains(&it.slot), is_busy(it)));
        let fail = if let Some(slot) = best.map(|it| it.slot) {
            dir.map_or(Ok(()), |dir| home::remove_tree(dir).and_then(|()| home::make_dir(dir)))?;
            let config = ctx.place.node_config(slot);
            let words: Vec<&OsStr> =
                [verb.as_ref(), config.as_os_str()].into_iter().chain(dir.map(Path::as_os_str)).collect();
            failures[slot.at()] += 1;
            let result = match source_words(&ctx.place, &states, slot, dir.is_some()).await {
                Ok(more) => {
                    program::node(
                        operating,
                        what,
                        &[words, more.iter().map(OsString::as_os_str).collect()].concat(),
                        step.zip(account::statuses(accounts).map(|it| it.state_bytes).max()),
                    )
                    .await
                }
                Err(fail) => Err(Fail { code: Code::TimedOut, ..fail }),
            };
            match result {
                Ok(result) => return Ok(Ok((slot, result))),
                Err(fail) if fail.code == Code::TimedOut => {
                    Fail { code: Code::WrongState, why: format!("{slot}: {}", fail.why), ..fail }
                }
                Err(fail) => return Err(fail),
            }
        } else if let Some(report) = accounts.iter().find(|it| it.serves()).and_then(|it| unfit(it.slot)) {
            Fail::state(what, report.sentence())
        } else {
            Fail::state(what, format!("no node serves; n1: {}", accounts[0].why_not()))
        };
        // An attempt may take long, so the patience counts from the first failure.
        if first_failure.get_or_insert_with(Instant::now).elapsed() > ctx.patience(NODES_MAX) {
            return Err(fail.next(ctx.command("status")));
        }
        Ok(Err(fail))
    };
    ctx.until(Duration::MAX, look).await?
}

pub async fn create(repository: &Repository) -> Res<Created> {
    let (ctx, place) = (&repository.ctx, &repository.ctx.place);
    let check = async { Record::load(place, &Cluster::load(place)?.id) };
    operation::run(ctx, Title::new("backup"), check, async |run, record| {
        attempt(run, repository, record).await
    })
    .await
}

/// Makes a backup, and notes its outcome for the status and the schedule.
async fn attempt(run: &Run<'_>, repository: &Repository, mut record: Record) -> Res<Created> {
    let place = &repository.ctx.place;
    let attempt = Attempt { began_us: events::now_us(), process: Process::myself(), failure: None };
    record.attempt = Some(attempt.clone());
    record.save(place)?;
    let created = repository
        .with_scratch(run, repository.staging(), async |work| {
            make(run, repository, &work.join("contents")).await
        })
        .await;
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
    created.and_then(|created| saved.map(|()| created))
}

/// Copies the cluster's settings. The timing scale is among them even if only a flag or a variable has set it.
pub(crate) fn save_settings(place: &Place, contents: &Path) -> Res<()> {
    let (mut cluster, scale) = (Cluster::load(place)?, cluster::timing_scale(place, Slot::ALL[0]));
    if scale > 1 {
        cluster.keep(&[Setting {
            key: "timing_scale".into(),
            value: i64::from(scale).into(),
            origin: Origin::Flag,
        }]);
    }
    services::copy_files(&place.dir(), contents, &cluster.real())?;
    // The restore chooses the services, and older releases do not know this key.
    cluster.forget(cluster::REAL);
    cluster.save(&Place { home: contents.to_owned(), name: String::new() })
}

/// Adds the engines and options that tables were declared with. Plait's store does not keep them, and each node knows only
/// the statements of its own clients.
async fn save_storage(ctx: &Context, contents: &Path) -> Res<()> {
    if !Services::at(&ctx.place)?.sql.is_strict() {
        return Ok(());
    }

    let path = contents.join("backup.json");
    let text = std::fs::read_to_string(&path).map_err(|error| Fail::file("read", &path, &error))?;
    let mut manifest: Value =
        serde_json::from_str(&text).map_err(|error| Fail::bug("a backup's manifest is not JSON", error))?;
    manifest["storage"] = serde_json::json!(ops::risks::declared_storage(ctx).await?);
    home::write(&path, &format!("{manifest:#}\n"))
}

/// Compares the copies of GlusterFS, which a backup reads at one node. Returns a lasting difference, with the node that
/// the backup should avoid. The nodes of Galera are all read, so they need no such step.
async fn difference(run: &Run<'_>, ctx: &Context) -> Res<Option<(Finding, Option<Slot>)>> {
    let services = Services::at(&ctx.place)?;
    let is_compared =
        |it: &&dyn Provider| it.service() == Service::Files && services.real().contains(&it.service());
    let Some(files) = services.all().into_iter().find(is_compared) else { return Ok(None) };

    run.step("compare", "comparing the copies".to_owned(), async |_| {
        let states = States::of(&ctx.place).await?;
        Ok(match ctx.unless_cancelled(files.compare(ctx, &states)).await? {
            Comparison::Differ(finding, odd) => Some((finding, odd)),
            Comparison::Equal(_) | Comparison::Open(_) => None,
        })
    })
    .await
}

async fn make(run: &Run<'_>, repository: &Repository, contents: &Path) -> Res<Created> {
    let ctx = &repository.ctx;
    talk::view(&ctx.place).await?;
    let has_new_key = ctx.unless_cancelled(repository.prepare()).await?;
    let difference = difference(run, ctx).await?;
    let odd: Vec<Slot> = difference.iter().filter_map(|(_, odd)| *odd).collect();

    let when =
        if Services::at(&ctx.place)?.share_one_log() { " at one instant" } else { ", one after the other" };
    let dumped =
        run.step("pin", format!("reading the database, the cache and the files{when}"), async |step| {
            let (slot, dumped) =
                from_a_node(&repository.ctx, ctx, "dump", Some(contents), Some(step), &odd).await?;
            save_storage(ctx, contents).await?;
            save_settings(&ctx.place, contents)?;
            code::save(ctx, contents).await?;
            let position = text::count(dumped["position"].as_u64().unwrap_or_default());
            step.gives(&format!("entry {position} of the log, from {slot}"));
            Ok((slot, dumped))
        });
    let ((source, dumped), text) = (dumped.await?, format!("storing it in {}", repository.whereabouts().0));
    let mut created =
        run.step("store", text, async |step| store(repository, contents, &dumped, step).await).await?;
    let caveat =
        |(finding, _): (Finding, _)| format!("{} The backup has the copy of {source}.", finding.found);
    created.caveats.extend(difference.map(caveat));

    // If that fails, the copy is only removed less gently. The site's code is left out, because it has links to running code.
    for part in ["sql", "cache.rdb", "files"] {
        let _ = shrink(&contents.join(part));
    }
    Ok(Created { has_new_key, ..created })
}

async fn store(repository: &Repository, contents: &Path, dumped: &Value, step: &Step<'_>) -> Res<Created> {
    let [position, taken_us] = ["position", "taken_us"].map(|name| dumped[name].as_u64().unwrap_or_default());
    let ([plait, name], mut summary) = (repository.tags(), Value::Null);
    let real: Vec<String> = Services::at(&repository.ctx.place)?
        .real()
        .iter()
        .copied()
        .map(|it| cluster::service_word(it).to_owned())
        .collect();
    let tags = [plait, name, format!("taken={taken_us}"), format!("position={position}")].into_iter();
    let tags: Vec<String> =
        tags.chain(real.iter().map(|it| format!("real={it}"))).map(|tag| format!("--tag={tag}")).collect();
    let meter = plait_control::meter::Meter::from(0);
    let mut each = |line: String| match serde_json::from_str::<Value>(&line) {
        Ok(message) if message["message_type"] == "summary" => summary = message,
        Ok(message) => message["percent_done"]
            .as_f64()
            .into_iter()
            .for_each(|done| step.now(&meter.words((done * 1000.0) as u64, 1000))),
        Err(_) => {}
    };
    // Without --force, restic would take a file with the old size and time for unchanged.
    let words = [
        &["backup", "--json", "--force", "--host", "plait", "."][..],
        &Vec::from_iter(tags.iter().map(String::as_str)),
    ]
    .concat();
    let stored = repository.restic("the backup was not stored", &words, contents, &mut each).await;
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
    Ok(Created {
        backup: Backup { id, taken_us, position, is_one_instant: real.is_empty(), real },
        left_out: crate::restore::left_out(dumped),
        caveats: serde_json::from_value(dumped["caveats"].clone()).unwrap_or_default(),
        counts: dumped["counts"].clone(),
        bytes,
        // restic also counts its own lists of files.
        added_bytes: added_bytes.min(bytes),
        has_new_key: false,
    })
}

/// Lets the supervisor make a backup in each period, and then prune. `None` ends that. Returns true if a key was made.
pub async fn schedule(repository: &Repository, every: Option<Duration>) -> Res<bool> {
    let place = &repository.ctx.place;
    if every.is_some_and(|every| every < EVERY_MIN) {
        let why = format!("it must be at least {} s", EVERY_MIN.as_secs());
        return Err(Fail::usage("the period is too short", why).next("for example: --every 1h"));
    }
    let check = async { Record::load(place, &Cluster::load(place)?.id) };
    operation::run(&repository.ctx, Title::new("scheduling of backups"), check, async |run, record| {
        let has_new_key = every.is_some() && run.ctx.unless_cancelled(repository.prepare()).await?;
        Record { every_s: every.map(|every| every.as_secs()), ..record }.save(place).map(|()| has_new_key)
    })
    .await
}
