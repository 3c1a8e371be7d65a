//! Tests of the command line: its grammar, its help, the forms that people type, and the advice after a slip.

use super::*;

fn words(line: &str) -> Vec<OsString> {
    ["plait"]
        .into_iter()
        .chain(line.split_terminator(' '))
        .map(|word| word.replace('_', " ").into())
        .collect()
}

fn failed(line: &str) -> Fail {
    let (grammar, words) = (help::grammar(), words(line));
    explain(&strictly::<Cli>(&grammar, &words).expect_err(line), &grammar, &words)
}

/// Reads a line while n2 leads. `_` stands for a space inside a word.
fn read(line: &str) -> Res<typed::Meant> {
    typed::read(&words(line), &help::grammar(), Slot::ALL[1])
}

#[test]
fn the_grammar_is_sound() {
    Cli::command().debug_assert();
}

#[test]
fn the_documented_lines_parse() {
    for line in [
        "plait up --port-base 14300 --set limits.lease=500ms",
        "plait down --wipe",
        "plait status --json",
        "plait kill n2 --name demo",
        "plait cut n1|n2,n3",
        "plait slow n1-n2 --delay 80ms --jitter 20ms",
        "plait drop n1>n3 --loss 5%",
        "plait throttle n1-n2 --rate 1mbit",
        "plait heal f1",
        "plait power-off site",
        "plait bootstrap --node n2 --i-accept-data-loss",
        "plait drill kill cut",
        "plait load bank --for 10s --clients 4 --rate 100",
        "plait chaos run --seed 7 --json",
        "plait sql n2 -e SELECT",
        "plait files ls var",
        "plait files --node n2 put - var/report",
    ] {
        if let Err(e) = Cli::try_parse_from(line.split(' ')) {
            panic!("{line}: {e}");
        }
    }
}

#[test]
fn a_slip_gets_a_suggestion_and_the_usage_code() {
    let fail = failed("statsu");
    assert_eq!(fail.code, Code::Usage);
    assert!(fail.next[0].contains("status"), "{fail}");
    assert!(failed("kill n7").what.contains("n7"));
    assert_eq!(failed("").next[0], "begin with: plait up");
    let half = failed("load");
    assert!(half.why.contains("bank"), "{half}");
    for (line, near) in [
        ("stat", "status"),
        ("waek n2", "resume"),
        ("--name x lab chekc", "check"),
        ("status --wach", "--watch"),
        ("unpause n2", "resume"),
        ("explore a.plait", "test --explore"),
    ] {
        assert_eq!(failed(line).next[0], format!("did you mean '{near}'?"));
    }

    for (line, advice) in [
        ("kill leadr", "did you mean leader?"),
        ("kill node2", "did you mean n2?"),
        ("kill n4", "name one of"),
        ("n2 sql", "a node comes right after"),
        ("files cat n2 var/a", "a node comes right after"),
    ] {
        assert!(failed(line).next.concat().contains(advice), "{line}: {}", failed(line));
    }
}

#[test]
fn a_guessed_command_gets_its_hint() {
    for (line, advice) in [
        ("restore", "plait backup restore"),
        ("reset", "delete its data: plait down --wipe"),
        ("destroy", "delete its data: plait down --wipe"),
        ("ui", "plait console"),
        ("--name shop dashboard", "plait console"),
        ("help faults", "kill, stop, pause"),
        ("start", "plait up"),
        ("stop --json", "plait down"),
        ("cluster up", "plait up"),
        ("cluster kill n2", "plait kill n2"),
        ("tutorial", "docs/tutorial.md"),
        ("demo", "plait play"),
        ("docs", "docs/README.md"),
        ("recover n3", "plait start n3"),
        ("cut n1 n2,n3", "plait cut 'n1|n2,n3'"),
        ("files write var/a text", "plait files put - PATH"),
        ("files --node n2 write var/a text", "plait files put - PATH"),
    ] {
        let advised = failed(line).next.join("\n");
        assert!(advised.contains(advice) && !advised.contains("did you mean"), "{line}: {advised}");
    }
}

#[test]
fn no_suggestion_destroys_anything() {
    for line in [
        "wype n2",
        "wip n2",
        "kil n2",
        "dwon",
        "poweroff n1",
        "unplg n1",
        "bootstrp",
        "stpo n1",
        "supervis",
        "files rn a",
        "lab rest",
        "backup prun",
        "backup restor",
        "site dwn",
        "environment synk",
        "down --wip",
        "start n1 --refil",
        "wipe n1 --i-accept",
        "backup restore --replac",
        "drill kil",
    ] {
        let fail = failed(line);
        assert!(!fail.next.iter().any(|next| next.contains("did you mean")), "{line}: {fail}");
    }
}

#[test]
fn each_command_stands_in_one_small_group() {
    let mut grammar = help::grammar();
    grammar.build();
    let shown = grammar.get_subcommands().filter(|verb| !verb.is_hide_set());
    let mut shown: Vec<&str> = shown.map(clap::Command::get_name).collect();
    let mut grouped: Vec<&str> = help::GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
    shown.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(grouped, shown);
    assert!(help::GROUPS.iter().all(|(_, names)| names.len() <= 14));
}

