//! Makes a cluster from a backup: under a new name, in place of the present cluster, or for a moment to verify the backup.
//!
//! The new cluster is built in a scratch directory, and gets its name by one rename. It has a new id, so no node of the old
//! one can ever join it.

use crate::create::from_a_node;
use crate::fetch::fetch;
use crate::program::watched;
use crate::rename::rename;
use crate::replace::Replace;
use crate::repository::{Backup, Repository};
use crate::{code, program, services};
use plait_control::backups::Record;
use plait_control::cluster::effects::TLS_FILES;
use plait_control::cluster::{self, Cluster, Origin, Setting};
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res};
use plait_control::home::{self, Place};
use plait_control::meter::LOADING_FILE;
use plait_control::operation::{self, Run, Title};
use plait_control::ops::ready;
use plait_control::ops::up::{self, FREE_BYTES_MIN, Up};
use plait_control::ports::{self, ANY_BASE, BLOCK, Block, DEFAULT_BASE};
use plait_control::real::{self, Service, choice};
use plait_control::slot::Slot;
use plait_control::{events, text};
use rustix::fs::RenameFlags;
use serde_json::Value;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const DATABASE: &str = "sql.database";
const DROP_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Default, Clone)]
pub struct Options {
    /// The name of the cluster to make. `None`: that of the backups' own cluster.
    pub into: Option<String>,
    pub port_base: Option<u16>,
    /// The real services of the cluster. `None`: those of a replaced cluster, none with `into`, or else the backup's.
    pub real: Option<Vec<Service>>,
    /// Confirms that an existing cluster of that name is replaced.
    pub replace: bool,
    /// Leaves out the backup's site. If the operation around the restore ends early, a replaced cluster comes back.
    pub is_for_deploy: bool,
}

pub struct Restored {
    pub backup: Backup,
    pub place: Place,
    pub up: Up,
    pub took: Duration,
    /// The data directory that has the replaced cluster.
    pub aside: Option<PathBuf>,
    pub has_site: bool,
    /// One sentence for each definition that has not come back whole.
    pub left_out: Vec<String>,
}

pub struct Verified {
    pub backup: Backup,
    pub counts: Value,
    /// The parts that the restored cluster has otherwise than the backup.
    pub differences: Vec<String>,
    /// See [`Restored::left_out`].
    pub left_out: Vec<String>,
    /// The details that the backup was known to lack when it was made, and that break nothing.
    pub caveats: Vec<String>,
    /// The time until the restored cluster served.
    pub took: Duration,
}

/// Refuses a restore that needs `bytes` on the disk, if no cluster could start there afterwards.
fn check_space(repository: &Repository, bytes: u64) -> Res<()> {
    let dir = &repository.ctx.place.home;
    let (_, free_bytes) = home::file_system(dir).map_err(|e| Fail::file("look at", dir, &e))?;
    if free_bytes >= bytes + FREE_BYTES_MIN {
        return Ok(());
    }
    let why = format!(
        "{} are free, and it needs at least {}",
        text::bytes(free_bytes),
        text::bytes(bytes + FREE_BYTES_MIN)
    );
    Err(Fail::unfit(
        format!("{} has too little space for the restore", repository.ctx.place.home.display()),
        why,
    )
    .next("free some space, and try again"))
}

/// The first block from `first` on that is free, and belongs to no cluster.
pub fn free_base(place: &Place, first: u16) -> Res<u16> {
    let from = |base: u16| (base..=u16::MAX).step_by(BLOCK.into());
    ports::first_free(place, from(first).chain(from(DEFAULT_BASE))).map(Block::base).ok_or_else(|| {
        Fail::unfit("no block of ports is free", "each has a port that is taken")
            .next("choose one: --port-base N")
    })
}

/// A new cluster with the settings of the backup. Its ports are chosen when it starts, because loading may take long.
pub(crate) fn described(ctx: &Context, contents: &Path, real: &[Service]) -> Res<Cluster> {
    let path = contents.join("cluster.toml");
    let mut cluster =
        Cluster::like(&std::fs::read_to_string(&path).map_err(|e| Fail::file("read", &path, &e))?)?;
    services::choose(ctx, &mut cluster, real)?;

    // A user's own certificate is not in the backup, and the nodes don't start without it.
    let mut files = TLS_FILES.iter().filter_map(|key| cluster.rest.get(*key)?.as_str());
    if let Some(lost) = files.find(|file| !file.is_empty() && !Path::new(file).exists()) {
        ctx.note(&format!("{lost} does not exist, so the cluster gets a certificate of its own for SQL"));
        TLS_FILES.into_iter().for_each(|key| cluster.forget(key));
    }
    Ok(with_database(cluster, contents))
}

