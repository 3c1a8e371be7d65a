//! The forms in which a client can send several commands, and the outcome that each command then has.

use super::client::{Words, outcome, words};
use crate::outcomes::law::Outcome;
use plait_library::resp::Answer;

/// The code for the nil with which EXEC answers if a watched key has changed.
pub const WATCHED_KEY_CHANGED: &str = "nil";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// Each command has an outcome of its own.
    Pipeline,
    Multi,
    Script,
    /// A script that goes on after an error, so each command has an outcome of its own.
    ScriptWithPcall,
    Function,
    /// MULTI, with each command in a script of its own.
    ScriptsInMulti,
}

pub const FORMS: [Form; 6] =
    [Form::Pipeline, Form::Multi, Form::Script, Form::ScriptWithPcall, Form::Function, Form::ScriptsInMulti];

/// Runs the commands in `args`, where each has its number of words in front. Returns their answers.
const RUN_ALL: &str = "
    local answers, at = {}, 1
    while at <= #args do
        local count = tonumber(args[at])
        answers[#answers + 1] = call(unpack(args, at + 1, at + count))
        at = at + count + 1
    end
    return answers";

/// The command that loads the function of [`Form::Function`].
pub fn load_function() -> Words {
    let library = format!(
        "#!lua name=outcomes\n\
         redis.register_function('run', function(keys, args) local call = redis.call {RUN_ALL} end)"
    );
    [words("FUNCTION LOAD"), vec![library]].concat()
}

impl Form {
    pub fn is_multi(self) -> bool {
        matches!(self, Form::Multi | Form::ScriptsInMulti)
    }

    /// The request that runs these commands.
    pub fn request(self, commands: Vec<Words>) -> Vec<Words> {
        let in_multi = |commands| [vec![words("MULTI")], commands, vec![words("EXEC")]].concat();
        match self {
            Form::Pipeline => commands,
            Form::Multi => in_multi(commands),
            Form::Script => vec![script("call", commands)],
            Form::ScriptWithPcall => vec![script("pcall", commands)],
            Form::Function => vec![with_arguments(words("FCALL run 0"), commands)],
            Form::ScriptsInMulti => {
                in_multi(commands.into_iter().map(|command| script("call", vec![command])).collect())
            }
        }
    }

    /// The outcome of each of the `count` commands, from the answers to the request.
    pub fn outcomes(self, count: usize, answers: &[Answer]) -> Vec<Outcome> {
        let each = |answers: &[Answer]| (0..count).map(|at| outcome(answers.get(at))).collect();
        if self == Form::Pipeline {
            return each(answers);
        }

        let last = if self.is_multi() { count + 1 } else { 0 };
        match answers.get(last) {
            Some(Answer::List(answers)) => each(answers),
            Some(Answer::Nil) => vec![Outcome::Refused(WATCHED_KEY_CHANGED.to_owned()); count],
            Some(Answer::Error(_)) => vec![first_refusal(answers); count],
            Some(other) => panic!("{self:?} has answered {other:?}"),
            None => vec![Outcome::Unknown; count],
        }
    }
}

/// The cause of a refusal. EXECABORT either follows the error of a command that was not queued, or quotes its cause.
fn first_refusal(answers: &[Answer]) -> Outcome {
    let error = answers.iter().find_map(|answer| match answer {
        Answer::Error(error) => Some(error),
        _ => None,
    });
    let error = error.expect("an answer is an error");
    Outcome::Refused(error.trim_start_matches("EXECABORT Transaction discarded because of: ").to_owned())
}

fn script(call: &str, commands: Vec<Words>) -> Words {
    let source = format!("local args, call = ARGV, redis.{call} {RUN_ALL}");
    with_arguments(vec!["EVAL".to_owned(), source, "0".to_owned()], commands)
}

fn with_arguments(mut call: Words, commands: Vec<Words>) -> Words {
    for command in commands {
        call.push(command.len().to_string());
        call.extend(command);
    }
    call
}
