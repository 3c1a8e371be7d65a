//! Tests of the supervisor over its socket. A shell script replaces the node. The script either runs until
//! its standard input closes, or exits immediately. It reads the exit code from a file next to the node's
//! configuration.

use super::talk::{Ask, NodeView, deed, view};
use super::*;
use crate::fail::Code;
use crate::home;
use plait_library::LinkRule;
use plait_tests::ports::Ports;
use std::os::unix::fs::PermissionsExt;
use std::sync::atomic::{AtomicU32, Ordering};
use talk::NodeState;

const SCRIPT: &str = r#"#!/bin/bash
# plait-node --config FILE --lifeline --last-words FILE
ends="$2.ends"
if [ -s "$ends" ]; then code=$(head -n 1 "$ends"); sed -i 1d "$ends"; exit "$code"; fi
trap 'exit 0' TERM
while read -t 0.05 line || [ $? -gt 128 ]; do
  if [ "$line" = keep ]; then while :; do sleep 0.05; done; fi
done
"#;

const PATIENCE: Duration = Duration::from_secs(10);

struct World {
    place: Place,
    program: PathBuf,
    n1: Slot,
    _ports: Ports,
}

impl World {
    /// Starts a supervisor with its own directory and port block.
    async fn new() -> (World, tokio::task::JoinHandle<Res<()>>) {
        let world = World::made();
        let server = world.successor();
        world.wait(|_| true).await;
        (world, server)
    }

    fn successor(&self) -> tokio::task::JoinHandle<Res<()>> {
        tokio::task::spawn_local(serve(self.place.clone(), self.program.clone(), None, Birth::Successor))
    }

    /// Creates only the directory.
    fn made() -> World {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let n = NEXT.fetch_add(1, Ordering::Relaxed);
        let home = std::env::temp_dir().join(format!("plait-supervise-{}-{n}", std::process::id()));
        let place = Place::new(home.clone(), "t").expect("a name");
        home::make_dir(&place.run()).expect("a directory");
        home::make_dir(&place.dir().join("logs")).expect("a directory");
        let program = home.join("node.sh");
        std::fs::write(&program, SCRIPT).expect("a file");
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).expect("it is ours");
        let ports = Ports::take(1);
        let mut cluster = Cluster::new(ports.base).expect("randomness");
        cluster.born = true;
        cluster.save(&place).expect("it can be written");
        for slot in Slot::ALL {
            home::make_dir(&place.node(slot)).expect("a directory");
            std::fs::write(place.node(slot).join("identity"), "x").expect("a file");
        }
        World { place, program, n1: Slot::ALL[0], _ports: ports }
    }

    async fn wait(&self, holds: impl Fn(&View) -> bool) {
        let deadline = tokio::time::Instant::now() + PATIENCE;
        let mut looks = tokio::time::interval(Duration::from_millis(5));
        loop {
            looks.tick().await;
            match view(&self.place).await {
                Ok(view) if holds(&view) => return,
                seen => assert!(tokio::time::Instant::now() < deadline, "it never came to that: {seen:?}"),
            }
        }
    }

    async fn do_it(&self, ask: Ask) -> Res<talk::Done> {
        deed(&self.place, &ask, PATIENCE).await
    }

    async fn node(&self) -> NodeView {
        view(&self.place).await.expect("it answers").node(self.n1).clone()
    }

    /// Makes the next starts of n1 end at once with these exit codes.
    fn ends_with(&self, codes: &[i32]) {
        let path = self.place.node_config(self.n1).with_extension("toml.ends");
        let lines: String = codes.iter().map(|code| format!("{code}\n")).collect();
        std::fs::write(path, lines).expect("a file");
    }

    async fn over(self, server: tokio::task::JoinHandle<Res<()>>) {
        self.do_it(Ask::Down).await.expect("it ends");
        server.await.expect("it does not panic").expect("it ends well");
        assert!(!self.place.socket().exists() && !self.place.pids().exists());
        std::fs::remove_dir_all(&self.place.home).expect("it is ours");
    }
}

/// A supervisor in its own thread. A test can stop it without any clean-up, to simulate a kill.
struct Mortal {
    end: tokio::sync::oneshot::Sender<()>,
    thread: std::thread::JoinHandle<()>,
}

impl Mortal {
    fn new(world: &World) -> Mortal {
        let (end, ended) = tokio::sync::oneshot::channel::<()>();
        let (place, program) = (world.place.clone(), world.program.clone());
        let life = || {
            local(async {
                tokio::select! {
                    _ = serve(place, program, None, Birth::Successor) => {}
                    _ = ended => {}
                }
            });
        };
        Mortal { end, thread: std::thread::spawn(life) }
    }