/// Gives a cluster the home database of the backup. The backup's `cluster.toml` lacks a name that a variable has given.
fn with_database(mut cluster: Cluster, contents: &Path) -> Cluster {
    let manifest = std::fs::read_to_string(contents.join("backup.json")).unwrap_or_default();
    let manifest = serde_json::from_str::<Value>(&manifest).unwrap_or_default();
    if let Some(name) =
        manifest["database"].as_str().filter(|name| *name != "shop" || cluster.rest.contains_key(DATABASE))
    {
        cluster.keep(&[Setting { key: DATABASE.into(), value: name.into(), origin: Origin::File }]);
    }
    cluster
}

/// Gives a new cluster the ports of its backup, or the next free ones. `place` is beside the user's clusters.
fn choose_ports(place: &Place, scratch: &Place) -> Res<()> {
    let mut cluster = Cluster::load(scratch)?;
    cluster.base = free_base(place, cluster.base)?;
    cluster.save(scratch)
}

/// The options of a start that no client must meet. Its ports are none of a cluster that is down just now.
pub(crate) fn unseen(mut once: Vec<String>) -> up::Options {
    once.extend(up::UNSEEN.map(str::to_owned));
    up::Options { port_base: Some(ANY_BASE), once, ..up::Options::default() }
}

pub(crate) fn left_out(result: &Value) -> Vec<String> {
    serde_json::from_value(result["left_out"].clone()).unwrap_or_default()
}

/// The real services of the cluster that a restore makes at `place`, in the place of `old` if there is one.
fn real_of(place: &Place, backup: &Backup, old: Option<&Cluster>, options: &Options) -> Res<Vec<Service>> {
    let real = match (&options.real, old.map(Cluster::real)) {
        (Some(wanted), Some(had)) if *wanted != had => {
            let what =
                format!("the cluster '{}' can't change to --real {}", place.name, choice::words(wanted));
            return Err(Fail::usage(what, "a replaced cluster keeps its services")
                .next("leave out --real, or restore --into a new name"));
        }
        (_, Some(had)) => had,
        (Some(wanted), None) => wanted.clone(),
        (None, None) if options.into.is_some() => Vec::new(),
        (None, None) => backup.services()?,
    };
    if real.is_empty() { Ok(real) } else { real::check_programs(place, &real).map(|()| real) }
}

/// Gives a new cluster its place. Returns the configuration with which `plait-node backup load` makes its nodes.
pub(crate) fn settle(cluster: &mut Cluster, place: &Place, flags: &[String]) -> Res<PathBuf> {
    cluster.save(place)?;
    let settings = cluster::settings(cluster, &cluster::keys()?, flags, &|_| None)?;
    let config = place.home.join("node.toml");
    home::write(&config, &cluster::node_toml(place, cluster, &settings, Slot::ALL[0])).map(|()| config)
}

/// Writes the files of a stopped cluster into the scratch directory. `ids` is a file of counters that no id may go below.
/// `own_files` is the directory with the user's files for real servers. Returns the counts, and the definitions that are left out.
async fn build(
    run: &Run<'_>,
    repository: &Repository,
    contents: &Path,
    mut cluster: Cluster,
    flags: &[String],
    ids: Option<&Path>,
    own_files: &Path,
) -> Res<(Value, Vec<String>)> {
    let scratch = repository.scratch();
    let config = settle(&mut cluster, &scratch, flags)?;
    let mut words: Vec<&OsStr> = vec![config.as_ref(), contents.as_ref()];
    words.extend(ids.into_iter().flat_map(|ids| ["--ids".as_ref(), ids.as_os_str()]));
    let real = format!("--real={}", choice::words(&cluster.real()));
    let load = [&["load".as_ref(), real.as_ref()], &words[..]].concat();
    let loaded = run
        .step("load", "making the nodes from it", async |step| {
            program::node(&repository.ctx, "the backup was not restored", &load, Some((step, 0))).await
        })
        .await?;
    services::copy_files(own_files, &scratch.dir(), &cluster.real())?;
    let refused = services::fill(run, repository, contents, flags, &words).await?;
    Ok((loaded["counts"].clone(), [left_out(&loaded), refused].concat()))
}

async fn start(run: &Run<'_>, ctx: &Context, options: &up::Options) -> Res<Up> {
    let loading = ctx.place.node(Slot::ALL[0]).join(LOADING_FILE);
    run.step("start", "starting the cluster", async |step| {
        watched(step, up::up(&ctx.silent(), options, None), || std::fs::read_to_string(&loading).ok()).await
    })
    .await
}

pub async fn restore(repository: &Repository, which: &str, options: &Options) -> Res<Restored> {
    let source = &repository.ctx.place;
    let place =
        options.into.as_ref().map_or(Ok(source.clone()), |name| Place::new(source.home.clone(), name))?;
    let (ctx, title) = (repository.ctx.at(place), Title::new("restore"));
    operation::run(&ctx, title, async { Ok(()) }, async |run, ()| {
        within(run, repository, which, options).await
    })
    .await
}

