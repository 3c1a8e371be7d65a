//! The content of a lab, as its file `lab.toml` has it.

use plait_words::fail::{Fail, Res};
use plait_words::slot::Slot;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use toml::Spanned;

#[derive(Debug, Clone)]
pub struct Lab {
    /// The name of its folder, as in `03-minority`.
    pub id: String,
    /// The content of `text.md`.
    pub text: String,
    /// All files of the folder, by name.
    pub files: BTreeMap<String, Vec<u8>>,
    pub plan: Plan,
    /// The argument with which `plait lab start` finds this lab: its id or its folder.
    pub named: String,
    /// True if it runs on the real services that its file names.
    pub is_real: bool,
}

impl Lab {
    /// The number at the beginning of the id.
    pub fn number(&self) -> Option<u32> {
        self.id.split('-').next()?.parse().ok()
    }

    /// The id without its number, as in `minority`.
    pub fn short_id(&self) -> &str {
        self.id.split_once('-').map_or(&self.id, |(_, rest)| rest)
    }

    /// True for its id, its id without the number, and its number, as in `3` or `03`.
    pub fn is_named(&self, name: &str) -> bool {
        is_name_of(&self.id, name)
    }

    pub fn title(&self) -> &str {
        self.plan.title.get_ref()
    }

    pub fn minutes(&self) -> u32 {
        self.plan.minutes
    }

    pub fn question(&self) -> &Question {
        self.plan.question.get_ref()
    }

    pub fn hints(&self) -> &[String] {
        &self.plan.hints
    }

    /// Its setup, its steps and its mistakes.
    pub fn all_steps(&self) -> impl Iterator<Item = &Step> {
        self.plan.setup.iter().chain(&self.plan.steps).chain(&self.plan.mistakes).map(Spanned::get_ref)
    }

    /// True if it stops the time, which only the playground can.
    pub fn needs_playground(&self) -> bool {
        self.all_steps().any(|step| step.play.is_some())
    }

    /// The same lab on the real services, or on Plait's own.
    pub fn on(self, is_real: bool) -> Res<Lab> {
        if is_real && self.plan.real.is_none() {
            return Err(Fail::usage(
                format!("{} has no real services", self.id),
                "its file has no table [real]",
            )
            .next("leave out --real"));
        }
        Ok(Lab { is_real, ..self })
    }

    /// The steps that prepare the cluster on which this lab runs.
    pub fn setup(&self) -> impl Iterator<Item = &Step> {
        self.plan
            .setup
            .iter()
            .map(Spanned::get_ref)
            .filter(|step| step.real.is_none_or(|real| real == self.is_real))
    }

    pub fn real(&self) -> Option<&Real> {
        self.plan.real.as_ref().map(Spanned::get_ref).filter(|_| self.is_real)
    }

    pub fn checks(&self) -> impl Iterator<Item = &Check> {
        self.plan
            .checks
            .iter()
            .map(Spanned::get_ref)
            .filter(|check| check.real.is_none_or(|real| real == self.is_real))
    }

    pub fn ending(&self) -> &str {
        self.real().map_or(self.plan.ending.get_ref(), |real| &real.ending)
    }
}

/// See [`Lab::is_named`].
pub(crate) fn is_name_of(id: &str, name: &str) -> bool {
    let (number, short) = id.split_once('-').unwrap_or((id, id));
    id == name || short == name || name.parse::<u32>().is_ok_and(|n| number.parse() == Ok(n))
}

/// The letter of the answer with this index.
pub fn letter(index: usize) -> char {
    (b'a' + index as u8) as char
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    pub title: Spanned<String>,
    pub minutes: u32,
    /// Settings of the lab's cluster, as `KEY=VALUE`.
    #[serde(default)]
    pub settings: Vec<Spanned<String>>,
    /// True if the lab has a second cluster, of one node, as Integration has.
    #[serde(default)]
    pub integration: bool,
    #[serde(default)]
    pub hints: Vec<String>,
    /// The last sentence, with the figures that the checks have kept.
    pub ending: Spanned<String>,
    pub real: Option<Spanned<Real>>,
    pub question: Spanned<Question>,
    #[serde(default)]
    pub setup: Vec<Spanned<Step>>,
    #[serde(rename = "step")]
    pub steps: Vec<Spanned<Step>>,
    #[serde(rename = "check")]
    pub checks: Vec<Spanned<Check>>,
    /// Steps that a learner might take instead of the right ones.
    #[serde(default, rename = "mistake")]
    pub mistakes: Vec<Spanned<Step>>,
}

/// The services that `plait lab start --real` makes real, and the last sentence of that run.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Real {
    pub services: String,
    pub ending: String,
}

#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Question {
    pub text: String,
    pub answers: Vec<String>,
    /// The letter of the right answer, and its reason. Both are shown only at the end.
    #[serde(skip_serializing)]
    pub right: char,
    #[serde(skip_serializing)]
    pub because: String,
}

/// One action. It has exactly one of `plait`, `play`, `sql`, `finish` and `answer`. A mistake may have none.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Step {
    pub say: String,
    /// A command of `plait`, without that word.
    pub plait: Option<String>,
    /// A command that only the playground has, as in `step vote`.
    pub play: Option<String>,
    /// True if the command goes on while the next steps run.
    pub background: bool,
    pub sql: Option<String>,
    pub node: Option<Slot>,
    /// True if it acts on the lab's second cluster.
    pub integration: bool,
    /// For a step of the setup: it runs only with `--real`, or only without.
    pub real: Option<bool>,
    /// The name of a session that stays open between steps.
    pub session: Option<String>,
    /// Ends the command that runs in the background, as Ctrl-C does.
    pub finish: bool,
    pub answer: Option<String>,
    /// True if the step is meant to be refused.
    pub fails: bool,
    /// After the step, a program waits for this fact. A person sees it on the screen.
    pub until: Option<Check>,
    /// For a mistake: the number of the step that it replaces.
    pub instead_of: Option<usize>,
}

/// A fact that must hold. It has exactly one source, from `sql` to `answer`. A source gives documents, and one of them
/// must meet all conditions.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Check {
    pub say: String,
    /// The number of the step that makes this fact true.
    pub step: Option<usize>,
    /// True if it holds only on the real services, and false if only on Plait's.
    pub real: Option<bool>,
    pub sql: Option<String>,
    pub file: Option<String>,
    pub ask: Option<String>,
    pub ran: Option<String>,
    pub event: Option<String>,
    pub fault: Option<String>,
    pub write: Option<String>,
    pub answer: Option<String>,
    /// True if one of the words of `answer` is enough.
    pub any: bool,
    pub node: Option<Slot>,
    /// True if `sql` is asked of the lab's second cluster.
    pub integration: bool,
    /// A kind of fault that must have stood at the document's time.
    pub during: Option<String>,
    /// The name by which later checks refer to the documents that pass this one, as in `the backup`.
    pub name: Option<String>,
    /// The name of an earlier check. The document must begin after one of that check's documents has ended.
    pub after: Option<String>,
    /// The name of an earlier check. One of that check's documents must begin while this document lasts.
    pub around: Option<String>,
    pub is: Option<Value>,
    pub above: Option<Value>,
    pub below: Option<Value>,
    /// Figures for the ending: their names, and their paths in the document.
    pub keep: BTreeMap<String, String>,
}
