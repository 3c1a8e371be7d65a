//! Each step of a deploy and of a sync fails, and is killed.

use super::{Project, fetch, numbers, stage};
use crate::operations::{Broken, KILL, each_step};
use serde_json::json;
use std::cell::Cell;

/// The release that answers a visitor. The request fails if it is held.
fn serves(project: &Project, environment: &str) -> u32 {
    numbers(&fetch(&format!("{}probe.php", project.url(environment)), &[]))[1]
}

#[test]
#[ignore = "nightly"]
fn each_step_of_a_deploy_fails_and_is_killed() {
    let project = Project::new();
    project.commit(1);
    if !project.up("integration") {
        return;
    }
    let (serving, newest) = (Cell::new(1), Cell::new(1));
    let deploy = || {
        newest.set(newest.get() + 1);
        project.commit(newest.get());
        project.command("deploy")
    };
    let steps = each_step(&project.site.home, deploy, |step| {
        if ["post_deploy", "page"].contains(&step) {
            serving.set(newest.get());
        }
        assert_eq!(serves(&project, "integration"), serving.get(), "{step}");
    });
    assert_eq!(steps, "build release hold deploy switch post_deploy page");
    let back = || project.command("deploy --rollback");
    let steps =
        each_step(&project.site.home, back, |_| assert_eq!(serves(&project, "integration"), newest.get()));
    assert_eq!((steps.as_str(), serves(&project, "integration")), ("release hold switch", serving.get()));

    // This is the state in which release 5a30c59 leaves a killed deploy.
    let (site, tip) =
        (project.site.home.join("my-shop-integration/site"), project.git(&["rev-parse", "HEAD"]));
    std::fs::remove_dir_all(project.site.home.join(".operations")).expect("it is ours");
    std::fs::remove_file(site.join("gate")).expect("it is open");
    let old = json!({ "unfinished": { "commit": tip, "backup": null }, "previous": null }).to_string();
    std::fs::write(site.join("deploy.json"), &old[1..]).expect("a file");
    assert!(project.plait("deploy").refused(6).err.contains("deploy.json is damaged"));
    assert!(project.plait("environment ls").ok().err.contains("deploy.json is damaged"));
    std::fs::write(site.join("deploy.json"), old).expect("a file");
    assert_eq!(project.view("integration")["unfinished"], tip);
    assert_eq!(project.plait("deploy --rollback --json").ok().json()["has_switched"], false);
    assert_eq!(serves(&project, "integration"), serving.get());
    assert!(project.view("integration")["unfinished"].is_null());
}

/// Production serves release 1 and has the table `live`. Staging serves release 2.
fn ready_for_a_sync() -> Option<Project> {
    let project = Project::new();
    project.edit(super::APP, "    post_deploy: sh phase.sh post\n", "");
    stage(&project, 1);
    project.git(&["branch", "-f", "production", "staging"]);
    if !project.up("production staging") {
        return None;
    }
    stage(&project, 2);
    project.plait("deploy staging").ok();
    // Staging's branch is ahead of its release.
    stage(&project, 3);
    project.sql("production", "CREATE TABLE live (id INT PRIMARY KEY)").ok();
    Some(project)
}

#[test]
#[ignore = "nightly"]
fn staging_keeps_its_code_and_data_if_a_sync_is_killed_in_its_deploy() {
    let Some(project) = ready_for_a_sync() else { return };
    let sync = Broken::at(&project.site.home, project.command("environment sync"), 11, KILL);
    assert_eq!(sync.expect("it has this step").end(), "deploy");

    assert_eq!(["staging", "production"].map(|name| serves(&project, name)), [2, 1]);
    assert!(project.sql("staging", "SELECT * FROM live").err.contains("1146"));
}

#[test]
#[ignore = "nightly"]
fn staging_keeps_its_code_whichever_step_of_a_sync_ends_it() {
    let Some(project) = ready_for_a_sync() else { return };
    let steps = each_step(
        &project.site.home,
        || project.command("environment sync"),
        |step| {
            assert_eq!(["staging", "production"].map(|name| serves(&project, name)), [2, 1], "{step}");
            assert_eq!(
                project.sql("staging", "SELECT * FROM live").code == Some(0),
                step == "page",
                "{step}"
            );
            if step == "switch" {
                // Staging's own way back has stayed too.
                project.plait("deploy staging --rollback").ok();
                assert_eq!(serves(&project, "staging"), 1);
                project.git(&["branch", "-f", "staging", "integration~"]);
                project.plait("deploy staging").ok();
                project.git(&["branch", "-f", "staging", "integration"]);
            }
        },
    );
    assert_eq!(steps, "build pin store fetch ids load place start release hold deploy switch page");
    assert_eq!(serves(&project, "staging"), 2);
}

#[test]
#[ignore = "nightly"]
fn a_project_behaves_as_the_guides_of_the_cloud_say() {
    super::settings::a_project_behaves_as_the_guides_of_the_cloud_say();
}
