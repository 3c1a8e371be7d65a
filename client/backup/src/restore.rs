//! Makes a cluster from a backup: under a new name, in place of the present cluster, or for a moment to verify the backup.
//!
//! The new cluster is built in a scratch directory, and gets its name by one rename. It has a new id, so no node of the old
//! one can ever join it.

use crate::code;
use crate::create::from_a_node;
use crate::repository::{Backup, Repository};
use plait_control::backups::Record;
use plait_control::cluster::{self, Cluster};
use plait_control::context::Context;
use plait_control::events;
use plait_control::fail::{Code, Fail, Res};
use plait_control::home::{self, Place};
use plait_control::ops::up::{self, Up};
use plait_control::ops::{down, ready};
use plait_control::ports::{self, BLOCK, Block, DEFAULT_BASE};
use plait_control::slot::Slot;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use serde_json::{Value, json};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

#[derive(Debug, Default, Clone)]
pub struct Options {
    /// The name of the cluster to make. `None`: that of the backups' own cluster.
    pub into: Option<String>,
    pub port_base: Option<u16>,
    /// Confirms that an existing cluster of that name is replaced.
    pub replace: bool,
}

pub struct Restored {
    pub backup: Backup,
    pub place: Place,
    pub up: Up,
    pub took: Duration,
    /// The data directory that has the replaced cluster.
    pub aside: Option<PathBuf>,
    pub has_site: bool,
}

pub struct Verified {
    pub backup: Backup,
    pub counts: Value,
    /// The parts that the restored cluster has otherwise than the backup.
    pub differences: Vec<String>,
    /// The time until the restored cluster served.
    pub took: Duration,
}