/// Restores a backup as a part of `target`, which is an operation on the cluster that is made.
pub async fn within(
    target: &Run<'_>,
    repository: &Repository,
    which: &str,
    options: &Options,
) -> Res<Restored> {
    let (source, place, began) = (&repository.ctx.place, &target.ctx.place, Instant::now());
    let check = async {
        plait_control::attached::refuse(place, "`plait backup restore`").map_err(|fail| {
            let beside = repository.ctx.command(&format!("backup restore {which} --into NAME"));
            Fail { next: vec![format!("restore it on this machine: {beside}")], ..fail }
        })?;
        let backup = repository.find(which).await?;
        let old = place.exists().then(|| Cluster::load(place)).transpose()?;
        if old.is_none() && place.dir().symlink_metadata().is_ok() {
            let what = format!("{} is in the way", place.dir().display());
            return Err(Fail::new(
                Code::Unsafe,
                what,
                "it is no cluster, and a restore replaces nothing else",
            )
            .next(format!(
                "choose another name: {}",
                repository.ctx.command(&format!("backup restore {which} --into NAME"))
            )));
        }
        if old.is_some() && !options.replace {
            let into = options.into.as_ref().map_or_else(String::new, |name| format!(" --into {name}"));
            let command = |more: &str| repository.ctx.command(&format!("backup restore {which}{more}"));
            let why = "a restore would stop it, and set aside everything that was written since the backup";
            return Err(Fail::new(Code::Unsafe, format!("the cluster '{}' exists", place.name), why)
                .next(format!("restore beside it: {}", command(" --into NAME")))
                .next(format!("replace it: {}", command(&format!("{into} --replace")))));
        }
        let (real, mut replace) = (real_of(place, &backup, old.as_ref(), options)?, None);
        if let Some(old) = &old {
            let new = old.successor()?;
            replace =
                Some((Replace::of(repository, target.ctx, old, &new, options.is_for_deploy).await?, new));
        }
        let (base, was_up) = (old.map(|old| old.base), replace.as_ref().is_some_and(|(it, _)| it.was_up()));
        if let Some(block) = options.port_base.or(base).filter(|wanted| !was_up || Some(*wanted) != base) {
            let block = Block::new(block)?;
            block.taken().map_or(Ok(()), |(name, port)| Err(block.refusal(&name, port)))?;
        }
        let record =
            Cluster::load(source).ok().map(|cluster| Record::load(source, &cluster.id)).transpose()?;
        check_space(repository, 0).map(|()| (backup, replace, record, real))
    };
    operation::run(
        &repository.ctx,
        Title::new("restore"),
        check,
        async |run, (backup, replace, record, real)| {
            let steps = async |work: PathBuf| {
                let contents = work.join("contents");
                fetch(run, repository, &backup, &contents).await?;
                make(target, repository, &contents, replace, &real, options).await
            };
            let (up, aside, has_site, left_out) =
                repository.with_scratch(run, repository.scratch().home, steps).await?;
            let (took, facts) = (began.elapsed(), vec![("id", backup.id.clone())]);
            events::write(place, "restored", "cluster", facts)
                .map_err(|e| Fail::file("write", &place.events(), &e))?;
            let mut record =
                record.unwrap_or_else(|| Record { newest_us: Some(backup.taken_us), ..Record::default() });
            if place == source {
                record.cluster.clone_from(&up.cluster.id);
            }
            Record { restore_ms: Some(took.as_millis() as u64), ..record }.save(source)?;
            Ok(Restored { backup, place: place.clone(), up, took, aside, has_site, left_out })
        },
    )
    .await
}

