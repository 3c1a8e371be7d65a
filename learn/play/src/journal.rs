//! Runs a command that a person or a lab has typed, and records it for the lab's checks.

use crate::desk::Player;
use plait_lesson::record::Entry;
use plait_stage::command::{self, Work};
use plait_words::command::Command;
use plait_words::fail::Res;
use serde_json::Value;

const ENTRIES_MAX: usize = 100;

pub async fn run(player: &Player, typed: Vec<String>) -> Res<Value> {
    let (from_us, leader) = (player.now() / 1000, command::finder(player.look().leader()));
    let parsed = command::parse(&typed)?;
    let work = command::prepare(&parsed, &leader)?;
    let words = match (&parsed, &work) {
        (_, Work::Change { actions, .. }) if let [action] = &actions[..] => action.words(),
        (Command::Request(request), _) => {
            let named = request.node(&|_| false)?;
            let node = named.as_ref().map(|named| named.resolve(&leader)).transpose()?;
            request.plain_words(&typed, named.as_ref().zip(node))
        }
        _ => typed.clone(),
    };

    let result = Box::pin(command::carry_out(player, work)).await;
    let (exit, document) = (command::exit_code(&result), result.clone().unwrap_or_else(|fail| fail.json()));
    let entry = Entry { words, typed, from_us, to_us: player.now() / 1000, exit, result: document };

    let mut desk = player.desk();
    if desk.journal.len() == ENTRIES_MAX {
        desk.journal.pop_front();
    }
    desk.journal.push_back(entry);
    result
}
