//! Tests of the grammar alone. `tests/it/spellings.rs` runs each spelling in each place.

use super::*;
use crate::fault::{Fault, WORDS};
use crate::slot::Slot;

fn parse(text: &str) -> Res<Command> {
    Command::parse(&split(text)?)
}

/// The steps of a command while n2 leads.
fn actions(text: &str) -> Res<Vec<Action>> {
    let Command::Change(change) = parse(text)? else { panic!("{text} is no change") };
    change.actions(&|_| Ok(Slot::ALL[1]))
}

#[test]
fn the_grammar_is_sound() {
    Command::command().debug_assert();
}

#[test]
fn each_spelling_has_its_steps_and_each_step_is_read_as_it_is_written() {
    for (text, meant) in [
        ("plait kill primary", "kill n2"),
        ("stop leader,2 followers", "stop n2; stop n1; stop n3"),
        ("freeze lb1 leader/php", "pause lb1; pause n2/php"),
        ("start all", "start n1; start n2; start n3"),
        ("wake replica w2", "resume n1; resume w2"),
        ("restart n1 --refill leader", "stop n1; start n1 --refill; stop n2; start n2 --refill"),
        ("restart lb1", "stop lb1; start lb1"),
        ("unplug n1,leader", "power-off n1; power-off n2"),
        ("crash all --before-answer", "power-off site --before-answer"),
        ("isolate leader", "cut 'n2|n1,n3'"),
        ("partition leader-n1", "cut n2-n1"),
        ("cut leader-followers", "cut n2-n1,n3"),
        ("slow leader 200ms", "slow 'n2|n1,n3' --delay 200ms"),
        ("lossy --loss=5% 'leader>follower'", "drop 'n2>n1' --loss 5%"),
        ("drop n1-n2 5%", "drop n1-n2 --loss 5%"),
        ("throttle n1-n2 8kbit", "throttle n1-n2 --rate 1000B"),
        ("clock n1,n3 -90s", "clock n1,n3 -1m30s"),
        ("slow-disk followers 1s", "slow-disk n1,n3 --delay 1000ms"),
        ("heal all", "heal --all"),
        ("mend", "heal --all"),
        ("heal followers", "heal n1; heal n3"),
        ("heal f1", "heal f1"),
        ("lead follower", "failover cache --to n1"),
        ("wipe n2 n3 --i-accept-data-loss", "wipe n2,n3 --i-accept-data-loss"),
        ("bootstrap --node=leader", "bootstrap --node n2"),
    ] {
        let steps = actions(text).expect(text);
        assert_eq!(steps.iter().map(Action::command).collect::<Vec<_>>().join("; "), meant);
        for step in steps {
            assert_eq!(actions(&step.command()), Ok(vec![step]));
        }
    }
}

#[test]
fn each_fault_takes_a_node() {
    for word in WORDS {
        let fault: Fault = format!("{word} n2").parse().expect(word);
        assert_eq!((fault.word(), fault.command().parse()), (word, Ok(fault)));
    }
    for text in ["kill leader", "kill n1 n2", "start n1", "status"] {
        assert!(text.parse::<Fault>().unwrap_err().what.contains("is not one fault"), "{text}");
    }
}

#[test]
fn a_wrong_command_is_refused_with_its_reason() {
    for (text, reason) in [
        ("kill", "<NODE>"),
        ("kil n1", "did you mean kill?"),
        ("kill n4", "there is no node 'n4'"),
        ("kill leadr", "did you mean leader?"),
        ("cut n1-n1", "no link to itself"),
        ("cut n2-leader", "no link to itself"),
        ("cut n1 n2,n3", "plait cut 'n1|n2,n3'"),
        ("slow n1-n2 --delay", "--delay"),
        ("slow n1-n2 1s --delay 2s", "cannot be used with"),
        ("drop n1-n2 --rate 5%", "'--rate'"),
        ("power-off n1 n7", "there is no node 'n7'"),
        ("power-off n1 site", "must stand alone"),
        ("start lb1 --refill", "only a node has data"),
        ("cut 'n1", "a quote is not closed"),
    ] {
        let fail = actions(text).expect_err(text).to_string();
        assert!(fail.contains(reason), "{text}: {fail}");
    }
}

