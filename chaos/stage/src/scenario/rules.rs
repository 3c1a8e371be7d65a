//! The settings of a simulated cluster: those that a scenario names, and those that imitate the server of `--like`.

use crate::nodes;
use plait_replica::CacheMode;
use plait_scenario::{Like, SERVER, SYNC_WAIT};
use plait_sql::{CONFIGURED_GLOBALS, Globals, Imitation, Steering};
use plait_words::fail::{Fail, Res};
use plait_world::plan::Plan;
use plait_world::world::hand::Settings;

/// The setting whose value is the seed of the pauses, waits and reruns that the simulator forces.
pub const RARE_PATHS: &str = "simulator.rare_paths";
/// The setting with which an imitation lets the `other` session lose a deadlock, wherever InnoDB might.
pub const VICTIM: &str = "simulator.victim";

#[derive(Clone)]
pub struct Rules {
    pub like: Like,
    pub plan: Plan,
    pub settings: Settings,
    /// The values with which SQL sessions begin.
    pub globals: Globals,
    pub steering: Steering,
}

impl Rules {
    /// One server is a Galera node without peers: its locks and its waits are InnoDB's, and nothing is left to certify.
    pub fn new(like: Like, mut plan: Plan) -> Res<Rules> {
        let mut settings = nodes::first_settings(&plan, &[])?;
        settings.galera_compat = like != Like::Plait;
        plan.single = like == Like::Innodb;
        if like == Like::Galera {
            settings.cache = Some(CacheMode::Classic);
        }

        let imitation = (like != Like::Plait).then(Imitation::default);
        let steering = Steering { obeys_sync_wait: like == Like::Galera, imitation, ..Steering::default() };
        Ok(Rules { like, plan, settings, globals: Globals::default(), steering })
    }

    /// Chooses a variant of the imitation. Only `innodb` can be MySQL. Returns false for a wrong value.
    fn set_variant(&mut self, key: &str, value: &str) -> bool {
        let mut imitation = self.steering.imitation.unwrap_or_default();
        match (key, value) {
            (SERVER, "mariadb" | "mysql") => {
                imitation.is_mysql = value == "mysql" && self.like == Like::Innodb
            }
            (VICTIM, "usual" | "other") => imitation.takes_other_victim = value == "other",
            _ => return false,
        }

        self.steering.imitation = self.steering.imitation.and(Some(imitation));
        true
    }

    /// Takes `KEY=VALUE`.
    pub fn set(&mut self, text: &str) -> Res<()> {
        let refuse = |why: String| Fail::usage(format!("the simulator can't set {text}"), why);
        let (key, value) = text.split_once('=').map_or((text, ""), |(key, value)| (key.trim(), value.trim()));

        if let Some(setting) = plait_base::retired::turned_on(text) {
            return Err(Fail::usage(setting.refusal(), setting.why).next(setting.next));
        }

        // `galera_compat` overrides the node's default for this variable, so the sessions get it themselves.
        let variable = match CONFIGURED_GLOBALS.iter().find(|(_, own)| *own == key) {
            Some((variable, _)) => Some(*variable),
            None if key == SYNC_WAIT => Some("wsrep_sync_wait"),
            None => key
                .strip_prefix("sql.")
                .filter(|it| *it == "innodb_snapshot_isolation" && self.like != Like::Plait),
        };
        if let Some(variable) = variable {
            return self
                .globals
                .set(variable, value)
                .map_err(|error| refuse(error.to_string()).next("correct the value"));
        }

        if key == SERVER || key == VICTIM {
            let values = if key == SERVER { "mariadb or mysql" } else { "usual or other" };
            let fail = refuse(format!("it takes {values}")).next("correct the value");
            return if self.set_variant(key, value) { Ok(()) } else { Err(fail) };
        }

        if key == RARE_PATHS {
            let seed = value
                .parse()
                .map_err(|_| refuse("a seed is a whole number".into()).next(format!("{RARE_PATHS}=1")))?;
            self.plan.limits.forced.clear();
            self.plan.force_hidden_paths(seed);
            return Ok(());
        }

        let changed = nodes::set(self.settings, text).map_err(|fail| match key {
            "nodes" => refuse("a scenario has three nodes, or one server".into())
                .next("for one server: --like innodb"),
            _ => refuse(fail.why).next("for other settings: --live"),
        })?;
        if !self.like.decides(key) {
            self.settings = changed;
        }
        Ok(())
    }
}
