//! Puts a restored cluster in the place of an existing one, and undoes that.
//!
//! One rename exchanges the two directories. The id in `cluster.toml` says on which side of it a restore has ended.
//! Invariant: a cluster that may have confirmed a client's write is never removed.

use crate::create::from_a_node;
use crate::rename::{self, rename};
use crate::repository::Repository;
use crate::restore::unseen;
use plait_control::backups::Record;
use plait_control::cluster::{self, Cluster};
use plait_control::context::Context;
use plait_control::events;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_control::operation::{Stored, Undo};
use plait_control::ops::{down, unit, up};
use plait_control::process::Process;
use plait_control::supervise::plan::{self, Program};
use plait_control::supervise::talk;
use plait_site::description::Site;
use plait_site::layout::Layout;
use plait_site::status;
use rustix::fs::RenameFlags;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// The replacement of a cluster. Its undo lets one of the two clusters serve.
#[derive(Debug, Serialize, Deserialize)]
pub struct Replace {
    /// The ids of the two clusters.
    old: String,
    new: String,
    base: u16,
    /// The settings with which the old cluster runs, and which its file lacks.
    pub(crate) flags: Vec<String>,
    /// Its supervisor, if it was up, and the programs of its site.
    supervisor: Option<Process>,
    programs: Vec<Program>,
    /// The name of the directory that gets the old cluster, in the home of the clusters.
    aside: PathBuf,
    /// The scratch directory of the restore, in that home.
    work: PathBuf,
    /// True if no client uses the new cluster before the operation has settled. The old one then always comes back.
    is_tentative: bool,
}

impl Replace {
    /// It changes nothing yet. Fails if the cluster could not start again.
    pub(crate) async fn of(
        repository: &Repository,
        ctx: &Context,
        old: &Cluster,
        new: &Cluster,
        is_tentative: bool,
    ) -> Res<Replace> {
        let (place, keys) = (&ctx.place, cluster::keys()?);
        let supervisor = talk::view(place).await.ok().map(|view| view.process);
        let runs = supervisor.is_some();
        let mut flags = cluster::flags(place, old, &keys);
        flags.retain(|flag| runs || flag.starts_with("timing_scale="));
        cluster::settings(old, &keys, &flags, &|_| None)?;
        let inside = |path: PathBuf| path.strip_prefix(&place.home).unwrap_or(&path).to_owned();
        Ok(Replace {
            old: old.id.clone(),
            new: new.id.clone(),
            base: old.base,
            flags,
            supervisor,
            programs: if runs { plan::read(place) } else { Vec::new() },
            aside: inside(
                repository.scratch().home.with_file_name(format!("replaced-{}", events::now_us() / 1000)),
            ),
            work: inside(repository.scratch().home),
            is_tentative,
        })
    }

    pub(crate) fn was_up(&self) -> bool {
        self.supervisor.is_some()
    }

    fn aside(&self, place: &Place) -> Place {
        Place { home: place.home.join(&self.aside), ..place.clone() }
    }

    fn options(&self) -> up::Options {
        up::Options { once: self.flags.clone(), ..up::Options::default() }
    }

    /// Stops the old cluster, and gives it its own ports again.
    async fn stop(&self, quiet: &Context) -> Res<()> {
        down::down(quiet, false).await?;
        let mut cluster = Cluster::load(&quiet.place)?;
        cluster.base = self.base;
        cluster.save(&quiet.place)
    }

    /// Stops the old cluster, and writes all its id counters into `file`. They are read while it serves on ports that no
    /// client knows.
    pub(crate) async fn stop_and_count(
        &self,
        repository: &Repository,
        ctx: &Context,
        file: &Path,
    ) -> Res<()> {
        let quiet = ctx.silent();
        down::down(&quiet, false).await?;
        let read = match up::up(&quiet, &unseen(self.flags.clone()), None).await {
            Ok(_) => from_a_node(&repository.ctx, &quiet, "ids", None, None, &[]).await.map(|(_, ids)| ids),
            Err(fail) => Err(fail),
        };
        self.stop(&quiet).await?;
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
        let manifest =
            std::fs::read_to_string(file.with_file_name("contents/backup.json")).unwrap_or_default();
        if serde_json::from_str::<Value>(&manifest)
            .is_ok_and(|manifest| manifest["cluster"] != self.old.as_str())
        {
            all.iter_mut().for_each(|ids| ids["number"] = 0.into());
        }
        home::write(file, &Value::from(all).to_string())
    }

