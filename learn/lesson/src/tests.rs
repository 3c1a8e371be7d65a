//! Tests of reading labs and of comparing facts. `tests/it/labs.rs` runs the labs on real clusters.

use crate::lab::Check;
use crate::record::Entry;
use crate::{facts, folder, rules};
use serde_json::json;
use std::path::Path;

const GOOD: &str = r#"title = "Größe"
minutes = 5
ending = "It is {n}."

[question]
text = "How many?"
answers = ["one", "two"]
right = "b"
because = "So."

[[step]]
say = "Do it."
plait = "kill n1"

[[check]]
say = "It is done."
sql = "SELECT 2"
node = "n2"
is = { value = 2 }
keep = { n = "value" }
"#;

fn parse(toml: &[u8]) -> Result<crate::Lab, String> {
    let files = [("lab.toml".to_owned(), toml.to_vec()), ("text.md".to_owned(), b"Text.\r\n".to_vec())];
    folder::parse("mine", Path::new("mine"), files.into()).map_err(|fail| fail.why)
}

#[test]
fn the_built_in_labs_are_numbered_and_short_and_have_a_wrong_solution() {
    let labs = folder::every(None).expect("they can be read");
    assert_eq!(
        labs.iter().map(|lab| lab.number()).collect::<Vec<_>>(),
        (1..=30).map(Some).collect::<Vec<_>>()
    );
    for lab in labs {
        assert!(
            lab.text.lines().count() <= 30 && !lab.plan.mistakes.is_empty() && !lab.hints().is_empty(),
            "{}",
            lab.id
        );
        assert!(
            rules::names(lab.plan.ending.get_ref()).next().is_some(),
            "{} ends with the learner's figures",
            lab.id
        );
    }
}

