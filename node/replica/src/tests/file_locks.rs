//! Tests of requests that wait for file locks, and of what a node does for its open files.

use super::*;
use plait_files::op::Hint;
use plait_files::{Answer, Change, Errno, Ino, LastByte, Lock, Request as Ask, Stale};

/// The tree locks directories like files.
const FILE: Ino = Ino(2);

fn byte(owner: u64, at: u64) -> Lock {
    Lock { slot: slot(1), life: 0, owner, pid: 1, flock: false, exclusive: true, from: at, to: at }
}

impl Table {
    /// Hands a request to a node. Nothing is delivered yet.
    fn begin_files(&mut self, node: u8, request: Ask) -> Ticket {
        self.tickets += 1;
        let ticket = Ticket(self.tickets);
        let input = Input::Request { ticket, session: SessionId(0), request: Request::Files(request) };
        self.nodes.get_mut(&slot(node)).expect("it is up").take(self.now, input);
        ticket
    }

    fn files_answer(&self, ticket: Ticket) -> Option<Result<Answer, Errno>> {
        self.replies.get(&ticket).map(|reply| match reply {
            crate::Reply::Files(answer) => answer.clone(),
            other => panic!("{other:?}"),
        })
    }

    fn ask_files(&mut self, node: u8, request: Ask) -> Answer {
        match self.request(node, 0, Request::Files(request)) {
            crate::Reply::Files(Ok(answer)) => answer,
            other => panic!("{other:?}"),
        }
    }

    fn wait_for(&mut self, node: u8, lock: Lock) -> Ticket {
        self.begin_files(node, Ask::Lock { ino: FILE, lock, ticket: Some(lock.owner) })
    }
}

/// Owner `k` holds byte `k`, and waits for the next one. Another owner waits for the cycle without being part of it.
#[test]
fn exactly_one_request_of_a_cycle_is_refused() {
    for (nodes, at_once) in [&[1, 1][..], &[2, 3], &[3, 1, 2], &[1, 2, 1, 2, 3]]
        .into_iter()
        .flat_map(|nodes| [(nodes, true), (nodes, false)])
    {
        let (mut table, owners) = (Table::laid(), nodes.len() as u64);
        for (owner, node) in (0..).zip(nodes.iter().chain(&[2])) {
            table.ask_files(*node, Ask::Lock { ino: FILE, lock: byte(owner, owner), ticket: None });
        }
        let mut tickets = Vec::new();
        for (owner, node) in (0..).zip(nodes) {
            assert!(
                tickets.iter().all(|ticket| table.files_answer(*ticket).is_none()),
                "a chain is no cycle"
            );
            tickets.push(table.wait_for(*node, byte(owner, (owner + 1) % owners)));
            table.pass(Duration::from_millis(if at_once { 0 } else { 100 }));
        }
        tickets.push(table.wait_for(2, byte(owners, 0)));
        table.pass(Duration::from_secs(1));
        let answers: Vec<_> = tickets.iter().filter_map(|ticket| table.files_answer(*ticket)).collect();
        assert_eq!(answers, [Err(Errno::Deadlock)], "{nodes:?}, at once: {at_once}");
        assert_eq!(table.files_answer(tickets[nodes.len()]), None);
    }
}

#[test]
fn a_request_that_follows_a_close_waits_a_moment_for_the_release() {
    let mut table = Table::laid();
    table.ask_files(1, Ask::Lock { ino: FILE, lock: byte(1, 0), ticket: None });
    for releases in [false, true] {
        table.ask_files(
            1,
            Ask::Change { change: Change::Hint(Hint::Closing(FILE)), life: None, by_kernel: true },
        );
        let ticket = table.begin_files(2, Ask::Lock { ino: FILE, lock: byte(2, 0), ticket: None });
        table.pass(Duration::from_millis(50));
        assert_eq!(table.files_answer(ticket), None);
        if releases {
            table.ask_files(1, Ask::Unlock { ino: FILE, lock: byte(1, 0) });
        }
        table.pass(Duration::from_secs(1));
        assert_eq!(
            table.files_answer(ticket),
            Some(if releases { Ok(Answer::Life(1)) } else { Err(Errno::Again) })
        );
    }
}

#[test]
fn a_write_is_confirmed_when_other_kernels_know_of_it_or_had_time_for_it() {
    let mut table = Table::laid();
    let change = Change::CreateUnnamed { parent: FILE, mode: 0o644, umask: 0, uid: 0, gid: 0 };
    let Answer::Attr(attr) = table.ask_files(2, Ask::Change { change, life: None, by_kernel: false }) else {
        panic!()
    };
    let ino = attr.ino;
    table.ask_files(2, Ask::Open { ino });
    for (size, confirms) in [(4, true), (8, false)] {
        let (name, bytes) = (contents::name_of(b"text"), "text".into());
        let ticket =
            table.begin_files(1, Ask::Write { ino, at: None, name, bytes, keep_mode: false, life: None });
        table.pass(Duration::from_millis(40));
        assert!(table.stale.contains(&Stale::Content { ino, size, last: LastByte::Known(b't') }));
        assert_eq!(table.files_answer(ticket), None);
        if confirms {
            table.ask_files(2, Ask::Refreshed { ino });
        }
        table.pass(Duration::from_millis(if confirms { 20 } else { 500 }));
        assert_eq!(table.files_answer(ticket), Some(Ok(Answer::Offset(size))));
    }
}

#[test]
fn a_waiter_gets_a_lock_whose_release_came_within_a_snapshot() {
    let mut table = Table::laid();
    for slot in Slot::ALL {
        table.start_with(slot, Limits { log_bytes_max: 0, ..Limits::default() });
    }
    table.pass(Duration::from_secs(2));
    table.create();
    table.ask_files(1, Ask::Lock { ino: FILE, lock: byte(1, 0), ticket: None });
    let ticket = table.wait_for(3, byte(2, 0));
    table.pass(Duration::from_millis(100));

    table.cut = Some(slot(3));
    table.pass(Duration::from_millis(400));
    table.ask_files(1, Ask::Unlock { ino: FILE, lock: byte(1, 0) });
    for id in 0..4 {
        table.script(1, vec![put(id, id)]).expect("two nodes are a majority");
        table.request(table.leader().get(), 0, Request::Checkpoint);
        table.pass(Duration::from_millis(100));
    }
    assert_eq!(table.files_answer(ticket), None);

    table.cut = None;
    table.pass(Duration::from_secs(2));
    assert_eq!(table.nodes[&slot(3)].status(table.now).counters.snapshots_received, 1);
    assert!(matches!(table.files_answer(ticket), Some(Ok(Answer::Life(_)))));
}