/// The node of a request while n2 leads, and what it asks. Only `dump.sql` and `primary` are files.
fn request(text: &str) -> Res<(Option<Slot>, String)> {
    let (node, asked) = match parse(text)? {
        Command::Request(Request::Sql(args)) => {
            let (node, input) = args.meaning(&|path| path == "dump.sql" || path == "primary")?;
            (node, format!("{input:?}"))
        }
        Command::Request(Request::Cache(args)) => {
            let CacheRequest { node, via, database, command } = args.request()?;
            (node, format!("{via} {database:?} {}", command.join(" ")))
        }
        Command::Request(Request::Files(args)) => (args.node()?, format!("{:?}", args.verb)),
        other => panic!("{other:?}"),
    };
    Ok((node.map(|named| named.resolve(&|_| Ok(Slot::ALL[1]))).transpose()?, asked))
}

#[test]
fn each_service_takes_each_way_to_name_a_node() {
    for (verb, rest) in [("sql", "'SELECT 1'"), ("cache", "GET a"), ("files", "cat a")] {
        let (none, asked) = request(&format!("{verb} {rest}")).unwrap();
        assert_eq!(none, None);

        for form in ["", "--node ", "--node="] {
            for node in ["n2", "2", "leader", "primary"] {
                assert_eq!(
                    request(&format!("{verb} {form}{node} {rest}")),
                    Ok((Slot::new(2), asked.clone()))
                );
            }
            for nodes in ["all", "followers", "n1,n2"] {
                let text = format!("{verb} {form}{nodes} {rest}");
                let fail = request(&text).expect_err(&text);
                assert!(fail.what.contains(nodes) && fail.why.contains("asks one node"), "{text}: {fail}");
            }
            assert_eq!(
                request(&format!("{verb} {form}n7 {rest}")).unwrap_err().what,
                "there is no node 'n7'"
            );
        }
    }
}

#[test]
fn no_request_takes_two_nodes() {
    for text in [
        "sql n3 --node n2 'DO 1'",
        "sql --node n2 --node n3",
        "cache n3 --node n2 GET a",
        "cache --via n3 --node=n2 GET a",
        "files n3 --node n2 ls",
        "files n3 ls --node n2",
    ] {
        assert_eq!(request(text).expect_err(text).code, crate::fail::Code::Usage);
    }
}

#[test]
fn data_that_looks_like_a_node_or_an_option_stays_data() {
    for (text, node, asked) in [
        ("sql leader 'SELECT a-leader'", 2, r#"Statements("SELECT a-leader")"#),
        ("sql -e leader n1", 1, r#"Statements("leader")"#),
        ("sql -- '-- note'", 0, r#"Statements("-- note")"#),
        ("sql n3 leader-1.sql", 3, r#"File("leader-1.sql")"#),
        ("sql primary", 0, r#"File("primary")"#),
        ("cache GET leader", 0, "false None GET leader"),
        ("cache SET a --node=n1", 0, "false None SET a --node=n1"),
        ("cache -n 1 --via leader GET all", 2, "true Some(1) GET all"),
        ("cache n2 -n1 GET -n", 2, "false Some(1) GET -n"),
        ("cache --db=1 n2 GET n1", 2, "false Some(1) GET n1"),
        ("files cat --node n3 leader", 3, r#"Cat { path: "leader" }"#),
    ] {
        assert_eq!(request(text), Ok((Slot::new(node), asked.to_owned())), "{text}");
    }
    for text in ["sql SELECT 1", "sql n7", "sql nothing", "cache -n", "cache -n GET c", "cache -n 16 GET c"] {
        assert_eq!(request(text).expect_err(text).code, crate::fail::Code::Usage);
    }
}

#[test]
fn a_request_has_one_plain_spelling() {
    for (text, plain) in [
        ("mysql leader -e 'DO 1'", "sql n2 -e DO 1"),
        ("redis-cli -n 1 --via=leader SET leader 1", "cache --via n2 -n 1 SET leader 1"),
        ("cache --node n2 GET a", "cache n2 GET a"),
        ("files n2 cat n2", "files --node n2 cat n2"),
        ("files cat --node primary a", "files --node n2 cat a"),
        ("health", "status"),
    ] {
        let Ok(Command::Request(request)) = parse(text) else { panic!("{text}") };
        let named = request.node(&|_| false).unwrap();
        let asked = named.as_ref().map(|named| (named, Slot::ALL[1]));
        assert_eq!(request.plain_words(&split(text).unwrap(), asked).join(" "), plain);
    }
}
