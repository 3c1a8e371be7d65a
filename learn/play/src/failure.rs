//! Tells an action that was not carried out from a request that the cluster has refused.

use crate::run::Action;
use plait_stage::command::{self, Work};
use plait_words::fail::{Code, Res};
use serde_json::Value;

pub struct ActionFailure {
    pub cause: String,
    /// True if the action was not carried out. A request that fails is an ordinary outcome of a fault.
    pub is_dropped: bool,
}

fn is_request(action: &Action) -> bool {
    match action {
        Action::Sql { .. } | Action::Cache { .. } => true,
        Action::Command { text } => matches!(
            plait_words::command::split(text).and_then(|words| command::check(&words)),
            Ok(Work::Sql { .. } | Work::Write(_) | Work::Cache { .. } | Work::Files(..))
        ),
        _ => false,
    }
}

impl ActionFailure {
    /// `None` if the action has succeeded.
    pub fn of(action: &Action, result: &Res<Value>) -> Option<ActionFailure> {
        let document = match result {
            Ok(document) => document,
            Err(fail) => {
                let is_dropped = fail.code == Code::Usage || !is_request(action);
                return Some(ActionFailure { cause: format!("{}: {}", fail.what, fail.why), is_dropped });
            }
        };

        let cause = match action {
            Action::Sql { .. } => document["answers"].as_array()?.last()?["error"].as_str()?,
            Action::Step { .. } if document["as_expected"] == false => "the lab's step has gone wrong",
            _ if command::exit_code(result) != 0 => document["done"].as_str().unwrap_or("it has failed"),
            _ => return None,
        };
        Some(ActionFailure { cause: cause.to_owned(), is_dropped: false })
    }
}
