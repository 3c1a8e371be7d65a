//! Opens what the releases wrote around the nodes: a site, a backup, a project's environment and a lab's result.

use plait_tests::cluster::{Ran, binary, generous, run};
use plait_tests::need;
use plait_tests::ports::Ports;
use plait_tests::tree::root;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(300);
/// Unpacks the fixture $1 here, with the ports from $2 on.
const UNPACK: &str = r#"set -e
tar -xzf "$1" --no-same-owner --transform "s|@HOME@|$PWD|"
grep -rlIF @HOME@ . | xargs sed -i "s|@HOME@|$PWD|g"
sed -i "s/^port_base = .*/port_base = $2/" default/cluster.toml
sed -i "s/^port_base = .*/port_base = $(($2 + 100))/" shop-staging/cluster.toml
"#;

struct Home(PathBuf);

impl Home {
    fn run(&self, program: impl AsRef<std::ffi::OsStr>, line: &str) -> Ran {
        let mut command = generous(program);
        command.args(line.split(' ')).current_dir(self.0.join("shop")).env("PLAIT_HOME", &self.0);
        run(command.env_remove("PLAIT_NAME").env_remove("PLAIT_PORT_BASE"), LIMIT)
    }

    #[track_caller]
    fn plait(&self, line: &str) -> String {
        self.run(binary("plait"), line).ok().out
    }

    /// Checks the word in all three services of a cluster, and that its shop has products.
    #[track_caller]
    fn serves(&self, name: &str, base: u16, word: &str) {
        let page = |path| {
            self.run("curl", &format!("-fsS --noproxy * http://127.0.0.1:{}/{path}", base + 80)).ok().out
        };
        assert!(self.plait(&format!("--name {name} sql -e SELECT*FROM/**/marks")).contains(word));
        assert!(self.plait(&format!("--name {name} cache GET mark")).contains(word));
        assert_eq!(page("media/mark.txt").trim(), word);
        assert!(page("").contains("/product/"));
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        for name in ["default", "shop-staging"] {
            let _may_be_gone = self.run(binary("plait"), &format!("down --wipe --name {name}"));
        }
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

#[test]
fn the_site_backup_project_and_labs_of_5a30c59_open_whole() {
    opens_whole("5a30c59");
}

#[test]
fn the_site_backup_project_and_labs_of_33cc512_open_whole() {
    opens_whole("33cc512");
}

#[test]
fn the_site_backup_project_and_labs_of_9c9d5b9_open_whole() {
    opens_whole("9c9d5b9");
}

#[test]
fn the_site_backup_project_and_labs_of_c83cee4_open_whole() {
    let Some(results) = opens_whole("c83cee4") else { return };
    assert!(results.contains("not passed: ") && results.contains("stored twice"), "{results}");
}

#[test]
fn the_site_backup_project_and_labs_of_cf5ece9_open_whole() {
    let Some(results) = opens_whole("cf5ece9") else { return };
    assert!(results.contains("not passed: ") && results.contains("stored twice"), "{results}");
}

#[test]
fn the_site_backup_project_and_labs_of_572db7e_open_whole() {
    let Some(results) = opens_whole("572db7e") else { return };
    assert!(results.contains("not passed: ") && results.contains("stored twice"), "{results}");
}

#[test]
fn the_site_backup_project_and_labs_of_6db6351_open_whole() {
    let Some(results) = opens_whole("6db6351") else { return };
    assert!(results.contains("not passed: ") && results.contains("stored twice"), "{results}");
}

/// Returns the exported results of the labs, or `None` if the test is skipped.
fn opens_whole(commit: &str) -> Option<String> {
    if !(need::site() && need::on_path("restic")) {
        return None;
    }
    let (ports, dir) =
        (Ports::take(2), std::env::temp_dir().join(format!("plait-home-{}-{commit}", std::process::id())));
    std::fs::create_dir(&dir).expect("a temporary directory");
    let mut unpack = Command::new("sh");
    unpack
        .args(["-c", UNPACK, "sh"])
        .arg(root().join(format!("tests/fixtures/releases/{commit}-home.tar.gz")));
    run(unpack.arg(ports.base.to_string()).current_dir(&dir), LIMIT).ok();
    let home = Home(dir);

    assert!(home.plait("lab ls").lines().any(|line| line.starts_with("01-ids") && line.ends_with("passed")));
    home.plait("lab export results.md");
    let results = std::fs::read_to_string(home.0.join("shop/results.md")).expect("it was written");
    assert!(results.contains("1, 2, 3, 4") && results.contains("'Cem'"), "{results}");

    home.plait("site up");
    home.serves("default", ports.base, "newest");
    home.plait("backup restore latest --replace");
    home.plait("site up");
    home.serves("default", ports.base, "backed-up");
    home.plait("down");

    home.plait("environment up staging");
    home.serves("shop-staging", ports.base + 100, "staged");
    assert!(home.plait("deploy staging --json").contains("\"is_build_reused\""));
    home.serves("shop-staging", ports.base + 100, "staged");
    Some(results)
}
