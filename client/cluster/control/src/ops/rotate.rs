//! A rotation restarts one node after the other with new settings, while the two others serve.
//!
//! Invariant: a node is taken out only if both others serve and have the contents of all files.
//! The progress is in the journal before each step, and each step looks at the present state. So the next command continues an
//! interrupted rotation.

use super::findings::{self, Finding};
use super::{config, down, node, real};
use crate::account::{self, Account};
use crate::cluster::{self, Cluster, Origin, Setting};
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::health::States;
use crate::home::{self, Lock, Place};
use crate::operation::{Note, Stored, journal};
use crate::release;
use crate::size::{self, Size};
use crate::slot::Slot;
use crate::supervise::talk::{self, NodeState};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The keys in which running nodes may differ, besides those that begin with `host.`.
const OWN_KEYS: [&str; 7] = [
    "cache.memory_bytes_max",
    "sql.innodb_snapshot_isolation",
    "sql.memory_bytes_max",
    "files.classic",
    "galera_compat",
    "log",
    "read",
];
/// Longest wait for the nodes that are to stay, at a timing scale of 1.
const CHECK_MAX: Duration = Duration::from_secs(5);
/// Longest wait for a node that has come back to fetch the contents that it has missed.
const CATCH_UP_MAX: Duration = Duration::from_secs(300);

#[derive(Debug, Default, Clone)]
pub struct Options {
    pub size: Option<Size>,
    /// Settings as `KEY=VALUE`. They override those of the size.
    pub set: Vec<String>,
    /// The nodes' new program, or its directory.
    pub program: Option<PathBuf>,
}

/// The state of a rotation.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub settings: BTreeMap<String, String>,
    /// PHP's workers on each node. `None`: their number stays.
    pub workers: Option<u32>,
    /// `None`: each node keeps its program.
    pub program: Option<PathBuf>,
    /// The nodes that serve with the new settings, in the order of their turns.
    pub done: Vec<Slot>,
    /// The node whose turn it is.
    pub out: Option<Slot>,
}

impl Stored for Progress {
    const NAME: &str = "rotation";
}

impl Note for Progress {}

impl Progress {
    /// The file in which release 5a30c59 has kept it.
    fn old_file(place: &Place) -> PathBuf {
        place.run().join("rotation.json")
    }

    fn of(place: &Place) -> Res<Option<Progress>> {
        let old = || journal::read(&Progress::old_file(place), "then rotate again with the same options");
        journal::note(place)?.map_or_else(old, |progress| Ok(Some(progress)))
    }

    fn store(place: &Place, progress: Option<&Progress>) -> Res<()> {
        journal::set_note(place, progress).and_then(|()| home::remove(&Progress::old_file(place)))
    }
}

/// Ends an unfinished rotation. This is right once all nodes start with the same settings.
pub(super) fn forget(place: &Place) -> Res<()> {
    // A damaged journal must not keep the cluster down. It stays, and `plait status` reports it.
    match journal::note::<Progress>(place) {
        Ok(_) => Progress::store(place, None),
        Err(_) => home::remove(&Progress::old_file(place)),
    }
}

/// True if a rotation has begun and has not finished.
pub fn is_unfinished(place: &Place) -> bool {
    Progress::of(place).is_ok_and(|progress| progress.is_some())
}

pub(super) fn finding(ctx: &Context) -> Option<Finding> {
    let done = match Progress::of(&ctx.place) {
        Ok(progress) => progress?.done.len(),
        Err(fail) => return Some(journal::finding_of("rotation", fail)),
    };
    Some(Finding {
        about: "rotation",
        serious: false,
        found: format!("A rolling restart is not finished: {done} of 3 nodes have had their turn."),
        next: Some(format!("unless it is running, continue it: {}", ctx.command("rotate"))),
    })
}