#[test]
fn a_file_reads_the_same_however_it_was_saved() {
    let utf16: Vec<u8> = format!("\u{feff}{GOOD}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let texts = [format!("\u{feff}{GOOD}"), GOOD.replace('\n', "\r\n"), GOOD.replace('\n', "\r")];
    for bytes in texts.iter().map(String::as_bytes).chain([&utf16[..]]) {
        let lab = parse(bytes).expect("it is the same lab");
        assert_eq!((lab.title(), &*lab.text), ("Größe", "Text."));
    }
    assert!(
        parse(b"minutes = 5\ntitle = \"Gr\xf6\xdfe\"")
            .expect_err("Latin-1")
            .contains("line 2: this is not UTF-8")
    );
}

#[test]
fn a_bad_lab_is_refused_with_its_line() {
    for (good, bad, line) in [
        ("minutes = 5", "minutes = five", 2),
        ("{n}", "{m}", 3),
        ("right = \"b\"", "right = \"c\"", 5),
        ("say = \"Do it.\"", "sya = \"Do it.\"", 12),
        ("plait = \"kill n1\"", "", 11),
        ("node = \"n2\"", "node = \"n4\"", 18),
        ("node = \"n2\"", "", 15),
        ("is = { value = 2 }", "above = { value = \"x\" }", 15),
        ("is = { value = 2 }", "after = \"nothing\"", 15),
        ("is = { value = 2 }", "name = \"itself\"\naround = \"itself\"", 15),
        ("say = \"Do it.\"", "until = { event = \"elected\", after = \"the kill\" }", 11),
    ] {
        let why = parse(GOOD.replace(good, bad).as_bytes()).expect_err(bad);
        assert!(why.contains(&format!("lab.toml, line {line}: ")), "{bad}: {why}");
    }
}

#[test]
fn a_command_stays_inside_the_labs_cluster_and_directory() {
    for bad in [
        "down --wipe",
        "--name default kill n1",
        "kill n1 --name default",
        "kill n1 --data-dir=elsewhere",
        "files get var/a /etc/a",
        "files get var/a {dir}/../../a",
        "chaos report --seed 1 --out=/a",
        "chaos twin --with program",
        "chaos live --target mysql://a:b@elsewhere/c",
        "up --set files.directory={dir}",
        "cut 'n1",
    ] {
        assert!(rules::words(bad).is_err(), "{bad}");
    }
    assert_eq!(rules::words("cut '{leader}|{others}'"), Ok(vec!["cut".into(), "{leader}|{others}".into()]));
    assert_eq!(rules::fill("{a} {b} {", |name| (name == "a").then(|| "{b}".into())), "{b} {b} {");
}

#[test]
fn a_failed_condition_says_what_was_seen_and_what_was_expected() {
    let check: Check =
        toml::from_str("is = { rows = [[1], [4]], nodes.1.serves = false }\nabove.nodes.count = 1")
            .expect("a check");
    let document = |serves: bool| json!({ "rows": [["1"], [4]], "nodes": [{}, { "serves": serves }] });
    assert!(facts::meets(&check, &document(false)).is_ok());
    assert_eq!(facts::meets(&check, &document(true)), Err("nodes.1.serves is true; expected false".into()));
    assert!(facts::meets(&check, &json!({})).is_err());
}

#[test]
fn a_report_keeps_a_learners_text_as_text() {
    let record = crate::Record { commands: vec!["a\n<script>\r# b".into()], ..crate::Record::default() };
    let report = crate::report(&[record]);
    assert!(report.contains("\n    a\n    <script>\n    # b\n"), "{report}");
}

#[test]
fn a_report_heads_each_lab_by_its_name() {
    let (id, title) = ("04-mine".to_owned(), "A <b>\n# [c](d)".to_owned());
    let report = crate::report(&[crate::Record { id, title, passed: true, ..crate::Record::default() }]);
    assert!(report.contains("\n## Lab 04-mine: A \\<b\\> \\# \\[c\\](d) (passed)\n"), "{report}");
}

#[test]
fn a_lab_is_named_by_its_number_or_its_id() {
    let labs = folder::every(None).expect("they can be read");
    for name in ["4", "04", "leader-dies", "04-leader-dies"] {
        let named: Vec<&str> = labs.iter().filter(|lab| lab.is_named(name)).map(|lab| &*lab.id).collect();
        assert_eq!(named, ["04-leader-dies"], "{name}");
    }
}

/// Judges checks in turn. Each command in the journal has one word, and its first and last microsecond.
fn judged(checks: &[&str], journal: &[(&str, u64, u64)]) -> (Result<String, String>, facts::Figures) {
    let entry = |&(word, from_us, to_us): &(&str, u64, u64)| Entry {
        typed: Vec::new(),
        words: vec![word.to_owned()],
        from_us,
        to_us,
        exit: 0,
        result: json!({ "began": from_us }),
    };

    let (mut evidence, mut last) = (facts::Evidence::default(), Ok(String::new()));
    for text in checks {
        let check: Check = toml::from_str(text).expect("a check");
        let (place, found) =
            facts::recorded(&check, &[], || journal.iter().map(entry).collect()).expect("a source");
        last = evidence.is_due(&check).and_then(|()| facts::weigh(&check, &place, found, &[], &mut evidence));
    }
    (last, evidence.figures)
}

#[test]
fn a_check_can_demand_an_order_in_time() {
    let kill = "ran = 'kill'\nname = 'the kill'";
    let after = "ran = 'load'\nafter = 'the kill'";
    let around = "ran = 'load'\naround = 'the kill'\nkeep.began = 'began'";

    for (load, is_after, is_around) in
        [((1, 9), false, false), ((1, 15), false, true), ((15, 30), false, false), ((20, 30), true, false)]
    {
        let journal = [("kill", 10, 20), ("load", load.0, load.1)];
        let passed = [after, around].map(|check| judged(&[kill, check], &journal).0.is_ok());
        assert_eq!(passed, [is_after, is_around], "{load:?}");
    }

    // A later kill and a later load neither undo the experiment nor replace its figures.
    let repeated = [("kill", 10, 20), ("load", 1, 30), ("kill", 40, 50), ("load", 60, 70)];
    assert_eq!(judged(&[kill, around], &repeated).1["began"], "1");

    let missing = judged(&[kill, after], &[("load", 1, 9)]).0;
    assert_eq!(missing, Err("not checked yet, because the kill is missing".to_owned()));
}

#[test]
fn the_example_of_the_manual_is_a_lab() {
    let page = include_str!("../../../docs/learn/writing-labs.md");
    let example = page.split("```toml").nth(1).and_then(|rest| rest.split("```").next()).expect("an example");
    assert_eq!(parse(example.as_bytes()).map(|lab| lab.plan.checks.len()), Ok(1));
}

#[test]
fn no_letter_is_right_in_more_than_a_third_of_the_labs() {
    let labs = folder::every(None).expect("they can be read");
    for letter in 'a'..='d' {
        let right = labs.iter().filter(|lab| lab.question().right == letter).count();
        assert!((3..=labs.len() / 3).contains(&right), "({letter}) is right in {right} labs");
    }
}

#[test]
fn an_answer_may_name_any_of_the_promises_that_a_run_breaks() {
    let run = json!({ "violations": [{ "name": "count" }, { "name": "lease" }, { "name": "count" }] });
    assert_eq!(facts::get(&run, "violations.*.name"), json!(["count", "lease"]));
    for (given, with_any, without) in [
        ("lease", true, false),
        ("Count", true, false),
        ("lease and count", true, true),
        ("lease ack", false, false),
        ("", false, false),
    ] {
        let taken = [true, false].map(|any| facts::answers(given, "count, lease", any));
        assert_eq!(taken, [with_any, without], "{given}");
    }
}

#[test]
fn a_lab_runs_no_code_of_its_own() {
    for command in [
        "drill --command true",
        "drill --command=true",
        "up --real sql",
        "up --my-cnf {dir}/my.cnf",
        "up --set real.my.cnf={dir}/my.cnf",
        "up --set=real=sql",
    ] {
        assert!(rules::words(command).is_err_and(|why| why.contains("no code of its own")), "{command}");
    }
    assert!(parse(format!("settings = [\"real.my.cnf=x\"]\n{GOOD}").as_bytes()).is_err());
    assert!(rules::words("cache SET real 1").is_ok());
}
