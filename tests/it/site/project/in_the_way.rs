//! Each place at which a project writes or removes something, with a user's file in the way.

use super::{APP, LIMIT, Project};
use plait_tests::cluster::run;
use plait_tests::need;
use std::fs;
use std::path::Path;
use std::process::Command;

fn put(path: &Path) {
    fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
    fs::write(path, "mine").expect("a file");
}

#[track_caller]
fn is_kept(path: &Path) {
    assert_eq!(fs::read_to_string(path).ok().as_deref(), Some("mine"), "{}", path.display());
}

#[test]
fn a_project_takes_no_directory_or_cluster_that_only_has_its_name() {
    if !need::program("git") {
        return;
    }
    let project = Project::new();
    let home = &project.site.home;

    let file = home.join("taken/pub/index.php");
    put(&file);
    project.site.plait(&["project", "init", "taken"]).refused(2);
    is_kept(&file);

    let file = home.join(".projects/my-shop/building/notes");
    put(&file);
    assert!(project.plait("deploy").refused(6).err.contains("is in the way"));
    is_kept(&file);
    fs::remove_dir_all(home.join(".projects")).expect("it is ours");

    project.on("integration", "up --set nodes=1").ok();
    assert!(project.plait("environment down --wipe").refused(6).err.contains("never been deployed"));
    project.sql("integration", "SELECT 1").ok();
}

/// ece-tools kills what this search finds.
pub(super) fn only_the_own_store_is_found(project: &Project) {
    const JOB: [&str; 3] = ["-c", "read -r line", "bin/magento cron:run"];
    const SEARCH: &str = r#"php -r 'sleep(60);' bin/magento cron:run >/dev/null 2>&1 &
until found=$(pgrep -U "$(id -u)" -f "bin/magento +(cron:run|queue:consumers:start)"); do :; done
kill $!; echo $! $found"#;

    let mut foreign =
        Command::new("sh").args(JOB).stdin(std::process::Stdio::piped()).spawn().expect("a shell");
    let script = project.site.home.join("search.sh");
    fs::write(&script, SEARCH).expect("a file");
    let words =
        ["--name", "my-shop-integration", "site", "exec", "--", "sh", script.to_str().expect("UTF-8")];
    let found = project.site.plait(&words).ok().out;

    let pids: Vec<&str> = found.split_whitespace().collect();
    assert!(pids.len() == 2 && pids[0] == pids[1], "{found}, beside {}", foreign.id());
    foreign.wait().expect("it ends with its input");
}

pub(super) fn a_deploy_keeps_what_it_has_not_made(project: &Project) {
    let (home, site) = (&project.site.home, project.site.home.join("my-shop-integration/site"));
    let beside_builds =
        ["a", "b", "c"].map(|name| home.join(format!(".projects/my-shop/builds/{name}/notes")));
    let mine =
        [&beside_builds[..], &[site.join("releases/copy/notes"), project.dir.join("untracked")]].concat();
    let ship = |text: &str| {
        fs::create_dir_all(project.dir.join("var")).expect("a directory");
        ["var/saved", "var/unchanged"].iter().for_each(|path| project.write(path, text));
    };

    ship("first");
    project.commit(2);
    project.plait("deploy").ok();
    let shared = home.join("my-shop-integration/files/n1/var");
    put(&shared.join("saved"));

    // The deploy comes from a hook of Git, and its own hook uses Git too.
    ship("second");
    project.edit(APP, "mkdir -p init/var/a", "(git clean -fdq || :) && mkdir -p init/var/a");
    project.commit(3);
    mine.iter().for_each(|path| put(path));
    let mut deploy = project.command("deploy");
    deploy.env("GIT_DIR", project.dir.join(".git")).env("GIT_WORK_TREE", &project.dir);
    assert!(run(&mut deploy, LIMIT).ok().err.contains("files rm var/saved"));
    mine.iter().for_each(|path| is_kept(path));
    for (line, unchanged) in [("environment ls", "second"), ("deploy --rollback", "first")] {
        project.plait(line).ok();
        is_kept(&shared.join("saved"));
        assert_eq!(fs::read_to_string(shared.join("unchanged")).expect("a file"), unchanged);
    }

    // The branch `shop-integration` of a project `my` has the name of this cluster.
    project.site.plait(&["project", "init", "my"]).ok();
    let mut wipe = project.command("environment down shop-integration --wipe");
    assert!(run(wipe.current_dir(home.join("my")), LIMIT).refused(6).err.contains("of the project my-shop"));

    let replace = "chmod u+w pub && rm pub/media && mkdir pub/media && printf mine >pub/media/upload";
    project.edit(APP, "sh phase.sh post", replace);
    project.commit(4);
    for _ in 0..2 {
        assert!(project.plait("deploy").refused(1).err.contains("a hook has removed the mount pub/media"));
        project.on("integration", "site exec -- test -L pub/media").ok();
    }
    (1..=2).for_each(|number| is_kept(&site.join(format!("left-by-hook/{number}/pub/media/upload"))));
}
