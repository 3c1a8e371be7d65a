//! A file whose name Plait chooses replaces an earlier output, and never a file of the user's.

use crate::scenarios::Folder;

const MINE: &str = "my own work\n";
const HISTORY: &str = r#"{"type":"invoke","f":"add","value":1,"process":0}
{"type":"ok","f":"add","value":1,"process":0}
{"type":"invoke","f":"read","value":null,"process":0}
{"type":"ok","f":"read","value":1,"process":0}
"#;

#[test]
fn a_users_file_in_the_way_stays_and_an_earlier_output_is_replaced() {
    // Each command has the file that it writes, and its exit code with a user's file there and without one.
    let commands = [
        ("test --explore --faults none --like innodb s.plait", "plait-findings/s.plait", [1, 1]),
        ("test --explore --faults none --like innodb s.plait --save out", "out/s.plait", [1, 1]),
        ("chaos hunt --seeds 27..28 --bug ClockReadBefore --save out", "out/000027.json", [1, 1]),
        ("chaos report h.jsonl --workload counter", "h.html", [7, 0]),
        ("chaos report --seed 1", "report.html", [7, 0]),
        ("test s.plait --junit out.xml", "out.xml", [7, 1]),
        ("manual-pages out", "out/plait-up.1", [7, 0]),
    ];

    for (at, (command, output, [refused, usual])) in commands.into_iter().enumerate() {
        let files = [(output, MINE), ("s.plait", "a> DO 1\ncheck> SELECT 1"), ("h.jsonl", HISTORY)];
        let folder = Folder::with(&format!("outputs-{at}"), &files);
        let path = folder.0.join(output);

        let _ = folder.plait(command, refused);
        assert_eq!(folder.read(output), MINE, "{command}");

        std::fs::remove_file(&path).unwrap();
        let _ = folder.plait(command, usual);
        let first = path.metadata().unwrap().modified().unwrap();
        let _ = folder.plait(command, usual);
        assert!(path.metadata().unwrap().modified().unwrap() > first, "{command}");
    }
}
