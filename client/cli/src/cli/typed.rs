//! Turns what people type into command lines of the strict grammar: `kill leader`, `kill n1 n2`, `sql dump.sql`, `lab 1`.
//!
//! Invariant: a line that the strict grammar understands keeps its meaning. Words that are not recognised here stay as
//! they are, so that the parser reports them.

pub(super) mod node;

use clap::Command;
use plait_control::fail::{Fail, Res};
use plait_control::slot::{Slot, listed};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

pub(super) type Words = Vec<OsString>;

/// The option that the last word of a line such as `slow n2 200ms` stands for.
const STRENGTHS: [(&str, &str); 4] =
    [("slow", "--delay"), ("slow-disk", "--delay"), ("drop", "--loss"), ("throttle", "--rate")];

#[derive(Debug)]
pub(super) struct Meant {
    /// The commands to run, in order. There is at least one, and each begins with the program's name.
    pub lines: Vec<Words>,
    /// The file that `sql` reads in place of standard input.
    pub script: Option<PathBuf>,
    /// True if the lines depend on which node leads.
    pub names_a_role: bool,
}

/// Positions of the words after `from` that are neither options nor the values of options.
pub(super) fn operands(words: &[OsString], from: usize, commands: &[&Command]) -> Vec<usize> {
    let takes_value = |word: &str| {
        let mut options = commands.iter().flat_map(|command| command.get_arguments());
        options.any(|option| {
            let is_long = word.strip_prefix("--").is_some_and(|long| option.get_long() == Some(long));
            let is_short = !word.starts_with("--") && word.chars().next_back() == option.get_short();
            (is_long || is_short) && option.get_action().takes_values()
        })
    };
    let (mut found, mut rest) = (Vec::new(), from + 1..words.len());
    while let Some(at) = rest.next() {
        match &*words[at].to_string_lossy() {
            "--" => found.extend(&mut rest),
            word if !word.starts_with('-') => found.push(at),
            word if takes_value(word) => drop(rest.next()),
            _ => {}
        }
    }
    found
}

/// The name of the command in a line, and its position.
pub(super) fn verb<'a>(words: &[OsString], grammar: &'a Command) -> Option<(usize, &'a Command)> {
    let at = *operands(words, 0, &[grammar]).first()?;
    Some((at, grammar.find_subcommand(&words[at])?))
}

/// Moves the options of these commands from behind the word at `first` to before it.
fn hoist(words: &mut Words, mut first: usize, commands: &[&Command]) {
    let mut at = first;
    while let Some(word) = words.get(at).map(|word| word.to_string_lossy().into_owned()) {
        let long = word.strip_prefix("--").and_then(|rest| rest.split('=').next());
        let mut options = commands.iter().flat_map(|command| command.get_arguments());
        let option = options.find(|option| long.is_some() && option.get_long() == long);
        let has_value = option.is_some_and(|it| it.get_action().takes_values()) && !word.contains('=');
        let end = words.len().min(at + 1 + usize::from(has_value));
        if option.is_some() {
            words[first..end].rotate_right(end - at);
            first += end - at;
        }
        at = end;
    }
}