/// Reads settings, and refuses those in which running nodes must not differ.
fn read(ctx: &Context, cluster: &Cluster, program: &Path, flags: &[String]) -> Res<Vec<Setting>> {
    let mut settings = cluster::settings(cluster, &cluster::keys_of(program)?, flags, &|_| None)?;
    settings.retain(|setting| setting.origin == Origin::Flag);
    let is_shared = |it: &&Setting| !it.key.starts_with("host.") && !OWN_KEYS.contains(&it.key.as_str());
    match settings.iter().find(is_shared) {
        None => Ok(settings),
        Some(Setting { key, .. }) => Err(Fail::usage(
            format!("a rolling restart can't change `{key}`"),
            format!("running nodes may differ only in host.*, {}", OWN_KEYS.join(", ")),
        )
        .next(format!("restart all nodes at once: {}", ctx.command(&format!("up --set {key}=VALUE"))))),
    }
}

/// The reason why a node can't stand in for another one.
fn weakness(account: &Account) -> Option<String> {
    match (account.serves(), findings::to_fetch(account)) {
        (true, Some(0)) => None,
        (true, _) => Some(format!("{} lacks contents of files", account.slot)),
        (false, _) => Some(format!("{} does not serve: {}", account.slot, account.why_not())),
    }
}

/// While this exists, no other command rotates, starts or ends the cluster.
pub struct Rotation<'a> {
    ctx: &'a Context,
    cluster: Cluster,
    settings: Vec<Setting>,
    pub progress: Progress,
    _only: Lock,
}

