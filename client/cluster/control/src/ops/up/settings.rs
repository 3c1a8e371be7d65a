//! Turns the options of `plait up` into the settings of a start, and into changes of `cluster.toml`.
//!
//! Invariant: a setting that is refused, or with which a stopped cluster fails to start, is not stored. A stored one stays until the user changes it or takes it back.

use super::{Options, UNSEEN};
use crate::cluster::{self, Cluster, Origin, Setting, effects};
use crate::context::Context;
use crate::exposure::{self, Exposure, LISTEN_ADDRESS};
use crate::fail::{Fail, Res};
use crate::home::Place;
use crate::ops::{config, owner};
use crate::real::Service;
use crate::real::choice::Choice;
use crate::service::resp;
use crate::slot::Slot;
use plait_base::retired;
use plait_library::resp::Answer;
use plait_proto::doors::CACHE_FRONT;
use std::collections::BTreeMap;
use std::time::Duration;

const CACHE_BOUND: &str = "cache.memory_bytes_max";
/// Longest wait for the cache to name its bound.
const ASK_MAX: Duration = Duration::from_secs(2);

/// Reads a variable of the environment. A lab's cluster takes only the timing scale from it, because the other
/// variables describe the user's own cluster. A private cluster ignores those that let other hosts in.
pub(super) fn variable(place: &Place) -> impl Fn(&str) -> Option<String> {
    let is_lab = place.lab().exists();
    let is_private = owner::is_private(place);
    move |name| {
        std::env::var(name)
            .ok()
            .filter(|_| !(is_private && exposure::VARIABLES.contains(&name)))
            .filter(|value| !value.is_empty() && (!is_lab || name == "PLAIT_TIMING_SCALE"))
    }
}

/// The changes that a start makes to the stored settings.
pub(crate) struct Changes<'a> {
    options: &'a Options,
    /// The settings to store, as `KEY=VALUE`, without those that only look like settings.
    set: Vec<String>,
    pub choice: Choice,
}