    fn dies(self) {
        self.end.send(()).expect("it runs");
        self.thread.join().expect("it does not panic");
    }
}

fn local<F: Future<Output = ()>>(test: F) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    tokio::task::LocalSet::new().block_on(&runtime, test);
}

#[test]
fn what_was_told_to_end_is_not_a_crash_and_what_was_not_is() {
    local(async {
        let (world, server) = World::new().await;
        let slot = world.n1;
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts");
        world.do_it(Ask::Kill { slot }).await.expect("it ends");
        assert_eq!(world.node().await.state, NodeState::Killed);
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts again");
        world.do_it(Ask::Stop { slot, patience_ms: 5000 }).await.expect("it ends");
        assert_eq!(world.node().await.state, NodeState::Stopped);
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts again");
        let pid = world.node().await.pid.expect("it runs");
        Process::now(pid).expect("it runs").signal(rustix::process::Signal::KILL);
        world.wait(|view| view.node(slot).state == NodeState::Crashed).await;
        let crashed = world.node().await;
        assert!(crashed.exit.expect("it ended").contains("SIGKILL"));
        assert!(crashed.restarts && crashed.pid.is_none(), "it is started again after a pause");
        world.wait(|view| view.node(slot).state == NodeState::Running).await;
        assert_eq!(world.node().await.crashes, 1, "a crash stays visible");
        world.over(server).await;
    });
}

#[test]
fn what_people_did_is_written_down_before_what_came_of_it() {
    local(async {
        let (world, server) = World::new().await;
        let slot = world.n1;
        world.do_it(Ask::Kill { slot }).await.expect_err("it does not run yet");
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts");
        world.do_it(Ask::Pause { slot }).await.expect("it pauses");
        world.do_it(Ask::Resume { slot }).await.expect("it goes on");
        world.do_it(Ask::Kill { slot }).await.expect("it ends");
        let events = crate::events::read(&world.place, 0);
        let names: Vec<&str> = events.iter().map(|event| event.name.as_str()).collect();
        assert_eq!(names, ["process_started", "paused", "resumed", "killed", "process_ended"]);
        world.over(server).await;
    });
}

#[test]
fn a_paused_node_is_neither_started_nor_left_behind() {
    local(async {
        let (world, server) = World::new().await;
        let slot = world.n1;
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts");
        world.do_it(Ask::Pause { slot }).await.expect("it pauses");
        let fail =
            world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect_err("it is there");
        assert_eq!(fail.code, Code::WrongState);
        let pid = world.node().await.pid.expect("it is there");
        let process = Process::now(pid).expect("it is there");
        world.over(server).await;
        assert!(!process.alive(), "it was frozen and ended all the same");
    });
}

#[test]
fn a_node_that_moved_its_state_aside_is_started_once() {
    local(async {
        let (world, server) = World::new().await;
        let slot = world.n1;
        world.ends_with(&[75]);
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts");
        world.wait(|view| view.node(slot).starts == 2 && view.node(slot).state == NodeState::Running).await;
        world.do_it(Ask::Kill { slot }).await.expect("it ends");
        // After two consecutive exits with code 75 (a request to restart with no data), the node is not restarted.
        world.ends_with(&[75, 75, 75]);
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts");
        world.wait(|view| view.node(slot).starts == 4 && view.node(slot).state == NodeState::Crashed).await;
        assert!(world.node().await.exit.expect("it ended").contains("75"));
        world.over(server).await;
    });
}

#[test]
fn a_crash_loop_comes_to_an_end() {
    local(async {
        let (world, server) = World::new().await;
        let slot = world.n1;
        world.ends_with(&[70, 70, 70, 70, 70]);
        // The third restart would come after 8 s. The node is stopped before that, and must stay stopped.
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts");
        world.wait(|view| view.node(slot).crashes == 3 && view.node(slot).restarts).await;
        world.do_it(Ask::Stop { slot, patience_ms: 5000 }).await.expect("it stays down");
        let node = world.node().await;
        assert_eq!((node.state, node.restarts, node.starts), (NodeState::Stopped, false, 3));
        world.over(server).await;
    });
}