impl<'a> Rotation<'a> {
    /// Checks the options, and adds them to those of an unfinished rotation. It changes nothing yet.
    pub async fn begin(ctx: &'a Context, options: &Options) -> Res<Rotation<'a>> {
        crate::cluster::need_three(
            &ctx.place,
            "in a rolling restart, two nodes serve while the third restarts",
        )?;
        Cluster::load(&ctx.place)?;
        talk::view(&ctx.place).await?;
        let _only = down::only_me(&ctx.place)?;
        real::check_files(ctx)?;
        let (cluster, before) = (Cluster::load(&ctx.place)?, Progress::of(&ctx.place)?.unwrap_or_default());
        let mut flags: Vec<String> =
            before.settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
        cluster::drop_retired(ctx, &mut flags);
        if let Some(size) = options.size {
            flags.extend(size.settings(size::memory_bytes()?, size::cores()));
        }
        flags.extend_from_slice(&options.set);
        let program = match options.program.as_ref().or(before.program.as_ref()) {
            Some(path) => {
                Some(release::check(path, &account::all(&ctx.place, talk::ANSWER_MAX).await).await?)
            }
            None => None,
        };
        let reader = program.clone().or_else(|| release::of(&ctx.place, Slot::ALL[0]));
        let reader = reader.map_or_else(|| cluster::sibling("plait-node"), Ok)?;
        let settings = read(ctx, &cluster, &reader, &flags)?;
        let keys = cluster::keys_of(&reader)?;
        let all = cluster::settings(&cluster, &keys, &flags, &|_| None)?;
        for Setting { key, .. } in cluster::read_flags(&keys, &options.set)? {
            cluster::effects::check(&key, &keys, &all, &cluster.real())?;
        }

        let mut progress = Progress {
            settings: settings.iter().map(|it| (it.key.clone(), cluster::plain(&it.value))).collect(),
            workers: options.size.map(Size::workers).or(before.workers),
            program,
            ..before.clone()
        };
        if progress != before {
            progress.done.clear();
        }
        let rotation = Rotation { ctx, cluster, settings, progress, _only };
        config::accepted_by(ctx, &reader, &rotation.configuration(Slot::ALL[0])?)?;
        Ok(rotation)
    }

    /// A node's present configuration with the new settings. So the flags of `plait up` still hold.
    fn configuration(&self, slot: Slot) -> Res<String> {
        let path = self.ctx.place.node_config(slot);
        let old = std::fs::read_to_string(&path).map_err(|e| Fail::file("read", &path, &e))?;
        let is_replaced = |line: &str| {
            line.split_once(" = ").is_some_and(|(key, _)| self.progress.settings.contains_key(key))
        };
        let kept = old.lines().filter(|line| !is_replaced(line)).map(|line| format!("{line}\n"));
        Ok(kept.chain(self.settings.iter().map(|it| format!("{} = {}\n", it.key, it.value))).collect())
    }

    fn save(&mut self) -> Res<()> {
        let place = &self.ctx.place;
        Progress::store(place, Some(&self.progress))?;
        self.cluster = Cluster::load(place)?;
        self.cluster.keep(&self.settings);
        self.cluster.save(place)
    }

    /// Waits until these nodes are healthy, and returns the accounts of all.
    async fn healthy(&self, slots: &[Slot], patience: Duration) -> Res<[Account; 3]> {
        let ctx = self.ctx;
        let stops = |why: String, mend: String| {
            Fail::state("no further node is taken out", why)
                .next(format!("{mend}; then run this command again"))
        };
        let look = async || {
            let view = talk::view(&ctx.place).await?;
            if let Some(slot) = slots.iter().find(|slot| view.node(**slot).state != NodeState::Running) {
                let why = format!("{slot} is {}", view.node(*slot).state.word());
                return Err(stops(why, format!("bring it back: {}", ctx.command("up"))));
            }
            let accounts = account::all(&ctx.place, talk::ANSWER_MAX).await;
            let states =
                States::with(&ctx.place, view, talk::units(&ctx.place).await?, async { accounts }).await?;
            if let Some(finding) = states.dead_ends(ctx, slots).pop() {
                return Err(finding.fail("no further node is taken out"));
            }
            let weak = |slot: &Slot| {
                weakness(&states.accounts[slot.at()])
                    .or_else(|| Some(format!("on {slot}, {}", states.obstacle(*slot, None)?)))
            };
            Ok(slots.iter().find_map(weak).map_or(Ok(states.accounts), Err))
        };
        let seen = ctx.until(ctx.patience(patience), look).await?;
        seen.map_err(|why| stops(why, format!("look for a fault: {}", ctx.command("status"))))
    }

    /// The node that is out now, and has not been put back.
    pub async fn waiting(&self) -> Res<Option<Slot>> {
        let view = talk::view(&self.ctx.place).await?;
        Ok(self.progress.out.filter(|slot| !view.node(*slot).state.up()))
    }

    /// Chooses the next node, if the others can stand in for it. The leader is the last, so that the log and the cache
    /// are handed over only once.
    pub async fn next(&self) -> Res<Slot> {
        let ctx = self.ctx;
        let needed: Vec<Slot> =
            Slot::ALL.into_iter().filter(|slot| Some(*slot) != self.progress.out).collect();
        let accounts =
            self.healthy(&needed, CHECK_MAX * cluster::timing_scale(&ctx.place, needed[0])).await?;
        let left = accounts.iter().filter(|account| !self.progress.done.contains(&account.slot));
        let next = left.min_by_key(|account| account.leads()).map(|account| account.slot);
        Ok(self.progress.out.or(next).expect("a finished rotation is forgotten"))
    }

    /// Stops the node that [`Rotation::next`] has chosen. The caller has waited for its requests, so the others are
    /// checked again.
    pub async fn take_out(&mut self, slot: Slot) -> Res<()> {
        let others: Vec<Slot> = slot.others().collect();
        self.healthy(&others, CHECK_MAX * cluster::timing_scale(&self.ctx.place, slot)).await?;
        self.progress.out = Some(slot);
        self.save()?;
        node::stop(self.ctx, slot).await.map(drop)
    }

    /// Starts the node that is out, with the new settings, and waits until it has caught up.
    pub async fn put_back(&mut self, slot: Slot) -> Res<()> {
        self.save()?;
        home::replace(&self.ctx.place.node_config(slot), &self.configuration(slot)?)?;
        if let Some(program) = &self.progress.program {
            release::set(&self.ctx.place, slot, Some(program))?;
        }
        node::start(&self.ctx.silent(), slot, true, false).await?;
        self.healthy(&[slot], CATCH_UP_MAX).await?;
        if self.progress.done.len() + 1 == Slot::ALL.len() {
            super::ready::note_full(self.ctx).await;
        }
        Ok(())
    }

    /// Notes that the node which was put back has had its turn. Returns true if it was the last one.
    pub fn count(&mut self) -> Res<bool> {
        self.progress.done.extend(self.progress.out.take());
        let is_last = self.progress.done.len() == Slot::ALL.len();
        if is_last { Progress::store(&self.ctx.place, None) } else { self.save() }.map(|()| is_last)
    }
}
