//! Drivers work under a sweep with their defaults, and the examples for other languages pass.

use super::{accept_silence, shop, sweep, verdict};
use plait_tests::cluster::{Cluster, binary, generous, run};
use plait_tests::tree::root;
use plait_tests::{http, need, wait};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(300);

/// An application whose connections outlive an order.
struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Sweeps the application that `server` runs at this port, with and without a key for its orders.
fn finds_only_the_fault(cluster: &Cluster, server: &mut Command, port: u16, drivers: &[&str]) {
    let variables = cluster.plait(&["env", "--json"]).ok().json()["variables"].take();
    let variables =
        variables.as_object().unwrap().iter().map(|(name, value)| (name, value.as_str().unwrap()));
    let _server = Server(server.envs(variables).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    accept_silence(cluster);

    for driver in drivers {
        // The sweep then finds connections that are open already.
        wait::until("it serves", WAIT_MAX, || {
            http::get(port, &format!("/{driver}/plain/first")).map_err(|e| e.to_string())
        });
        let command = |keyed: &str| {
            format!("curl -fsS --noproxy '*' http://127.0.0.1:{port}/{driver}/{keyed}/$PLAIT_ORDER")
        };

        let swept = verdict(&sweep(cluster, &command("plain"), &[]), 1);
        assert_eq!(swept["violations"].as_array().map(Vec::len), Some(1), "{driver}: {swept:#}");
        assert!(
            swept["sentence"]
                .to_string()
                .to_lowercase()
                .contains("answer to `commit` of `insert into orders (name) values (?)` is lost"),
            "{driver}: {swept:#}"
        );
        for shape in ["INSERT INTO orders (name) VALUES (?)", "INCR visits", "EXEC"] {
            assert!(swept["recorded"].to_string().contains(shape), "{driver}: {shape}");
        }
        verdict(&sweep(cluster, &command("keyed"), &[]), 0);
    }
}

#[test]
#[ignore = "nightly"]
fn pdo_mysqli_and_phpredis() {
    if need::program("php") && need::program("curl") {
        let (cluster, mut php) = (shop("sweep-php"), Command::new("php"));
        let port = cluster.base + 99;
        php.args(["-S", &format!("127.0.0.1:{port}")]).arg(root().join("tests/it/sweep/server.php"));
        finds_only_the_fault(&cluster, &mut php, port, &["pdo", "mysqli"]);
    }
}

#[test]
#[ignore = "nightly"]
fn mysql2_and_ioredis() {
    let dir = root().join("tests/console");
    if need::met("mysql2", dir.join("node_modules/mysql2").exists(), "is not installed")
        && need::program("curl")
    {
        let (cluster, mut node) = (shop("sweep-node"), Command::new("node"));
        let port = cluster.base + 99;
        finds_only_the_fault(
            &cluster,
            node.arg(dir.join("checkout-server.js")).arg(port.to_string()),
            port,
            &["node"],
        );
    }
}

fn example_passes(dir: &str, command: &[&str], summary: &str) {
    if need::program(command[0]) {
        let mut plait = generous(binary("plait"));
        plait.args(["run", "--"]).args(command).current_dir(root().join("tests/examples").join(dir));
        let ran = run(plait.env("PYTHONDONTWRITEBYTECODE", "1"), WAIT_MAX).ok();
        assert!(ran.out.contains(summary), "{ran}");
    }
}

#[test]
#[ignore = "nightly"]
fn the_example_for_pytest() {
    example_passes("pytest", &["pytest", "-p", "no:cacheprovider", "test_checkout.py"], "4 passed");
}

#[test]
fn the_chaos_tests_for_pytest() {
    example_passes("pytest", &["pytest", "-p", "no:cacheprovider", "test_chaos.py"], "3 passed");
}

#[test]
fn the_fixture_for_pytest_holds_and_lists_requests() {
    if need::program("pytest") {
        let mut pytest = generous("pytest");
        pytest
            .args(["-p", "no:cacheprovider", "test_race.py"])
            .current_dir(root().join("tests/examples/pytest"));
        let ran =
            run(pytest.env("PLAIT", binary("plait")).env("PYTHONDONTWRITEBYTECODE", "1"), WAIT_MAX).ok();
        assert!(ran.out.contains("2 passed"), "{ran}");
    }
}

#[test]
fn the_example_for_phpunit() {
    example_passes("phpunit", &["phpunit", "--do-not-cache-result", "CheckoutTest.php"], "OK (2 tests");
}