/// Fetches the contents of a backup, and returns their directory.
async fn fetch(repository: &Repository, backup: &Backup) -> Res<PathBuf> {
    let contents = repository.clear().await?.join("contents");
    home::make_dir(&contents)?;
    let step = repository.ctx.step("fetch", format!("fetching the backup {}", backup.id));
    let what = format!("the backup {} can't be read", backup.id);
    repository
        .restic(&what, &["restore", "--no-lock", "--target", ".", &backup.id], &contents, &mut drop)
        .await?;
    step.done("");
    Ok(contents)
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
fn described(contents: &Path) -> Res<Cluster> {
    let path = contents.join("cluster.toml");
    Cluster::like(&std::fs::read_to_string(&path).map_err(|e| Fail::file("read", &path, &e))?)
}

/// Gives a new cluster the ports of its backup, or the next free ones. `place` is beside the user's clusters.
fn choose_ports(place: &Place, scratch: &Place) -> Res<()> {
    let mut cluster = Cluster::load(scratch)?;
    cluster.base = free_base(place, cluster.base)?;
    cluster.save(scratch)
}

/// Writes the files of a stopped cluster into the scratch directory. `ids` is a file of counters that no id may go below.
async fn build(
    repository: &Repository,
    contents: &Path,
    mut cluster: Cluster,
    ids: Option<&Path>,
) -> Res<Value> {
    let (ctx, scratch) = (&repository.ctx, repository.scratch());
    let step = ctx.step("load", "making the nodes from it");
    cluster.save(&scratch)?;
    let settings = cluster::settings(&cluster, &cluster::keys()?, &[], &|_| None)?;
    let config = scratch.home.join("node.toml");
    home::write(&config, &cluster::node_toml(&scratch, &cluster, &settings, Slot::ALL[0]))?;
    let mut words: Vec<&OsStr> = vec!["load".as_ref(), config.as_ref(), contents.as_ref()];
    words.extend(ids.into_iter().flat_map(|ids| ["--ids".as_ref(), ids.as_os_str()]));
    let loaded = repository.node("the backup was not restored", &words).await?;
    step.done("");
    for statement in loaded["left_out"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        ctx.note(&format!("this is left out, as it names something that did not exist: {statement}"));
    }
    Ok(loaded["counts"].clone())
}

async fn start(ctx: &Context, options: &up::Options) -> Res<Up> {
    let step = ctx.step("start", "starting the cluster");
    let up = up::up(&ctx.silent(), options, None).await?;
    step.done("");
    Ok(up)
}

/// Stops a cluster, and writes all its id counters into `file`. They are read while it serves on ports that no client knows.
async fn stop_and_count(
    repository: &Repository,
    ctx: &Context,
    cluster: &mut Cluster,
    file: &Path,
) -> Res<()> {
    let (step, quiet) =
        (ctx.step("ids", "stopping the cluster, and noting the ids that it has given out"), ctx.silent());
    down::down(&quiet, false).await?;
    let hidden =
        up::Options { port_base: Some(free_base(&ctx.place, cluster.base)?), ..up::Options::default() };
    let read = match up::up(&quiet, &hidden, None).await {
        Ok(_) => from_a_node(repository, &quiet, "ids", None).await.map(|(_, ids)| ids),
        Err(fail) => Err(fail),
    };
    down::down(&quiet, false).await.and(cluster.save(&ctx.place))?;
    let read = read.map_err(|fail| {
        Fail::state(
            "the cluster can't say which ids it has given out",
            format!("{}: {}", fail.what, fail.why),
        )
        .next(format!("restore beside it: {}", ctx.command("backup restore latest --into NAME")))
    })?;
    let mut all = read.as_array().cloned().unwrap_or_default();
    for event in events::read(&ctx.place, 0).iter().filter(|event| event.name == "ids_retired") {
        let [number, next] =
            ["number", "next"].map(|name| event.fact(name).parse::<u64>().unwrap_or_default());
        all.push(json!({ "table": event.fact("table"), "number": number, "next": next }));
    }
    // A table's number means something only in the cluster that has made the backup.
    let manifest = std::fs::read_to_string(file.with_file_name("contents/backup.json")).unwrap_or_default();
    if serde_json::from_str::<Value>(&manifest)
        .is_ok_and(|manifest| manifest["cluster"] != cluster.id.as_str())
    {
        all.iter_mut().for_each(|ids| ids["number"] = 0.into());
    }
    step.done("");
    home::write(file, &Value::from(all).to_string())
}

fn rename(from: &Path, to: &Path, how: RenameFlags) -> Res<()> {
    let sync = |path: &Path| std::fs::File::open(path.parent().unwrap_or(path))?.sync_all();
    let renamed = renameat_with(CWD, from, CWD, to, how).map_err(std::io::Error::from);
    renamed
        .and_then(|()| sync(to))
        .and_then(|()| sync(from))
        .map_err(|e| Fail::file("move a cluster to", to, &e))
}

/// Exchanges the cluster in the scratch directory with the present one. Returns the directory that then has the old one.
fn replace(repository: &Repository, place: &Place) -> Res<PathBuf> {
    let aside =
        Place { home: repository.dir.join(format!("replaced-{}", events::now_us() / 1000)), ..place.clone() };
    let _only = down::only_me(place)?;
    home::make_dir(&aside.home)?;
    // The old cluster must never be in the scratch directory, which the next command removes.
    rename(&repository.scratch().dir(), &aside.dir(), RenameFlags::NOREPLACE)?;
    rename(&aside.dir(), &place.dir(), RenameFlags::EXCHANGE)?;
    for kept in
        [Place::lab, Place::console_token, Place::keys].into_iter().filter(|kept| kept(&aside).exists())
    {
        rename(&kept(&aside), &kept(place), RenameFlags::NOREPLACE)?;
    }
    Ok(aside.home)
}

pub async fn restore(repository: &Repository, which: &str, options: &Options) -> Res<Restored> {
    let restored = restore_from(repository, which, options).await;
    let cleared = repository.clear().await;
    restored.and_then(|restored| cleared.map(|_| restored))
}

async fn restore_from(repository: &Repository, which: &str, options: &Options) -> Res<Restored> {
    let (source, began) = (&repository.ctx.place, Instant::now());
    let place =
        options.into.as_ref().map_or(Ok(source.clone()), |name| Place::new(source.home.clone(), name))?;
    let (ctx, backup) = (&repository.ctx.at(place.clone()), repository.find(which).await?);
    let mut old = place.exists().then(|| Cluster::load(&place)).transpose()?;
    if old.is_some() && !options.replace {
        let into = options.into.as_ref().map_or_else(String::new, |name| format!(" --into {name}"));
        let command = |more: &str| repository.ctx.command(&format!("backup restore {which}{more}"));
        let why = "a restore would stop it, and set aside everything that was written since the backup";
        return Err(Fail::new(Code::Unsafe, format!("the cluster '{}' exists", place.name), why)
            .next(format!("restore beside it: {}", command(" --into NAME")))
            .next(format!("replace it: {}", command(&format!("{into} --replace")))));
    }
    if let Some(block) =
        options.port_base.filter(|base| old.as_ref().is_none_or(|old| old.base != *base)).map(Block::new)
    {
        let block = block?;
        block.taken().map_or(Ok(()), |(name, port)| Err(block.refusal(&name, port)))?;
    }
    let record = Cluster::load(source).ok().map(|cluster| Record::of(source, &cluster.id));
    let contents = fetch(repository, &backup).await?;
    let (cluster, ids) = match &mut old {
        None => (described(&contents)?, None),
        Some(old) => (old.successor()?, Some(contents.with_file_name("ids.json"))),
    };
    let ran = plait_control::supervise::talk::view(&place).await.is_ok();
    let built = async {
        if let Some((old, ids)) = old.as_mut().zip(ids.as_ref()) {
            stop_and_count(repository, ctx, old, ids).await?;
        }
        build(repository, &contents, cluster, ids.as_deref()).await?;
        code::restore(&contents, &repository.scratch(), &place)
    };
    let has_site = match built.await {
        Err(fail) if ran && up::up(&ctx.silent(), &up::Options::default(), None).await.is_ok() => {
            return Err(fail.next(format!(
                "the cluster runs again as it was; its site needs {}",
                ctx.command("site up")
            )));
        }
        built => built?,
    };
    let aside = old.is_some().then(|| replace(repository, &place)).transpose()?;
    if aside.is_none() {
        choose_ports(&place, &repository.scratch())?;
        rename(&repository.scratch().dir(), &place.dir(), RenameFlags::NOREPLACE)?;
    }
    let up = start(ctx, &up::Options { port_base: options.port_base, ..up::Options::default() }).await?;
    let (took, facts) = (began.elapsed(), vec![("id", backup.id.clone())]);
    events::write(&place, "restored", "cluster", facts)
        .map_err(|e| Fail::file("write", &place.events(), &e))?;
    let mut record =
        record.unwrap_or_else(|| Record { newest_us: Some(backup.taken_us), ..Record::default() });
    if place == *source {
        record.cluster.clone_from(&up.cluster.id);
    }
    Record { restore_ms: Some(took.as_millis() as u64), ..record }.save(source)?;
    Ok(Restored { backup, place, up, took, aside, has_site })
}

/// Restores a backup into a scratch cluster, takes a second backup from that, and compares the two.
pub async fn verify(repository: &Repository, which: &str) -> Res<Verified> {
    let verified = compare(repository, which).await;
    let cleared = repository.clear().await;
    verified.and_then(|verified| cleared.map(|_| verified))
}

async fn compare(repository: &Repository, which: &str) -> Res<Verified> {
    let (place, ctx, began) =
        (&repository.ctx.place, repository.ctx.at(repository.scratch()), Instant::now());
    let backup = repository.find(which).await?;
    let contents = fetch(repository, &backup).await?;
    let counts = build(repository, &contents, described(&contents)?, None).await?;
    choose_ports(place, &ctx.place)?;
    let manifest = std::fs::read_to_string(contents.join("backup.json")).unwrap_or_default();
    let database =
        serde_json::from_str::<Value>(&manifest).unwrap_or_default()["database"].as_str().map(str::to_owned);
    let set = database
        .map(|name| format!("sql.database={name}"))
        .into_iter()
        .chain(["files.mount=false".to_owned()]);
    start(&ctx, &up::Options { set: set.collect(), ..up::Options::default() }).await?;
    let (took, again) = (began.elapsed(), contents.with_file_name("again"));
    let step = ctx.step("compare", "comparing that cluster with the backup");
    from_a_node(repository, &ctx, "dump", Some(&again)).await?;
    let found = repository
        .node("they were not compared", &["compare".as_ref(), contents.as_ref(), again.as_ref()])
        .await?;
    // Each start of a cluster writes this table.
    let is_data = |part: &&str| !part.ends_with(&format!(".{}.sql", ready::TABLE));
    let differences = found.as_array().into_iter().flatten().filter_map(Value::as_str).filter(is_data);
    step.done("");
    if let Ok(cluster) = Cluster::load(place) {
        Record { restore_ms: Some(took.as_millis() as u64), ..Record::of(place, &cluster.id) }.save(place)?;
    }
    Ok(Verified { backup, counts, differences: differences.map(str::to_owned).collect(), took })
}