#[test]
fn typed_forms_become_strict_commands() {
    for (line, meant) in [
        ("kill leader", "kill n2"),
        ("--name leader pause follower --timeout 3s", "--name leader pause n1 --timeout 3s"),
        ("kill n1 --json n3", "kill n1 --json; kill n3 --json"),
        ("stop leader,2 followers", "stop n2; stop n1; stop n3"),
        ("--name kill freeze lb1 leader/php", "--name kill unit pause lb1; --name kill unit pause n2/php"),
        ("start all", "start --no-wait n1; start --no-wait n2; start n3; wait n1; wait n2"),
        ("start n1 lb1", "start n1; unit start lb1"),
        ("cut n1", "cut n1|n2,n3"),
        ("isolate leader", "cut n2|n1,n3"),
        ("partition n1-n2", "cut n1-n2"),
        ("restart n1 --refill leader", "stop n1; start n1 --refill; stop n2; start n2 --refill"),
        ("restart lb1", "unit stop lb1; unit start lb1"),
        ("health", "status"),
        ("list", "ls"),
        ("lab list", "lab list"),
        ("playground", "play"),
        ("mysql n1", "sql n1"),
        ("up --real", "up --real"),
        ("lab outbox", "lab start outbox"),
        ("wake n2", "resume n2"),
        ("unplug n1,leader", "power-off n1; power-off n2"),
        ("power-off all", "power-off all"),
        ("cut leader-followers", "cut n2-n1,n3"),
        ("lossy --loss 5% leader>follower", "drop --loss 5% n2>n1"),
        ("clock leader -1h", "clock n2 -1h"),
        ("slow-disk --delay 1s followers", "slow-disk --delay 1s n1,n3"),
        ("wipe n2 n3", "wipe n2,n3"),
        ("env up", "environment up"),
        ("env", "env"),
        ("lab 1", "lab start 1"),
        ("lab --labs 2 check", "lab --labs 2 check"),
        ("sql SELECT_1.5", "sql --execute=SELECT_1.5"),
        ("sql leader SELECT_a-leader", "sql n2 --execute=SELECT_a-leader"),
        ("sql -- --_note", "sql --execute=--_note --"),
        ("sql -qe leader n1", "sql -qe leader n1"),
        ("cache GET leader", "cache GET leader"),
        ("sql n3 leader-1.sql", "sql n3"),
        ("kill primary", "kill n2"),
        ("cut replica", "cut n1|n2,n3"),
        ("heal all", "heal --all"),
        ("wait available", "wait --for available"),
        ("slow leader 200ms", "slow n2|n1,n3 --delay 200ms"),
        ("drop n1-n2 5%", "drop n1-n2 --loss 5%"),
        ("throttle n1-n2 1mbit", "throttle n1-n2 --rate 1mbit"),
        ("slow-disk n2 1s", "slow-disk n2 --delay 1s"),
        ("cache SET a --node=n1", "cache SET a --node=n1"),
        ("cache -n 1 --via leader GET all", "cache -n 1 --via n2 GET all"),
        ("files cat --node n3 leader", "files --node n3 cat leader"),
        ("lab grade 31 checkout.py --json", "lab grade 31 --json -- checkout.py"),
        ("lab grade --junit a.xml 31", "lab grade --junit a.xml 31"),
        ("lab run 31 node buy.js", "lab run 31 -- node buy.js"),
        ("lab grade 31 -- sh -c true", "lab grade 31 -- sh -c true"),
    ] {
        let lines = read(line).expect(line).lines;
        assert_eq!(lines, meant.split("; ").map(words).collect::<Vec<_>>(), "{line}");
        for words in lines {
            strictly::<Cli>(&help::grammar(), &words).expect(line);
        }
    }
    assert_eq!(read("sql n3 leader-1.sql").expect("a file").script, Some("leader-1.sql".into()));
    for line in ["power-off n1 n7", "power-off n1,site", "sql SELECT 1", "sql n7", "cut n1 n2"] {
        assert_eq!(read(line).expect_err(line).code, Code::Usage);
    }
}

#[test]
fn each_service_takes_each_way_to_name_a_node() {
    for (verb, rest, meant) in [
        ("sql", "SELECT_1", "sql n2 --execute=SELECT_1"),
        ("cache", "GET a", "cache n2 GET a"),
        ("files", "cat a", "files --node n2 cat a"),
    ] {
        for form in ["", "--node ", "--node="] {
            for node in ["n2", "leader", "primary"] {
                let line = format!("{verb} {form}{node} {rest}");
                let read = read(&line).expect(&line);
                assert_eq!((read.lines, read.names_a_role), (vec![words(meant)], node != "n2"), "{line}");
            }
            for nodes in ["all", "followers", "n1,n2"] {
                let line = format!("{verb} {form}{nodes} {rest}");
                assert!(read(&line).expect_err(&line).why.contains("asks one node"), "{line}");
            }
        }
        let line = format!("{verb} --node n7 {rest}");
        assert_eq!(read(&line).expect_err(&line).what, "there is no node 'n7'");
    }
    assert_eq!(read("sql n7 SELECT_1").expect_err("no node").what, "there is no node 'n7'");
}
