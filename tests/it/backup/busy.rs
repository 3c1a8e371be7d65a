//! A backup waits for a repository that another restic has locked, and turns to another node if one fails.

use super::{Home, LIMIT, Server};
use plait_tests::cluster::{Process, binary, run};
use plait_tests::wait;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

#[test]
fn a_backup_waits_for_a_check_of_its_repository() {
    let Some(home) = Home::up() else { return };
    home.create();
    let (repository, mut check) = (home.backups().join("repository"), Command::new("restic"));
    check.env("RESTIC_REPOSITORY", &repository).env("RESTIC_PASSWORD_FILE", home.backups().join("key"));
    let check = Server::start(check.args(["--no-cache", "check", "--read-data", "--limit-download", "1"]));
    wait::until("the check has its lock", LIMIT, || {
        let mut locks = std::fs::read_dir(repository.join("locks")).map_err(|e| e.to_string())?.flatten();
        locks.find(|lock| lock.file_name().len() == 64).ok_or("no lock".into())
    });
    Process::of(check.0.id()).expect("it runs").signal(libc::SIGSTOP);

    let mut create = home.command(&["backup", "create"]);
    let mut create =
        Server(create.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("plait starts"));
    let mut said = BufReader::new(create.0.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    assert!(said.any(|line| line.contains("another restic")));
    drop(check);
    let rest: Vec<String> = said.collect();
    assert!(create.0.wait().expect("it ends").success(), "{rest:?}");
    assert_eq!(home.json(&["backup", "ls"])["backups"].as_array().map(Vec::len), Some(2));
}

#[test]
fn only_the_loss_of_the_node_has_the_exit_code_after_which_another_is_asked() {
    let Some(home) = Home::up() else { return };
    let dump = || {
        let mut command = Command::new(binary("plait-node"));
        command.args(["backup", "dump", "default/run/n3.toml", "the node/is/a/file"]);
        run(command.current_dir(&home.dir), LIMIT)
    };
    std::fs::write(home.dir.join("the node"), "").expect("a file");
    let unwritable = dump();
    assert_eq!(unwritable.code, Some(5), "{}", unwritable.err);
    home.plait(&["kill", "n3"]).ok();
    let lost = dump();
    assert_eq!(lost.code, Some(4), "{}", lost.err);
}
