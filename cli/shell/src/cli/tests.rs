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
        "plait files leader ls",
        "plait wait available",
        "plait wait ready leader",
        "plait lab 1",
        "plait lab outbox --json",
        "plait lab 22 --real",
        "plait lab --labs 2 check",
        "plait lab grade 31 checkout.py --json",
        "plait lab run 31 node buy.js",
        "plait lab grade 31 -- sh -c true",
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
        ("files cta a", "cat"),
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
        ("wait eqal", "did you mean equal?"),
        ("n2 sql", "a node comes right after"),
        ("files cat n2 var/a", "a node comes right after"),
    ] {
        assert!(failed(line).next.concat().contains(advice), "{line}: {}", failed(line));
    }
}

#[test]
fn no_global_option_is_taken_for_data_of_the_cache() {
    let grammar = help::grammar();
    for option in grammar.get_arguments().filter_map(clap::Arg::get_long) {
        for line in [format!("cache DEL a --{option} b"), format!("redis-cli n2 --{option}=b GET a")] {
            assert!(parse_line(&grammar, words(&line)).is_err(), "{line}");
        }
        assert!(parse_line(&grammar, words(&format!("cache -- SET a --{option}"))).is_ok(), "{option}");
    }
    assert!(parse_line(&grammar, words("cache --name shop SET a --b")).is_ok());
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
        ("env up", "plait environment up"),
        ("cluster kill n2", "plait kill n2"),
        ("tutorial", "docs/tutorial.md"),
        ("demo", "plait play"),
        ("docs", "docs/README.md"),
        ("recover n3", "plait start n3"),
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
fn compare_takes_its_options_also_behind_the_trial() {
    let (cli, line) =
        parse_line(&help::grammar(), words("compare load bank --real sql --for 1s --json")).unwrap();
    assert!(cli.global.json);
    assert_eq!(line, words("compare --real sql --json load bank --for 1s"));
}