/// Makes the cluster of `run` from fetched contents, and starts it. Returns it, the directory of the replaced one,
/// whether it has a site, and the definitions that are left out.
async fn make(
    run: &Run<'_>,
    repository: &Repository,
    contents: &Path,
    replace: Option<(Replace, Cluster)>,
    real: &[Service],
    options: &Options,
) -> Res<(Up, Option<PathBuf>, bool, Vec<String>)> {
    let (ctx, place, scratch) = (run.ctx, &run.ctx.place, repository.scratch());
    let (replace, cluster) = match replace {
        Some((replace, new)) if new.rest.contains_key(DATABASE) => (Some(replace), new),
        Some((replace, new)) => (Some(replace), with_database(new, contents)),
        None => (None, described(ctx, contents, real)?),
    };
    let data_bytes = home::disk_bytes(contents).saturating_sub(home::disk_bytes(&contents.join("code")));
    check_space(repository, data_bytes * cluster.slots().len() as u64)?;
    let ids = replace.as_ref().map(|_| contents.with_file_name("ids.json"));
    let set = match replace.as_ref().zip(ids.as_ref()) {
        Some((replace, ids)) => {
            run.on_failure(replace)?;
            let text = "stopping the cluster, and noting the ids that it has given out";
            run.step("ids", text, async |_| replace.stop_and_count(repository, ctx, ids).await).await?;
            replace.flags.clone()
        }
        None => inherited_scale(repository, &cluster),
    };
    let own_files = if replace.is_some() { place.dir() } else { contents.to_owned() };
    let (_, left_out) = build(run, repository, contents, cluster, &set, ids.as_deref(), &own_files).await?;
    let has_site = !options.is_for_deploy && code::restore(contents, &scratch, place)?;
    check_space(repository, 0)?;
    let aside = run.step("place", format!("naming it '{}'", place.name), async |_| match &replace {
        Some(replace) => replace.exchange(&scratch, place).map(Some),
        None => {
            choose_ports(place, &scratch)?;
            rename(&scratch.dir(), &place.dir(), RenameFlags::NOREPLACE).map(|()| None)
        }
    });
    let (aside, options) =
        (aside.await, up::Options { port_base: options.port_base, once: set, ..up::Options::default() });
    let started = async { Ok((aside?, start(run, ctx, &options).await?)) };
    let (aside, up) = started.await.map_err(|fail: Fail| match replace.is_none() && place.exists() {
        true => fail
            .leaving(&format!("The cluster '{}' is complete.", place.name))
            .next(format!("start it: {}", ctx.command("up"))),
        false => fail,
    })?;
    Ok((up, aside, has_site, left_out))
}

/// The flag for a backup without a timing scale: its cluster may have one now.
fn inherited_scale(repository: &Repository, cluster: &Cluster) -> Vec<String> {
    let scale = cluster::timing_scale(&repository.ctx.place, Slot::ALL[0]);
    Vec::from_iter(
        (scale > 1 && !cluster.rest.contains_key("timing_scale")).then(|| format!("timing_scale={scale}")),
    )
}

/// Restores a backup into a scratch cluster, takes a second backup from that, and compares the two.
pub async fn verify(repository: &Repository, which: &str) -> Res<Verified> {
    let check =
        async { repository.find(which).await.and_then(|backup| check_space(repository, 0).map(|()| backup)) };
    operation::run(&repository.ctx, Title::new("verification of a backup"), check, async |run, backup| {
        repository
            .with_scratch(run, repository.scratch().home, async |work| {
                compare(run, repository, backup, &work.join("contents")).await
            })
            .await
    })
    .await
}

async fn compare(run: &Run<'_>, repository: &Repository, backup: Backup, contents: &Path) -> Res<Verified> {
    let (place, ctx, began) =
        (&repository.ctx.place, repository.ctx.at(repository.scratch()), Instant::now());
    fetch(run, repository, &backup, contents).await?;
    let cluster = described(&ctx, contents, &backup.services()?)?;
    let (counts, left_out) = build(run, repository, contents, cluster, &[], None, contents).await?;
    let up = start(run, &ctx, &unseen(vec!["files.mount=false".to_owned()])).await?;
    let (took, again) = (began.elapsed(), contents.with_file_name("again"));
    let found = run.step("compare", "comparing that cluster with the backup", async |step| {
        // The start has made this table. A cluster on three machines does not have it.
        let tables = std::fs::read_to_string(contents.join("sql/1-tables.sql"));
        if tables.is_ok_and(|script| !script.contains(&format!("`{}`", ready::TABLE))) {
            ready::drop_table(&up.cluster, &up.login, Instant::now() + DROP_MAX).await?;
        }
        from_a_node(&repository.ctx, &ctx, "dump", Some(&again), Some(step), &[]).await?;
        program::node(
            &repository.ctx,
            "they were not compared",
            &["compare".as_ref(), contents.as_ref(), again.as_ref()],
            None,
        )
        .await
    });
    let found = found.await?;
    // Each start of a cluster writes this table.
    let is_data = |part: &&str| !part.ends_with(&format!(".{}.sql", ready::TABLE));
    let differences = found.as_array().into_iter().flatten().filter_map(Value::as_str).filter(is_data);
    if let Ok(cluster) = Cluster::load(place) {
        Record { restore_ms: Some(took.as_millis() as u64), ..Record::load(place, &cluster.id)? }
            .save(place)?;
    }
    let manifest = std::fs::read(contents.join("backup.json")).ok();
    let manifest: Value = manifest.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
    let caveats = serde_json::from_value(manifest["caveats"].clone()).unwrap_or_default();
    Ok(Verified {
        backup,
        counts,
        caveats,
        differences: differences.map(str::to_owned).collect(),
        left_out,
        took,
    })
}