/// Reads a command line, given that `leader` leads.
pub(super) fn read(words: &[OsString], grammar: &Command, leader: Slot) -> Res<Meant> {
    let mut words = words.to_vec();
    let Some((verb_at, command)) = verb(&words, grammar) else {
        return Ok(Meant { lines: vec![words], script: None, names_a_role: false });
    };
    let name = command.get_name();
    let restarts = words[verb_at] == "restart";
    words[verb_at] = name.into();

    let (mut names_a_role, mut script) = (false, None);
    if matches!(name, "sql" | "cache" | "files") {
        names_a_role = node::place(&mut words, verb_at, &[grammar, command], leader)?;
    }

    let mut operands = operands(&words, verb_at, &[grammar, command]);
    if let Some((_, option)) = STRENGTHS.iter().find(|(fault, _)| *fault == name)
        && let [_, strength] = operands[..]
        && words[strength].to_string_lossy().starts_with(|c: char| c.is_ascii_digit())
    {
        words.insert(strength, option.into());
        operands.pop();
    }

    let has_nodes = match name {
        "kill" | "start" | "stop" | "pause" | "resume" | "power-off" => operands.len(),
        "cut" | "slow" | "drop" | "throttle" | "clock" | "full-disk" | "slow-disk" | "logs" | "events"
        | "wait" => 1,
        _ => 0,
    };
    for at in operands.iter().take(has_nodes) {
        if let Some(named) = words[*at].to_str().and_then(|word| node::resolve(word, leader)) {
            (words[*at], names_a_role) = (named.into(), true);
        }
    }
    let texts: Vec<String> = operands.iter().map(|at| words[*at].to_string_lossy().into_owned()).collect();
    match (name, &texts[..]) {
        ("compare", [_, ..]) => hoist(&mut words, operands[0], &[grammar, command]),
        ("start", [_, ..]) if restarts => {
            let lines = restart(&words, verb_at, &operands, &texts)?;
            return Ok(Meant { lines, script, names_a_role });
        }
        ("kill" | "start" | "stop" | "pause" | "resume" | "power-off", [_, ..]) => {
            let lines = for_each_target(&words, verb_at, &operands, &texts)?;
            return Ok(Meant { lines, script, names_a_role });
        }
        ("cut" | "slow" | "drop" | "throttle", [node]) => {
            if let Ok(slot) = node.parse::<Slot>() {
                refuse_unquoted_link(slot)?;
                words[operands[0]] = format!("{slot}|{}", listed(slot.others())).into();
            }
        }
        ("cut", [one, other]) if texts.iter().all(|text| text.parse::<Slot>().is_ok()) => {
            return Err(Fail::usage(
                format!("`cut {one} {other}` can mean two things"),
                "it takes one word for the links",
            )
            .next(format!("cut the link between them: plait cut {one}-{other}"))
            .next(format!("cut each off from all others: plait cut {one} && plait cut {other}")));
        }
        ("wait", [state, ..]) if ["ready", "available", "equal", "down"].contains(&&**state) => {
            words.insert(operands[0], "--for".into());
        }
        ("wipe", [_, _, ..]) => words = with_operand(&words, &operands, &texts.join(",")),
        ("env", [word, ..])
            if grammar
                .find_subcommand("environment")
                .is_some_and(|it| it.find_subcommand(word).is_some()) =>
        {
            words[verb_at] = "environment".into();
        }
        ("lab", [lab]) if command.find_subcommand(lab).is_none() && is_lab(lab) => {
            words.insert(operands[0], "start".into());
        }
        ("lab", [_, _, _, ..]) => separate_solution(&mut words, operands[0], grammar, command),
        ("heal", [all]) if all == "all" => words[operands[0]] = "--all".into(),
        ("sql", [first, ..]) => {
            let nodes = usize::from(first.parse::<Slot>().is_ok());
            script = statements(&mut words, &operands[nodes..])?;
        }
        _ => {}
    }
    Ok(Meant { lines: vec![words], script, names_a_role })
}

/// The shell reads `n1>n3` without quotes as `n1`, with the output in a file `n3`.
fn refuse_unquoted_link(from: Slot) -> Res<()> {
    let own = plait_system::process::files_at(&[1]).into_iter().find(|(pid, _)| *pid == std::process::id());
    let (_, output) = own.unwrap_or_default();
    let to = output.file_name().unwrap_or_default().to_string_lossy();
    let is_node = |name: &str| ["n1", "n2", "n3", "leader", "follower", "followers"].contains(&name);
    if !to.split(',').all(is_node) {
        return Ok(());
    }

    let why = format!("the shell has read > as a redirection, and has made a file {to}");
    Err(Fail::usage(format!("the link from {from} has no other end"), why)
        .next(format!("use quotes: '{from}>{to}'")))
}

/// The lines that stop and start each target in turn.
fn restart(words: &[OsString], verb_at: usize, operands: &[usize], texts: &[String]) -> Res<Vec<Words>> {
    let mut stopping = words.to_vec();
    stopping[verb_at] = "stop".into();

    let mut lines = Vec::new();
    for mut stop in for_each_target(&stopping, verb_at, operands, texts)? {
        let mut start = stop.clone();
        start[verb_at + usize::from(stop[verb_at] == "unit")] = "start".into();
        stop.retain(|word| word != "--no-wait" && word != "--refill");
        lines.extend([stop, start]);
    }
    Ok(lines)
}

/// The line with `operand` in place of all its operands.
fn with_operand(words: &[OsString], operands: &[usize], operand: &str) -> Words {
    let kept = words.iter().enumerate().filter(|(at, _)| !operands[1..].contains(at));
    kept.map(|(at, word)| if at == operands[0] { operand.into() } else { word.clone() }).collect()
}