impl Changes<'_> {
    pub fn of(options: &Options) -> Res<Changes<'_>> {
        let mut set = options.set.clone();
        let choice = Choice::take(&mut set)?;
        // A retired setting is off already. `read_flags` refuses to turn it on.
        set.retain(|flag| retired::named(flag).is_none() || retired::turned_on(flag).is_some());
        set.extend(options.timing_scale.map(|scale| format!("timing_scale={scale}")));
        Ok(Changes { options, set, choice })
    }

    /// The keys that are set, but for `nodes`, which can't be taken back.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.set.iter().filter_map(|flag| Some(flag.split_once('=')?.0.trim())).filter(|key| *key != "nodes")
    }

    /// True if the user has asked for other settings, so that nodes which run must be restarted.
    pub fn are_asked(&self) -> bool {
        self.keys().next().is_some() || !self.options.unset.is_empty() || !self.options.once.is_empty()
    }

    /// Fails if the bound of a running cache is set, although `CONFIG SET` has overridden it. A cache that does not answer passes.
    pub async fn check_not_overridden(&self, ctx: &Context, cluster: &Cluster) -> Res<()> {
        if self.keys().all(|key| key != CACHE_BOUND) || cluster.real().contains(&Service::Cache) {
            return Ok(());
        }

        let ask = async {
            let mut cache = resp::open(&ctx.place, cluster.block().front(&CACHE_FRONT)).await?;
            cache.ask(&["CONFIG", "GET", "maxmemory"]).await
        };
        let Ok(Ok(Answer::List(pair))) = tokio::time::timeout(ASK_MAX, ask).await else { return Ok(()) };
        let Some(Answer::Bytes(in_force)) = pair.last() else { return Ok(()) };

        // During a rolling restart the nodes have different bounds.
        let is_nodes_own = |slot: &Slot| {
            let started = cluster::started_with(&ctx.place, *slot, &["cache", "memory_bytes_max"]);
            config::canonical(started.as_deref().unwrap_or("0")).as_bytes() == &in_force[..]
        };
        if cluster.slots().iter().any(is_nodes_own) {
            return Ok(());
        }
        Err(Fail::state(format!("`{CACHE_BOUND}` would have no effect"), "CONFIG SET maxmemory overrides it")
            .next(format!("change it in the same way: {}", ctx.command("cache CONFIG SET maxmemory BYTES"))))
    }

    fn take_back(&self, ctx: &Context, cluster: &mut Cluster, keys: &[cluster::Key]) -> Res<()> {
        // Without its line, a key may have another value than in a new cluster.
        let new = Cluster::new(cluster.base)?;

        for key in self.options.unset.iter().filter(|key| retired::named(key).is_none()) {
            let is_stored = cluster.rest.contains_key(key);
            if ["nodes", cluster::REAL].contains(&&**key) || self.keys().any(|set| set == key) {
                let why = "it is fixed when a cluster is made, or this command also sets it";
                return Err(
                    Fail::usage(format!("`{key}` can't be taken back"), why).next("leave out --unset")
                );
            }
            if !is_stored {
                cluster::check_key(keys, key, "--unset")?;
                ctx.note(&format!("`{key}` was not set"));
            }
            match new.rest.get(key).filter(|_| is_stored) {
                Some(value) => {
                    cluster.keep(&[Setting { key: key.clone(), value: value.clone(), origin: Origin::File }])
                }
                None => cluster.forget(key),
            }
        }
        Ok(())
    }

    /// Gives the keys that this start has changed the values that they had `before`, after the start has failed.
    pub fn roll_back(&self, place: &Place, before: &BTreeMap<String, toml::Value>) -> Res<()> {
        let mut cluster = Cluster::load(place)?;
        let stored = cluster.rest.clone();

        // The nodes may have begun their log with a setting that is fixed.
        let keys = self.keys().chain(self.options.unset.iter().map(String::as_str));
        for key in
            keys.filter(|key| !key.starts_with(effects::FIXED_AT_BIRTH) || !place.node(Slot::ALL[0]).exists())
        {
            match before.get(key) {
                Some(value) => {
                    cluster.keep(&[Setting { key: key.into(), value: value.clone(), origin: Origin::File }])
                }
                None => cluster.forget(key),
            }
        }
        if cluster.rest == stored { Ok(()) } else { cluster.save(place) }
    }

    /// Changes the cluster, and returns the settings for this start. The caller saves the cluster.
    /// A cluster that runs keeps its addresses and its password.
    pub fn apply(&self, ctx: &Context, cluster: &mut Cluster, is_running: bool) -> Res<Vec<Setting>> {
        let (place, keys, before) = (&ctx.place, cluster::keys()?, cluster.clone());
        let variable = variable(place);
        let given = cluster::read_flags(&keys, &self.set)?;

        // The line of a retired setting is removed, so its note comes once.
        for setting in retired::SETTINGS {
            if cluster.rest.contains_key(setting.key) || variable(&cluster::variable(setting.key)).is_some() {
                ctx.note(&setting.note());
                cluster.forget(setting.key);
            }
        }
        self.take_back(ctx, cluster, &keys)?;
        if let Some(password) = variable(exposure::PASSWORD_VARIABLE).filter(|_| !is_running) {
            exposure::set_password(cluster, &password);
        }
        // `keep_nodes` decides about the number of nodes.
        cluster.keep(&Vec::from_iter(given.into_iter().filter(|setting| setting.key != "nodes")));
        if !cluster.born && !plait_system::sockets::can_tell_users() {
            exposure::draw_passwords(cluster)?;
        }
        effects::check_fixed(&before, cluster, &keys, is_running)?;

        let lasting = cluster::settings(cluster, &keys, &self.set, &variable)?;
        cluster.keep_nodes(place, &lasting)?;
        self.choice.apply(ctx, cluster, &lasting)?;

        let mut once = self.options.once.clone();
        let consecutive_ids = self.options.has_consecutive_ids.then(|| Setting {
            key: "sql.consecutive_ids".to_owned(),
            value: true.into(),
            origin: cluster::Origin::Flag,
        });
        if is_running {
            // The nodes may have settings from the environment of another shell, or from the options of a container.
            let is_lacking = |flag: &String| {
                let key = flag.split('=').next().unwrap_or_default();
                lasting.iter().all(|it| it.key != key) && !self.options.unset.iter().any(|it| it == key)
            };
            let running = cluster::flags(place, &before, &keys).into_iter().filter(is_lacking);
            once.splice(..0, running.filter(|_| self.are_asked()));
            if self.options.unset.iter().any(|key| key == LISTEN_ADDRESS) {
                once.push(format!("{LISTEN_ADDRESS}=127.0.0.1"));
            }
        }

        // A hidden start comes before the real one, in which the settings have their effect.
        let mut flags = [&self.set[..], &once].concat();
        let mut settings = cluster::settings(cluster, &keys, &flags, &variable)?;
        flags.retain(|flag| !UNSEEN.contains(&flag.as_str()));
        let wanted = cluster::settings(cluster, &keys, &flags, &variable)?;
        self.keys().try_for_each(|key| effects::check(key, &keys, &wanted, &cluster.real()))?;

        settings.extend(consecutive_ids);
        if is_running {
            exposure::keep(&Exposure::of(place), &mut settings)?;
        }
        if self.keys().any(|key| key.starts_with("sql.tls_")) {
            effects::check_certificate(place, &settings)?;
        }
        crate::mounts::check_free(place, cluster.slots(), &settings)?;
        if self.are_asked() {
            config::accepted(ctx, cluster, &settings)?;
        }
        Ok(settings)
    }
}
