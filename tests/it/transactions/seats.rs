//! A buyer on each node races for the last seat of one event after the other, while leaders are killed and cut off.
//!
//! Only a lock keeps the buyers apart. Each event has its own way to take it.

use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use plait_tests::wait;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(180);

const SCHEMA: [&str; 7] = [
    "CREATE TABLE event (id INT PRIMARY KEY, seats INT)",
    "CREATE TABLE booking (id SERIAL PRIMARY KEY, event INT, KEY (event))",
    "CREATE TABLE wish (id SERIAL PRIMARY KEY, event INT)",
    "CREATE VIEW sorted AS SELECT * FROM event ORDER BY id",
    "CREATE PROCEDURE guard(e INT) SELECT seats INTO @n FROM event WHERE id = e FOR UPDATE",
    "CREATE FUNCTION sold(e INT) RETURNS INT BEGIN CALL guard(e); RETURN (SELECT COUNT(*) FROM booking WHERE event = e); END",
    "CREATE TRIGGER guarded BEFORE INSERT ON wish FOR EACH ROW CALL guard(NEW.event)",
];
const FOR_UPDATE: &str = "SELECT seats FROM event WHERE id = ? FOR UPDATE";
const FOR_SHARE: &str = "SELECT seats FROM event WHERE id = ? LOCK IN SHARE MODE";
const LOCKS: [&str; 11] = [
    FOR_UPDATE,
    FOR_SHARE,
    "SELECT seats INTO @n FROM event WHERE id = ? FOR UPDATE",
    "SELECT seats FROM sorted WHERE id = ? FOR UPDATE",
    "CALL guard(?)",
    "SELECT sold(?)",
    "INSERT INTO wish (event) VALUES (?)",
    "SELECT (SELECT seats FROM event WHERE id = ? FOR UPDATE)",
    "INSERT INTO booking (event) SELECT ? FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM booking WHERE event = ?)",
    "UPDATE event SET seats = seats WHERE id = ?",
    "INSERT INTO event VALUES (?, 1) ON DUPLICATE KEY UPDATE id = id",
];

struct Sale {
    events: usize,
    /// The event for which the buyers race, and the first one that is not on sale yet.
    current: AtomicUsize,
    limit: AtomicUsize,
}

/// Books the seat if it is free. An error is the first answer that was no success.
fn book(connection: &mut Raw, node: u8, event: usize) -> Result<(), Told> {
    let mut run = |text: &str| match connection.query(&text.replace('?', &event.to_string())) {
        told @ (Told::Ok | Told::Rows(_)) => Ok(told),
        failure => Err(failure),
    };
    // Two shared locks would not exclude each other.
    let lock = match LOCKS[event % LOCKS.len()] {
        FOR_SHARE if event % 3 + 1 != usize::from(node) => FOR_UPDATE,
        lock => lock,
    };

    run("BEGIN")?;
    run(lock)?;
    if run("SELECT id FROM booking WHERE event = ?")? == Told::Rows(Vec::new()) {
        run("INSERT INTO booking (event) VALUES (?)")?;
    }
    run("COMMIT").map(drop)
}

impl Sale {
    fn buy(&self, node: u8, port: u16) {
        let connect = || {
            wait::until("the node serves", WAIT_MAX, || {
                Raw::try_open(port).ok_or(format!("n{node} does not"))
            })
        };
        let mut connection = connect();

        while let Some(event) = self.next_event() {
            match book(&mut connection, node, event) {
                Ok(()) => _ = self.current.fetch_max(event + 1, SeqCst),
                Err(Told::Error(1213, ..)) => {}
                Err(Told::Gone | Told::Error(1047 | 1180 | 1205, ..)) => connection = connect(),
                Err(other) => panic!("event {event} on n{node}: {other:?}"),
            }
        }
    }

    fn next_event(&self) -> Option<usize> {
        wait::until("an event is on sale", WAIT_MAX, || match self.current.load(SeqCst) {
            event if event == self.events => Ok(None),
            event if event < self.limit.load(SeqCst) => Ok(Some(event)),
            event => Err(format!("{event} is not")),
        })
    }

    fn await_sold(&self, events: usize) {
        wait::until("the seats are sold", WAIT_MAX, || match self.current.load(SeqCst) {
            sold if sold >= events => Ok(()),
            sold => Err(format!("{sold} of {events}")),
        });
    }
}

/// Makes one fault while each part of the events is sold.
fn disturb(cluster: &Cluster, sale: &Sale, faults: usize) {
    for number in 1..=faults {
        let leader = cluster.leader();
        let name = format!("n{leader}");
        let sides = format!("{name}|n{},n{}", leader % 3 + 1, (leader + 1) % 3 + 1);
        let (fault, recovery) = match number % 2 {
            0 => (["kill", &name], vec!["start", &name]),
            _ => (["cut", &sides], vec!["heal"]),
        };

        let end = sale.events * number / faults;
        let start = sale.limit.swap(end, SeqCst);
        sale.await_sold(start + (end - start) / 3);
        cluster.plait(&fault).ok();
        sale.await_sold(end);

        cluster.plait(&recovery).ok();
        cluster.note();
        cluster.whole();
    }
}

fn each_seat_is_sold_once(events_for_each_lock: usize, faults: usize) {
    let cluster = Cluster::up("seats");
    let sale = Sale { events: events_for_each_lock * LOCKS.len(), current: 0.into(), limit: 0.into() };
    let mut owner = Raw::open(&cluster, 1);
    SCHEMA.iter().for_each(|text| owner.ok(text));
    let rows: Vec<String> = (0..sale.events).map(|id| format!("({id}, 1)")).collect();
    owner.ok(&format!("INSERT INTO event VALUES {}", rows.join(", ")));

    std::thread::scope(|scope| {
        let sale = &sale;
        for node in 1..=3 {
            let port = cluster.sql_port(node);
            scope.spawn(move || sale.buy(node, port));
        }
        disturb(&cluster, sale, faults);
    });

    let wrong = "SELECT e.id, COUNT(b.id) AS sold FROM event e LEFT JOIN booking b ON b.event = e.id GROUP BY e.id HAVING sold <> 1";
    for node in 1..=3 {
        assert_eq!(Raw::open(&cluster, node).rows(wrong), [""; 0], "events and their bookings on n{node}");
    }
    cluster.down();
}

#[test]
fn no_seat_is_oversold_through_a_partition_and_a_kill() {
    each_seat_is_sold_once(30, 2);
}

#[test]
#[ignore = "nightly"]
fn none_of_a_thousand_seats_for_each_lock_is_oversold() {
    each_seat_is_sold_once(1_000, 20);
}