/// One line for each node or unit that is named.
fn for_each_target(
    words: &[OsString],
    verb_at: usize,
    operands: &[usize],
    texts: &[String],
) -> Res<Vec<Words>> {
    let is_power = words[verb_at] == "power-off";
    let mut targets: Vec<String> = Vec::new();
    for name in texts.iter().flat_map(|text| text.split(',')) {
        let named = match name.parse::<Slot>() {
            Ok(node) => vec![node.to_string()],
            Err(_) if is_power && texts == [name] => vec![name.to_owned()],
            // The parser takes any word for `power-off`, and no node may lose power before the mistake is seen.
            Err(fail) if is_power => return Err(fail),
            Err(_) if name == "all" => Slot::ALL.map(|node| node.to_string()).to_vec(),
            Err(_) => vec![name.to_owned()],
        };
        for target in named {
            if !targets.contains(&target) {
                targets.push(target);
            }
        }
    }
    // A node serves only with a majority. So all are started before the first one is waited for.
    let starts_together =
        words[verb_at] == "start" && !words.iter().any(|it| it == "--no-wait" || it == "--refill");
    let last_node = targets.iter().rposition(|target| target.parse::<Slot>().is_ok());
    let (mut lines, mut waits) = (Vec::new(), Vec::new());
    for (at, target) in targets.iter().enumerate() {
        let mut line = with_operand(words, operands, target);
        if !is_power && plait_site::is_unit_name(target) {
            line.insert(verb_at, "unit".into());
        } else if starts_together && Some(at) < last_node {
            let mut wait = line.clone();
            wait[verb_at] = "wait".into();
            waits.push(wait);
            line.insert(verb_at + 1, "--no-wait".into());
        }
        lines.push(line);
    }
    lines.extend(waits);
    Ok(lines)
}

/// Moves the program of `lab grade 31 checkout.py` or `lab run 31 node buy.js` behind `--`.
fn separate_solution(words: &mut Words, subcommand_at: usize, grammar: &Command, lab: &Command) {
    let subcommand = lab.find_subcommand(&words[subcommand_at]);
    let Some(subcommand) = subcommand.filter(|it| matches!(it.get_name(), "grade" | "run")) else { return };
    let operands = operands(words, subcommand_at, &[grammar, lab, subcommand]);
    if operands.len() < 2 || words.iter().any(|word| word == "--") {
        return;
    }

    let program: Words = operands[1..].iter().map(|at| words[*at].clone()).collect();
    for at in operands[1..].iter().rev() {
        words.remove(*at);
    }
    words.push("--".into());
    words.extend(program);
}

fn is_lab(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_digit())
        || word.contains('/')
        || plait_labs::find(word, None).is_ok()
        || plait_labs::assignment::named(word, None).is_ok()
}

/// True for a word such as `n7` or `node2`.
fn is_like_node(word: &str) -> bool {
    word.starts_with(['n', 'N'])
        && word.ends_with(|c: char| c.is_ascii_digit())
        && word.chars().all(char::is_alphanumeric)
}

/// Reads the operands of `sql` that follow its node: statements become the value of `-e`, and a file is returned.
fn statements(words: &mut Words, operands: &[usize]) -> Res<Option<PathBuf>> {
    let advised = |fail: Fail| {
        fail.next("run statements: plait sql n2 \"SELECT 1\"").next("run a file: plait sql dump.sql")
    };
    let at = match operands {
        [] => return Ok(None),
        [at] => *at,
        [node, _] if words[*node].to_str().is_some_and(is_like_node) => {
            return words[*node].to_string_lossy().parse::<Slot>().map(|_| None);
        }
        _ => {
            let why = "it takes a node, and then one file or one text between quotes";
            return Err(advised(Fail::usage("`plait sql` has too many words", why)));
        }
    };
    if words
        .iter()
        .any(|word| word.to_str().is_some_and(|it| it.starts_with("-e") || it.starts_with("--execute")))
    {
        return Ok(None);
    }
    let text = words[at].to_string_lossy().into_owned();
    let is_one_word = !text.contains(|c: char| c.is_whitespace() || c == ';');
    let is_path = is_one_word && text.contains(['.', '/']);
    if Path::new(&words[at]).is_file() || is_path {
        return Ok(Some(words.remove(at).into()));
    }
    if is_one_word {
        return Err(advised(Fail::usage(
            format!("there is no node or file '{text}'"),
            "a cluster has the nodes n1, n2 and n3",
        )));
    }
    let mut option = OsString::from("--execute=");
    option.push(words.remove(at));
    words.insert(words.iter().position(|word| word == "--").unwrap_or(at), option);
    Ok(None)
}
