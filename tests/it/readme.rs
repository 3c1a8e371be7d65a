//! Tests the README and the guides: each console block is executed and must print the output shown there.
//!
//! A line that begins with `$` is typed into a shell. The lines below it must appear in the output in the
//! same order, possibly with other lines in between. Numbers and units of time and size may differ; `…`
//! stands for any text. Each command runs exactly as printed. If the output shown before it suggests the
//! command, the real output must suggest the very same one.

use plait_tests::cluster::{Cluster, binary, run};
use plait_tests::tree::root;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

/// Longest time for one command.
const COMMAND_MAX: Duration = Duration::from_secs(180);
/// Marker printed after each command, together with the command's exit code.
const MARK: &str = "== the command has ended:";

/// One command with the output that README shows for it.
#[derive(Debug)]
struct Step {
    command: String,
    expected: Vec<String>,
}

/// All steps of the console blocks below a heading.
fn steps(readme: &str, heading: &str) -> Vec<Step> {
    let (_, section) = readme.split_once(&format!("\n## {heading}\n")).expect("README has this heading");
    let section = section.split("\n## ").next().expect("a section has a text");
    let mut steps: Vec<Step> = Vec::new();
    for block in section.split("```console\n").skip(1) {
        for line in block.split("```").next().unwrap_or_default().lines() {
            match (line.strip_prefix("$ "), steps.last_mut()) {
                (Some(command), _) => {
                    let command = command.split("  #").next().unwrap_or(command).trim().to_owned();
                    steps.push(Step { command, expected: Vec::new() });
                }
                (None, Some(step)) if !line.trim().is_empty() => step.expected.push(line.to_owned()),
                _ => {}
            }
        }
    }
    assert!(!steps.is_empty(), "{heading} has something to type");
    steps
}

/// Normalizes a text, so that numbers, units and spacing do not matter.
fn plain(text: &str) -> String {
    let mut words = Vec::new();
    for word in text.split_whitespace() {
        let mut plain = String::new();
        let mut chars = word.chars().peekable();
        while let Some(c) = chars.next() {
            if c.is_ascii_digit() {
                while chars.next_if(|c| c.is_ascii_digit() || matches!(c, '.' | ',')).is_some() {}
                plain.push('#');
            } else {
                plain.push(c);
            }
        }
        let unit = plain.trim_end_matches([',', ')', '.', ';']);
        let is_unit = ["µs", "ms", "s", "KiB", "MiB", "GiB"].contains(&unit);
        if is_unit && words.last().is_some_and(|last: &String| last.ends_with('#')) {
            plain = plain.replacen(unit, "unit", 1);
        }
        words.push(plain);
    }
    words.join(" ")
}

/// True if `line` contains all parts of `expected`, in the same order.
fn shows(line: &str, expected: &str) -> bool {
    let line = plain(line);
    let mut rest = line.as_str();
    expected.split('…').all(|part| {
        let part = plain(part);
        match rest.find(&part) {
            Some(at) => {
                rest = &rest[at + part.len()..];
                true
            }
            None => false,
        }
    })
}

/// A shell in which `plait` is the program under test, with its own data directory and ports.
struct Shell {
    child: Child,
    stdin: ChildStdin,
    lines: Receiver<String>,
    home: std::path::PathBuf,
}

impl Shell {
    fn new(cluster: &Cluster) -> Shell {
        let bin = binary("plait");
        let path = format!(
            "{}:{}",
            bin.parent().expect("a directory").display(),
            std::env::var("PATH").unwrap_or_default()
        );
        let mut command = Command::new("bash");
        command.args(["--noprofile", "--norc"]).current_dir(&cluster.home).env("PATH", path);
        command.env("PLAIT_HOME", cluster.home.join("home")).env("PLAIT_PORT_BASE", cluster.base.to_string());
        command
            .env("NO_COLOR", "1")
            .env("LC_ALL", "C.UTF-8")
            .env_remove("PLAIT_NAME")
            .env_remove("PLAIT_ZOO");
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("bash can be started");
        let mut stdin = child.stdin.take().expect("it is piped");
        writeln!(stdin, "exec 2>&1").expect("bash reads");
        let (send, lines) = channel();
        let stdout = BufReader::new(child.stdout.take().expect("it is piped"));
        std::thread::spawn(move || stdout.lines().map_while(Result::ok).all(|line| send.send(line).is_ok()));
        Shell { child, stdin, lines, home: cluster.home.join("home") }
    }

    /// Types a command and returns its output.
    fn run(&mut self, command: &str) -> Vec<String> {
        writeln!(self.stdin, "{command}\necho \"{MARK} $?\"").expect("bash reads");
        let mut output = Vec::new();
        loop {
            let line = self.lines.recv_timeout(COMMAND_MAX);
            let line = line.unwrap_or_else(|why| panic!("`{command}`: {why} after {output:#?}"));
            if line.starts_with(MARK) {
                return output;
            }
            output.push(line);
        }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
        run(Command::new(binary("plait")).args(["lab", "reset"]).env("PLAIT_HOME", &self.home), COMMAND_MAX);
        if Path::new(&self.home).join("default").exists() {
            run(
                Command::new(binary("plait")).args(["down", "--wipe"]).env("PLAIT_HOME", &self.home),
                COMMAND_MAX,
            );
        }
    }
}

fn follow(test: &str, page: &str, heading: &str) {
    let readme = std::fs::read_to_string(root().join(page)).expect("the page is in the tree");
    let cluster = Cluster::new(test);
    let mut shell = Shell::new(&cluster);
    let (mut shown, mut before): (Vec<String>, Vec<String>) = (Vec::new(), Vec::new());
    for step in steps(&readme, heading) {
        let suggests = |lines: &[String]| lines.iter().any(|line| line.contains(&step.command));
        assert!(
            suggests(&before) || !suggests(&shown),
            "`{}` is not what the output suggests: {before:#?}",
            step.command
        );
        let output = shell.run(&step.command);
        let mut rest = output.iter();
        for expected in &step.expected {
            assert!(
                rest.any(|line| shows(line, expected)),
                "`{}` does not show\n{expected}\nbut\n{}",
                step.command,
                output.join("\n")
            );
        }
        before.extend(output);
        shown.extend(step.expected);
    }
}

#[test]
fn the_path_of_a_cluster_that_survives() {
    follow("readme-1", "README.md", "See a cluster survive");
}

#[test]
fn the_path_of_a_learner() {
    follow("readme-4", "README.md", "Learn it in a lab");
}

#[test]
fn the_path_of_a_site() {
    if plait_tests::need::site() {
        follow("readme-5", "docs/your-application.md", "Run a whole site");
    }
}

#[test]
fn the_path_of_an_application() {
    follow("readme-2", "docs/your-application.md", "Ask what happens to your application");
}

#[test]
fn the_path_of_a_consistency_claim() {
    follow("readme-3", "docs/simulator.md", "Test a consistency claim");
}

#[test]
fn output_is_compared_without_its_numbers() {
    assert!(shows("  longest pause  0.44 s, when n1 was killed", "longest pause 1.2 ms, when n1 was killed"));
    assert!(shows("✔ Valid: 2,875 looks.", "✔ Valid: … looks."));
    assert!(!shows("n2 is killed", "n2 is paused"));
}
