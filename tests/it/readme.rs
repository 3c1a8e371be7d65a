//! Tests the README and the guides: each console block is executed and must print the output shown there.
//!
//! A line that begins with `$` is typed into a shell. The lines below it must appear in the output in the
//! same order, possibly with other lines in between (`matching` compares them). A comment `<!-- varies: 702 1217 -->` in
//! the section names the numbers that differ from run to run. A command must end with exit code 0, or with the one that its
//! comment names, as in `# exit code 1`. Each command runs as printed, on the test's own ports. If the output shown before it suggests the
//! command, the real output must suggest the very same one. A block that "Save it as `NAME`" follows is written to that file.

mod matching;

use matching::shows;
use plait_tests::cluster::{Cluster, binary, generous, run};
use plait_tests::ports::Ports;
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
    exit_code: i32,
    expected: Vec<String>,
}

/// The text below a heading.
fn section<'a>(page: &'a str, heading: &str) -> &'a str {
    let (_, rest) = page.split_once(&format!("\n## {heading}\n")).expect("the page has this heading");
    rest.split("\n## ").next().expect("a section has a text")
}

/// The files that a section tells its reader to save, each with its name.
fn saved_files(section: &str) -> Vec<(&str, &str)> {
    let pieces: Vec<&str> = section.split("```").collect();
    let mut files = Vec::new();
    for pair in pieces.windows(2) {
        if let Some(rest) = pair[1].trim_start().strip_prefix("Save it as `") {
            let (name, _) = rest.split_once('`').expect("the name ends");
            let (_, content) = pair[0].split_once('\n').expect("a block has lines");
            files.push((name, content));
        }
    }
    files
}

fn varying_numbers(section: &str) -> Vec<String> {
    let lists = section.lines().filter_map(|line| line.strip_prefix("<!-- varies:")?.strip_suffix("-->"));
    lists.flat_map(str::split_whitespace).map(str::to_owned).collect()
}

/// All steps of the console blocks in a section.
fn steps(section: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for block in section.split("```console\n").skip(1) {
        for line in block.split("```").next().unwrap_or_default().lines() {
            match (line.strip_prefix("$ "), steps.last_mut()) {
                (Some(typed), _) => {
                    let (command, comment) = typed.split_once("  #").unwrap_or((typed, ""));
                    let exit_code =
                        comment.strip_prefix(" exit code ").map_or(0, |code| code.parse().expect("a number"));
                    steps.push(Step { command: command.trim().to_owned(), exit_code, expected: Vec::new() });
                }
                (None, Some(step)) if !line.trim().is_empty() => step.expected.push(line.to_owned()),
                _ => {}
            }
        }
    }
    assert!(!steps.is_empty(), "the section has something to type");
    steps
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
        let mut command = generous("bash");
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
        // A bare `wait` hides the exit code of the command that it has waited for.
        writeln!(stdin, "exec 2>&1; wait() {{ builtin wait $!; }}").expect("bash reads");
        let (send, lines) = channel();
        let stdout = BufReader::new(child.stdout.take().expect("it is piped"));
        std::thread::spawn(move || stdout.lines().map_while(Result::ok).all(|line| send.send(line).is_ok()));
        Shell { child, stdin, lines, home: cluster.home.join("home") }
    }

    /// Types a command and returns its exit code and its output.
    fn run(&mut self, command: &str) -> (i32, Vec<String>) {
        writeln!(self.stdin, "{command}\necho \"{MARK} $?\"").expect("bash reads");
        let mut output = Vec::new();
        loop {
            let line = self.lines.recv_timeout(COMMAND_MAX);
            let line = line.unwrap_or_else(|why| panic!("`{command}`: {why} after {output:#?}"));
            if let Some(code) = line.strip_prefix(MARK) {
                return (code.trim().parse().expect("an exit code"), output);
            }
            output.push(line);
        }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
        let _may_be_gone = run(
            Command::new(binary("plait")).args(["lab", "reset"]).env("PLAIT_HOME", &self.home),
            COMMAND_MAX,
        );
        if Path::new(&self.home).join("default").exists() {
            let _may_be_gone = run(
                Command::new(binary("plait")).args(["down", "--wipe"]).env("PLAIT_HOME", &self.home),
                COMMAND_MAX,
            );
        }
    }
}