    /// Moves the files that belong to the place, and not to a cluster.
    fn keep(from: &Place, to: &Place) -> Res<()> {
        let all = [Place::lab, Place::console_token, Place::keys].into_iter();
        all.filter(|kept| kept(from).exists() && !kept(to).exists())
            .try_for_each(|kept| rename(&kept(from), &kept(to), RenameFlags::NOREPLACE))
    }

    /// Exchanges the cluster in `scratch` with the old one. Returns the directory that then has the old one.
    pub(crate) fn exchange(&self, scratch: &Place, place: &Place) -> Res<PathBuf> {
        let (aside, _only) = (self.aside(place), down::only_me(place)?);
        home::make_dir(&aside.home)?;
        // The old cluster must never be in the scratch directory, which the next command removes.
        rename(&scratch.dir(), &aside.dir(), RenameFlags::NOREPLACE)?;
        rename(&aside.dir(), &place.dir(), RenameFlags::EXCHANGE)?;
        Replace::keep(&aside, place).map(|()| aside.home)
    }

    /// Lets the old cluster serve as it did. It is in its place.
    async fn restart(&self, quiet: &Context) -> Res<String> {
        let place = &quiet.place;
        // The first supervisor may be ending. A later one on the cluster's own ports is the user's, or an earlier undo's.
        let is_restarted = talk::view(place).await.is_ok_and(|view| {
            view.kept && view.port_base == self.base && Some(&view.process) != self.supervisor.as_ref()
        });
        if !is_restarted {
            self.stop(quiet).await?;
            if !self.was_up() {
                return Ok(format!("The cluster '{}' is down, as it was.", place.name));
            } else if up::up(quiet, &self.options(), None).await.is_err() {
                // The restore's own files may have filled the disk. If they can't be removed, the next failure says so.
                let _ = home::remove_tree(&place.home.join(&self.work));
                up::up(quiet, &self.options(), None).await.map_err(|fail| {
                    let what = format!(
                        "the cluster '{}' is DOWN, with its data as it was: {}",
                        place.name, fail.what
                    );
                    Fail { what, ..fail }.next(format!("then start it: {}", quiet.command("up")))
                })?;
            }
        }
        if !self.programs.is_empty() && plan::read(place).is_empty() {
            unit::follow(quiet, &self.programs).await?;
            unit::ready(quiet, |_| true, |_| {}).await?;
            status::whole(quiet, &Layout::load(quiet)?).await?;
        }
        Ok(format!("The cluster '{}' runs again as it was.", place.name))
    }

    /// Gives the restored cluster the schedule of the old one's backups.
    fn keep_schedule(&self, place: &Place) -> Res<()> {
        let record = Record::load(place, &self.old)?;
        if record.every_s.is_none() {
            Ok(())
        } else {
            Record { cluster: self.new.clone(), ..record }.save(place)
        }
    }
}

impl Stored for Replace {
    const NAME: &str = "replace";
    const OUTLIVES_CLUSTER: bool = true;
}

impl Undo for Replace {
    async fn undo(self, ctx: &Context) -> Res<String> {
        let (place, aside, quiet) = (&ctx.place, self.aside(&ctx.place), ctx.silent());
        rename::mend_exchange(&aside.dir(), &place.dir())?;
        let id = |place: &Place| place.exists().then(|| Cluster::load(place).map(|it| it.id)).transpose();
        if id(place)?.as_ref() == Some(&self.new) {
            Replace::keep(&aside, place)?;
            let is_up = talk::view(place).await.is_ok_and(|view| view.kept);
            if !self.is_tentative && (is_up || up::up(&quiet, &self.options(), None).await.is_ok()) {
                self.keep_schedule(place)?;
                let site = Site::path(place)
                    .exists()
                    .then(|| format!(" Its site needs {}.", ctx.command("site up")));
                let (kept, site) = (aside.home.display(), site.unwrap_or_default());
                return Ok(format!(
                    "The restored cluster serves, and the replaced one is kept in {kept}.{site}"
                ));
            }
            down::down(&quiet, false).await?;
            rename(&aside.dir(), &place.dir(), RenameFlags::EXCHANGE)?;
        }
        if id(place)?.as_ref() != Some(&self.old) {
            return Ok(String::new());
        }
        Replace::keep(&aside, place)?;
        // A restored cluster that has never started has no logs.
        if self.is_tentative || !aside.log("supervise").exists() {
            home::remove_tree(&aside.home)?;
        }
        self.restart(&quiet).await
    }
}
