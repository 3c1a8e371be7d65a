//! A run is a beginning, and a person's actions with their times. A link holds one, and so does a saved plan.

use crate::walkthrough::ScenarioFiles;
use plait_lesson::{Lab, folder};
use plait_stage::END_NS;
use plait_words::fail::{Fail, Res};
use plait_words::slot::Slot;
use plait_world::plan::Plan;
use plait_world::zoo::Bug;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;

pub const BYTES_MAX: usize = 1 << 20;
const ACTIONS_MAX: usize = 2000;
/// The simulator's workloads that send scripts to the cache.
const SCRIPTED: [&str; 4] = ["cache", "cache-register", "cache-lock", "cache-model"];

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "do", deny_unknown_fields)]
pub enum Action {
    Command {
        text: String,
    },
    Sql {
        session: String,
        node: Slot,
        sql: String,
    },
    Cache {
        node: Slot,
        line: String,
    },
    /// Carries out the solution of the challenge.
    Solve,
    // These belong to a lab.
    Predict {
        choice: char,
    },
    Step {
        number: usize,
    },
    Answer {
        text: String,
    },
    Hint,
    Check,
}

/// How a run begins.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Setup {
    pub seed: u64,
    /// True for a cluster of one node, as an Integration environment has.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub single: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lab: Option<String>,
    /// The files of a lab that is not built in.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// The planted bug of a challenge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub challenge: Option<String>,
    /// A plan of the simulator, in place of the playground's own. It stays text, because JavaScript rounds large numbers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scenario: Option<ScenarioFiles>,
}

#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Run {
    pub setup: Setup,
    /// Their times ascend.
    pub actions: Vec<(u64, Action)>,
}

/// The field `play` of a plan.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Saved {
    pub run: Run,
    pub until_ns: u64,
    /// The times of the actions that had not been carried out when the run was saved. A replay only warns of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub may_fail: Vec<u64>,
}

pub fn unusable(why: impl ToString) -> Fail {
    Fail::usage("this run can't be played", why.to_string()).next("begin a new run")
}

impl Run {
    pub fn parse(text: &str) -> Res<Run> {
        if text.len() > BYTES_MAX {
            return Err(unusable(format!("a run has at most {} MiB", BYTES_MAX >> 20)));
        }
        let run: Run = serde_json::from_str(text).map_err(unusable)?;
        run.check().map(|()| run)
    }

    fn check(&self) -> Res<()> {
        if self.setup.scenario.is_some() && (self.setup.lab.is_some() || self.setup.challenge.is_some()) {
            return Err(unusable("a scenario can't be part of a lab or a challenge"));
        }
        if self.actions.len() > ACTIONS_MAX {
            return Err(unusable(format!("a run has at most {ACTIONS_MAX} actions")));
        }
        if !self.actions.is_sorted_by(|a, b| a.0 < b.0)
            || self.actions.iter().any(|(at_ns, _)| *at_ns > END_NS)
        {
            return Err(unusable("the times of its actions must ascend, and end within an hour"));
        }
        Ok(())
    }

    /// The plan that repeats this run up to a moment.
    pub fn save(&self, until_ns: u64, may_fail: Vec<u64>) -> Res<Plan> {
        let mut run = self.clone();
        run.setup.plan = None;
        run.actions.retain(|(at_ns, _)| *at_ns <= until_ns);
        Ok(Plan { play: Some(json!(Saved { run, until_ns, may_fail })), ..self.setup.plan()? })
    }
}

impl Saved {
    /// The run of any plan.
    pub fn of(plan: &Plan) -> Res<Saved> {
        let saved = plan.play.as_ref().map(Saved::deserialize).transpose().map_err(unusable)?;
        let mut saved = saved.unwrap_or_default();
        saved.run.setup.plan = Some(json!(Plan { play: None, ..plan.clone() }).to_string());
        saved.run.setup.lab()?;
        saved.run.setup.scenario.as_ref().map(ScenarioFiles::parse).transpose()?;
        saved.run.check().map(|()| saved)
    }
}

impl Setup {
    pub fn plan(&self) -> Res<Plan> {
        let plan = self.plan.as_deref().map(Plan::parse).transpose().map_err(unusable)?;
        let scripted = plan.iter().flat_map(|plan| &plan.loads).find(|load| SCRIPTED.contains(&&*load.kind));
        if let Some(load) = scripted.filter(|_| cfg!(target_family = "wasm")) {
            let why = format!("its workload `{}` sends EVAL, and a browser has no Lua", load.kind);
            return Err(
                Fail::unfit("this plan can't run in WebAssembly", why).next("open it with `plait play`")
            );
        }

        let plan = match plan {
            Some(plan) => plan,
            None if let Some(files) = &self.scenario => files.parse()?.1.plan().clone(),
            None => {
                Plan { bug: self.challenge.clone(), ..plait_stage::plan::endless(self.seed, self.single) }
            }
        };
        Ok(Plan { play: Some(json!({})), ..plan })
    }

    pub fn lab(&self) -> Res<Option<Lab>> {
        let Some(id) = &self.lab else { return Ok(None) };
        let lab = if self.files.is_empty() {
            folder::every(None)?
                .into_iter()
                .find(|lab| lab.is_named(id))
                .ok_or_else(|| unusable(format!("there is no lab '{id}'")))?
        } else {
            folder::parse(
                id,
                Path::new(""),
                self.files.iter().map(|(name, text)| (name.clone(), text.clone().into())).collect(),
            )?
        };
        crate::lab::fits(&lab).map(|()| Some(lab))
    }
}

/// The planted bug of a plan.
pub fn bug_of(plan: &Plan) -> Res<Option<Bug>> {
    let Some(name) = &plan.bug else { return Ok(None) };
    let bug = Bug::parse(name).ok_or_else(|| unusable(format!("there is no planted bug '{name}'")))?;
    if !bug.built() {
        return Err(Fail::unfit(
            format!("this build lacks the bug {name}"),
            "a program that also runs real nodes is built without such planted bugs",
        )
        .next("use the static site, which `just playground` builds"));
    }
    Ok(Some(bug))
}
