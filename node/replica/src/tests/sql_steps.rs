//! Tests of the slices of SQL sessions that a node lends to its host.

use super::*;

fn sql(text: &str) -> plait_sql::Request {
    plait_sql::Request::Sql { text: text.into(), multi: true }
}

impl Table {
    fn node(&mut self, at: Slot) -> &mut Replica {
        self.nodes.get_mut(&at).expect("it is up")
    }

    /// Gives a node a statement, and flushes it once.
    fn give(&mut self, at: Slot, session: u64, text: &str) -> Ticket {
        self.tickets += 1;
        let (ticket, now, mut out) = (Ticket(self.tickets), self.now, Vec::new());
        let input =
            Input::Request { ticket, session: SessionId(session), request: Request::Store(sql(text)) };
        self.node(at).step(now, input, &mut out);
        out.into_iter().for_each(|output| self.perform(at, output));
        ticket
    }

    fn value(&mut self, ticket: Ticket) -> Value {
        let reply = self.replies.remove(&ticket).expect("it is answered").into_sql().expect("it succeeds");
        match &reply.results[0] {
            StepResult::Rows(rows) => rows.rows.values()[0][0].clone(),
            StepResult::Done(done) => Value::unsigned(done.affected),
        }
    }
}

/// While the step is away for ten election time-outs, the term stays, and what others ask meanwhile is done afterwards.
#[test]
fn a_long_step_causes_no_election_and_loses_nothing() {
    for at in Slot::ALL {
        let (mut table, other) = (Table::laid(), at.others().next().expect("there are three"));
        table.ask(1, 1, sql("CREATE TABLE t (id INT PRIMARY KEY, s TEXT)")).unwrap();
        table.ask(1, 1, sql("INSERT INTO t VALUES (1, 'a')")).unwrap();
        // After a tick, every node knows that the row is stable.
        table.pass(Duration::from_millis(25));
        table.node(at).lend_sql_steps();
        let term = table.node(at).positions().term;

        let short = table.give(at, 2, "SELECT COUNT(*) FROM t WHERE s LIKE 'a%'");
        assert_eq!(table.value(short), Value::Int(1));
        let (long, now) = (table.give(at, 2, "SELECT COUNT(*) FROM t WHERE s REGEXP 'a'"), table.now);
        let mut step = table.node(at).take_sql_step(now).expect("a regular expression may take long");
        let write = table.give(other, 3, "INSERT INTO t VALUES (2, 'a')");
        let read = table.give(at, 4, "SELECT s FROM t WHERE id = 1");
        table.pass(Duration::from_millis(2500));
        assert!(!table.replies.contains_key(&read));
        step.run();
        let now = table.now;
        table.node(at).end_sql_step(now, step);
        table.pass(Duration::from_millis(200));

        assert_eq!(
            [long, write, read].map(|ticket| table.value(ticket)),
            [Value::Int(1), Value::Int(1), "a".into()]
        );
        let after = table.give(at, 4, "SELECT COUNT(*) FROM t");
        assert_eq!(table.value(after), Value::Int(2));
        assert!(table.nodes.values().all(|node| node.positions().term == term), "{at}");
    }
}

/// The machine stalls between the arrival of a statement and its long step.
#[test]
fn a_long_step_waits_for_the_next_lease_unless_its_node_is_cut_off() {
    for is_cut in [false, true] {
        let (mut table, at) = (Table::laid(), Slot::ALL[2]);
        table.ask(1, 1, sql("CREATE TABLE t (id INT PRIMARY KEY, s TEXT)")).unwrap();
        table.node(at).lend_sql_steps();
        // Even parsing this is a long step, so it has no snapshot yet.
        let long = table.give(at, 2, &format!("SELECT COUNT(*) FROM t WHERE s = '{}'", "a".repeat(40_000)));
        (table.now.mono, table.cut) = (table.now.mono + Duration::from_millis(400), is_cut.then_some(at));
        table.pass(Duration::from_millis(1500));
        let reply = table.replies.remove(&long).expect("it is answered").into_sql();
        assert!(
            matches!((&reply, is_cut), (Ok(_), false) | (Err(Error::NotPrimary { .. }), true)),
            "{reply:?}"
        );
    }
}

/// The machine stalls for longer than a lease, in the middle of a request or before it.
#[test]
fn any_statement_of_a_request_waits_for_the_next_lease_and_runs_once() {
    let cases = [
        ("DO 0", "SELECT n FROM t", 1),
        ("DO 0", "UPDATE t SET n = n + 1", 2),
        ("BEGIN; UPDATE t SET n = n + 1", "UPDATE t SET n = n * 5; COMMIT", 10),
        ("BEGIN; UPDATE t SET n = n + 1", "ALTER TABLE t ADD m INT", 2),
        ("DO 0", "CREATE TEMPORARY TABLE u (n INT); UPDATE t SET n = (SELECT COUNT(*) FROM u)", 0),
        ("DO 0", "UPDATE t SET n = 3; SHOW TABLES", 3),
        ("DO 0", "SHOW TABLES", 1),
        ("DO 0", "DO GET_LOCK('a', 0)", 1),
        ("DO 0", "CALL p()", 7),
    ];
    for ((before, text, n), midway) in cases.into_iter().flat_map(|case| [(case, false), (case, true)]) {
        let (mut table, at) = (Table::laid(), Slot::ALL[2]);
        let set_up =
            "CREATE TABLE t (id INT PRIMARY KEY, n INT); INSERT INTO t VALUES (1, 1); SET @runs = 0, @p = 6;
            CREATE PROCEDURE p() BEGIN SET @p = @p + 1; UPDATE t SET n = @p; END";
        table.ask(3, 2, sql(&format!("{set_up}; {before}"))).unwrap();
        let stall = |is_now: bool| Duration::from_millis(if is_now { 400 } else { 0 });
        let sleep = if midway { "DO SLEEP(0.1);" } else { "" };
        table.now.mono = table.now.mono + stall(!midway);
        let ticket = table.give(at, 2, &format!("SET @runs = @runs + 1; {sleep} {text}"));
        table.now.mono = table.now.mono + stall(midway);
        let now = table.now;
        assert!(table.node(at).may_read(now).is_err());
        table.give(at, 3, "DO 0");
        table.pass(Duration::from_millis(1000));
        let reply = table.replies.remove(&ticket).expect("it is answered").into_sql();
        assert!(reply.is_ok(), "{text}: {reply:?}");
        let after = table.give(at, 2, "SELECT 100 * @runs + n FROM t");
        assert_eq!(table.value(after), Value::Int(100 + n), "{text}");
    }
}

/// Time stands still here, so no tick sends the reports that the reading node lacks.
#[test]
fn a_read_of_what_another_node_has_just_written_waits_for_no_tick() {
    let mut table = Table::laid();
    table.ask(1, 1, sql("CREATE TABLE t (id INT PRIMARY KEY)")).unwrap();
    let mut rows = 0;
    for writer in Slot::ALL {
        for reader in writer.others() {
            rows += 1;
            table.give(writer, 1, &format!("INSERT INTO t VALUES ({rows})"));
            table.settle();

            let count = table.give(reader, 2, "SELECT COUNT(*) FROM t");
            table.settle();
            assert_eq!(table.value(count), Value::Int(rows), "{writer} wrote, and {reader} reads");
        }
    }
}