/// The pages show the ports of the default block, which begins at 13300.
fn with_ports_from(base: u16, text: &str) -> String {
    text.replace("127.0.0.1:133", &format!("127.0.0.1:{}", base / 100))
}

/// `plait compare` ignores `PLAIT_PORT_BASE`, and could choose the ports that another test is about to use.
fn within_ports_from(base: u16, command: &str) -> String {
    command.replace("plait compare ", &format!("plait compare --port-base {base} "))
}

fn read(page: &str) -> String {
    std::fs::read_to_string(root().join(page)).expect("the page is in the tree")
}

fn follow(test: &str, page: &str, heading: &str) {
    follow_text(test, section(&read(page), heading));
}

fn follow_text(test: &str, section: &str) {
    // A lab takes the block after the cluster's.
    let (ports, mut cluster) = (Ports::take(2), Cluster::new(test));
    cluster.base = ports.base;
    std::os::unix::fs::symlink(root().join("tests"), cluster.home.join("tests"))
        .expect("the examples can be linked");
    let mut shell = Shell::new(&cluster);
    let (mut shown, mut before): (Vec<String>, Vec<String>) = (Vec::new(), Vec::new());
    for (name, content) in saved_files(section) {
        std::fs::write(cluster.home.join(name), content).expect("the file can be saved");
    }

    let varying = varying_numbers(section);
    for step in steps(section) {
        let suggests = |lines: &[String]| lines.iter().any(|line| line.contains(&step.command));
        assert!(
            suggests(&before) || !suggests(&shown),
            "`{}` is not what the output suggests: {before:#?}",
            step.command
        );
        let lacks_mounts =
            step.command.contains("$PLAIT_FILES") && shell.run("test -d \"$PLAIT_FILES/n1/pub\"").0 != 0;
        if !plait_tests::need::met("fuse", !lacks_mounts, "can't be used here") {
            return;
        }

        let (exit_code, output) = shell.run(&within_ports_from(cluster.base, &step.command));
        let lacks_real_services = exit_code == 5 && step.command.contains("--real");
        if !plait_tests::need::met("real", !lacks_real_services, &format!("can't run here: {output:?}")) {
            return;
        }
        assert_eq!(exit_code, step.exit_code, "the exit code of `{}`: {output:#?}", step.command);

        let mut rest = output.iter();
        for expected in &step.expected {
            assert!(
                rest.any(|line| shows(line, &with_ports_from(cluster.base, expected), &varying)),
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
fn the_example_of_a_reading() {
    follow("readme-6", "docs/reference/readings.md", "An example");
}

#[test]
fn the_path_of_a_cluster_that_survives() {
    follow("readme-1", "README.md", "See a cluster survive");
}

#[test]
fn the_tutorial() {
    if plait_tests::need::program("pytest") {
        follow_text("readme-tutorial", &read("docs/tutorial.md"));
    }
}

#[test]
fn a_load_survives_a_kill() {
    follow("readme-load", "docs/guides/faults.md", "A load");
}

#[test]
fn a_failure_replays_from_its_seed() {
    follow("readme-9", "docs/guides/simulator.md", "Replay a failure from its seed");
}

#[test]
fn a_scenario_is_explored() {
    follow("readme-scenario", "README.md", "Run your own transactions under faults");
}

#[test]
fn the_race_of_two_operations() {
    follow("readme-rival", "docs/guides/sweep.md", "Races between two operations");
}

#[test]
fn the_path_of_a_sweep() {
    if plait_tests::need::program("mariadb") {
        follow("readme-7", "docs/guides/sweep.md", "From a finding to its repair");
    }
}

#[test]
#[ignore = "nightly"]
fn the_path_of_a_comparison() {
    follow("readme-8", "docs/guides/real.md", "Compare with the real Galera");
}

#[test]
fn the_path_of_a_learner() {
    follow("readme-4", "docs/learn/labs.md", "A first lab");
}

#[test]
fn the_path_of_a_site() {
    if plait_tests::need::site() {
        follow("readme-5", "docs/guides/faults.md", "Run a whole site");
    }
}

#[test]
fn the_path_of_an_application() {
    follow("readme-2", "docs/guides/faults.md", "A drill");
}

#[test]
#[ignore = "nightly"]
fn the_path_of_a_consistency_claim() {
    follow("readme-3", "docs/guides/simulator.md", "Test a consistency claim");
}
