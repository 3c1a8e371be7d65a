//! The buttons of the page. The name of each is a command, and the page shows how to type that in a shell.

use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::ops::execute::{actions_of, execute};
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, Ask, Work};
use plait_words::command::{self, Action, Change, Command, LoadVerb, OwnDefault, Request, Simulated};
use serde_json::Value;

/// A load runs until it is ended, but at most for an hour.
const DEFAULTS: [OwnDefault; 1] = [(&["load", "buyers"], "span", "1h")];
const NODE_VERBS: [&str; 10] =
    ["start", "resume", "cut", "kill", "stop", "pause", "power-off", "clock", "full-disk", "slow-disk"];
const LINK_VERBS: [&str; 3] = ["slow", "cut", "drop"];
const UNIT_VERBS: [&str; 4] = ["kill", "pause", "resume", "start"];

enum Button {
    Change(Change),
    Load(Work),
    EndLoad,
}

impl Button {
    fn parse(name: &str) -> Res<Button> {
        let words = command::split(name)?;
        let refusal =
            |why: &str| command::cannot("the console", name, why).next(format!("use a shell: plait {name}"));
        if words.first().and_then(|word| command::name_of(word)).is_none() {
            return Err(refusal("it has no such button"));
        }

        match Command::parse_with(&words, &DEFAULTS)? {
            Command::Change(change) => {
                let moves_data = |action: &Action| {
                    matches!(action, Action::Wipe { .. } | Action::Bootstrap { .. } | Action::Refill(_))
                };
                if change.sample_actions()?.iter().any(moves_data) {
                    return Err(refusal("no button moves a node's data aside"));
                }
                Ok(Button::Change(change))
            }
            Command::Request(Request::Load(LoadVerb::Buyers(args))) => {
                let span_ms = args.span.as_millis() as u64;
                Ok(Button::Load(Work::Buyers { span_ms, rate: args.rate, has_one_writer: args.one_writer }))
            }
            Command::Simulated(Simulated::EndLoad) => Ok(Button::EndLoad),
            Command::Simulated(other) => {
                Err(command::cannot("the console", name, other.home()).next("run it there"))
            }
            _ => Err(refusal("its buttons make and undo faults, and send buyers")),
        }
    }

    /// The command for a shell, without the word `plait`.
    fn command(&self) -> Res<String> {
        Ok(match self {
            Button::Change(change) => change.sample_actions()?[0].command(),
            Button::Load(work) => work.words().join(" "),
            Button::EndLoad => "jobs cancel".to_owned(),
        })
    }
}

/// The names of the buttons for the cluster, its nodes and its links.
fn names() -> Vec<String> {
    let mut names = vec!["mend".to_owned(), "power-off site".to_owned()];
    for slot in Slot::ALL {
        names.extend(NODE_VERBS.map(|verb| format!("{verb} {slot}")));
        for other in slot.others().filter(|other| *other > slot) {
            names.extend(LINK_VERBS.map(|verb| format!("{verb} {slot}-{other}")));
        }
    }
    names
}

/// The command of each button, by name. In that of `heal`, `ID` stands for the fault. In those for the
/// site, `UNIT` stands for the unit.
pub fn commands(ctx: &Context) -> Value {
    let with_command = |name: String| {
        let command = Button::parse(&name).and_then(|button| button.command());
        (name, command.expect("the page has only sound buttons"))
    };
    let mut all = Vec::from(["load buyers", "end-load"].map(str::to_owned).map(with_command));

    if !ctx.place.is_attached() {
        all.extend(names().into_iter().map(with_command));
        all.push(("heal".to_owned(), "heal ID".to_owned()));
        all.extend(UNIT_VERBS.map(|verb| (format!("{verb} UNIT"), format!("{verb} UNIT"))));
    }
    all.into_iter().map(|(name, command)| (name, ctx.command(&command))).collect()
}

/// Carries out a button's command, and says what was done.
pub async fn press(ctx: &Context, name: &str) -> Res<String> {
    match Button::parse(name)? {
        Button::Change(change) => {
            let (actions, mut sentences) = (actions_of(ctx, &change).await?, Vec::new());
            for action in &actions {
                // A restart takes the next node down only when the last one serves.
                sentences.push(execute(ctx, action, change.is_restart()).await?.sentence());
            }
            Ok(sentences.join(", "))
        }
        Button::Load(work) => {
            let job = talk::deed(&ctx.place, &Ask::Run { work }, talk::ANSWER_MAX).await?.text;
            Ok(format!("it runs as the job {job}"))
        }
        Button::EndLoad => {
            let job = talk::overview(&ctx.place).await?.jobs.pop().map(|job| job.id).unwrap_or_default();
            Ok(talk::deed(&ctx.place, &Ask::Cancel { job }, talk::ANSWER_MAX).await?.text)
        }
    }
}