#[test]
fn a_successor_takes_over_nodes_faults_and_what_was_known() {
    local(async {
        let world = World::made();
        let first = Mortal::new(&world);
        world.wait(|_| true).await;
        let [n1, n2, n3] = Slot::ALL;
        for slot in [n1, n2, n3] {
            world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts");
        }
        world.do_it(Ask::Kill { slot: n3 }).await.expect("it ends");
        world.do_it(Ask::Pause { slot: n2 }).await.expect("it pauses");
        let rule = LinkRule { cut: true, ..LinkRule::default() };
        let ways = crate::faults::ways("n1-n3").expect("links");
        world
            .do_it(Ask::Fault { text: "n1-n3".into(), ways, rule, clocks: Vec::new() })
            .await
            .expect("it stands");
        let before = view(&world.place).await.expect("it answers");
        first.dies();

        let successor = world.successor();
        world.wait(|view| view.faults.len() == 1).await;
        let after = view(&world.place).await.expect("it answers");
        for slot in [n1, n2, n3] {
            let known = |view: &View| (view.node(slot).pid, view.node(slot).state, view.node(slot).starts);
            assert_eq!(known(&after), known(&before), "{slot}");
        }
        world.do_it(Ask::Kill { slot: n1 }).await.expect("it ends though it is nobody's child here");
        let paused = Process::now(after.node(n2).pid.expect("it is there")).expect("it is there");
        world.over(successor).await;
        assert!(!paused.alive());
    });
}

#[test]
fn a_node_whose_directory_is_gone_comes_back_unless_two_are_gone() {
    local(async {
        let (world, server) = World::new().await;
        let slot = world.n1;
        let remove = |slot: Slot| std::fs::remove_dir_all(world.place.node(slot)).expect("it is ours");
        remove(slot);
        world.ends_with(&[74]);
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts");
        world.wait(|view| view.node(slot).starts == 2 && view.node(slot).state == NodeState::Running).await;
        world.do_it(Ask::Stop { slot, patience_ms: 5000 }).await.expect("it ends");
        world.ends_with(&[74]);
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("it starts");
        remove(Slot::ALL[1]);
        world.wait(|view| view.node(slot).is_down()).await;
        let node = world.node().await;
        assert_eq!(node.starts, 3, "it was not started into an empty directory");
        assert!(node.reason().contains("2 of 3 nodes have lost their data"), "{node:?}");
        world.over(server).await;
    });
}

#[test]
fn a_node_that_can_not_start_says_with_which_code() {
    local(async {
        let (world, server) = World::new().await;
        let slot = world.n1;
        world.ends_with(&[6]);
        world.do_it(Ask::Start { slot, alone: false, refill: false }).await.expect("the process starts");
        world.wait(|view| view.node(slot).state == NodeState::Crashed).await;
        assert!(world.node().await.exit.expect("it ended").contains("exit code 6"));
        world.over(server).await;
    });
}

#[test]
fn faults_stand_until_they_are_healed_one_by_one_or_all() {
    local(async {
        let (world, server) = World::new().await;
        let fault = |text: &str| Ask::Fault {
            text: text.into(),
            ways: crate::faults::ways(text).expect("links"),
            rule: LinkRule { cut: true, ..LinkRule::default() },
            clocks: Vec::new(),
        };
        for text in ["n1-n2", "n1>n3", "n2-n3"] {
            world.do_it(fault(text)).await.expect("nodes that don't run need not confirm");
        }
        let fail = world.do_it(Ask::Heal { id: Some("f9".into()) }).await.expect_err("there is none");
        assert_eq!(fail.code, Code::WrongState);
        world.do_it(Ask::Heal { id: Some("f2".into()) }).await.expect("it stands");
        let ids = || async {
            view(&world.place)
                .await
                .expect("it answers")
                .faults
                .iter()
                .map(|f| f.id.clone())
                .collect::<Vec<_>>()
        };
        assert_eq!(ids().await, ["f1", "f3"]);
        assert_eq!(world.do_it(Ask::Heal { id: None }).await.expect("all").faults, ["f1", "f3"]);
        assert!(ids().await.is_empty());
        world.over(server).await;
    });
}

#[test]
fn two_empty_nodes_are_not_started() {
    local(async {
        let (world, server) = World::new().await;
        for slot in [Slot::ALL[0], Slot::ALL[1]] {
            std::fs::remove_dir_all(world.place.node(slot)).expect("it is ours");
        }
        let fail = world
            .do_it(Ask::Start { slot: world.n1, alone: false, refill: false })
            .await
            .expect_err("it could be a lost cluster");
        assert_eq!(fail.code, Code::Unsafe);
        assert!(fail.next.iter().any(|step| step.contains("plait bootstrap --node n3")), "{fail}");
        world.over(server).await;
    });
}

#[test]
fn the_front_door_holds_its_block_and_leads_nowhere_without_a_node() {
    local(async {
        let (world, server) = World::new().await;
        let block = Cluster::load(&world.place).expect("it is there").block();
        assert_eq!(block.taken().map(|(_, port)| port), Some(block.door()));
        let address = crate::ports::local(block.door());
        let client = tokio::net::TcpStream::connect(address).await.expect("it listens");
        world.wait(|view| view.front().connections == 1 && view.front().main.is_none()).await;
        drop(client);
        world.over(server).await;
    });
}
