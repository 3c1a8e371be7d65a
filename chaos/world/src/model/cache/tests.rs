//! Tests that the patterns cover the product's table of commands, and that they are well formed.

use super::draw::{self, Generator};
use super::session::run_alone;
use plait_base::Draws;
use plait_replica::cache::{CommandScope, Door, Standalone, table};
use plait_wire::resp::Answer;
use std::collections::BTreeSet;
use std::rc::Rc;

/// Reasons, each with its commands. A command stands for its subcommands too.
const NOT_DRAWN: &[(&str, &str)] = &[
    (
        "it only reads, and its answer depends on chance or on the order in a node's memory",
        "randomkey srandmember hrandfield zrandmember scan sscan hscan zscan dump object xinfo|stream acl|genpass",
    ),
    (
        "the simulator's clients read one RESP2 answer for each command, and no pushed messages",
        "hello subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe pubsub monitor client|reply \
         client|tracking client|caching client|getredir client|trackinginfo",
    ),
    ("the simulator's clients have no login", "auth acl|whoami acl|dryrun acl|log"),
    (
        "it describes the program or one node",
        "command info role time lastsave lolwut memory latency slowlog module acl|cat config|resetstat client|id \
         client|info client|list client|setinfo client|no-evict script|exists function|stats function|list",
    ),
    (
        "it disturbs other clients like a fault that the plan does not have",
        "debug failover shutdown client|kill client|pause client|unpause client|unblock script|kill function|kill",
    ),
    (
        "it is refused or changes nothing",
        "cluster readonly readwrite replicaof slaveof save bgsave bgrewriteaof acl|load acl|save config|rewrite \
         script|debug",
    ),
    ("it exists for the tests of Redis", "pfdebug pfselftest"),
    ("it needs a binary payload, and has the effects of FUNCTION LOAD", "function|dump function|restore"),
];

const SCOPE: CommandScope = CommandScope { door: Door::Primary, db: 0, time: 1000, woken_by: None };

/// The full names of the drawn commands that have succeeded at least once.
fn successful_commands() -> BTreeSet<String> {
    let mut standalone = Standalone::default();
    // These two need a connection.
    let mut names = BTreeSet::from(["exec", "discard"].map(String::from));

    for seed in 0..60 {
        let generator = Generator::new(seed, 6);
        let mut draws = Draws::new(seed, "test", 0);
        let mut keys = Rc::default();
        for words in (0..400).flat_map(|_| generator.sequence(Door::Primary, &mut draws)) {
            if !matches!(run_alone(&mut standalone, &mut keys, &SCOPE, &words), Answer::Error(_)) {
                let row = table::get(&words[0]).expect("it has run");
                let length = if row.subcommands.is_empty() { 1 } else { 2 };
                names.insert(words[..length].join(&b'|').escape_ascii().to_string());
            }
        }
    }
    names
}

#[test]
fn each_command_is_either_drawn_or_has_a_reason() {
    let drawn = successful_commands();
    let is_listed = |name: &str| NOT_DRAWN.iter().any(|(_, names)| names.split(' ').any(|it| it == name));

    let mut wrong = Vec::new();
    for row in table::all() {
        let subcommands = row.subcommands.iter().filter(|sub| sub.name != "help");
        let mut names: Vec<String> = subcommands.map(|sub| format!("{}|{}", row.name, sub.name)).collect();
        if names.is_empty() {
            names.push(row.name.to_owned());
        }

        names.retain(|name| drawn.contains(name) == (is_listed(name) || is_listed(row.name)));
        wrong.extend(names);
    }
    assert!(wrong.is_empty(), "each needs either a pattern in commands.txt or a reason: {wrong:?}");
}

#[test]
fn the_sum_is_that_of_the_script() {
    let load = ["script".into(), "load".into(), draw::script(0).into()];
    let answer = run_alone(&mut Standalone::default(), &mut Rc::default(), &SCOPE, &load);
    assert_eq!(answer, Answer::Bytes(draw::SCRIPT_SUM.into()));
}
