//! The words of each rule: its consequence on Galera, its remedy, and commands that show it on the real server.

use super::Rule;

pub(super) const RULES: [Rule; 17] = [
    Rule::Engine,
    Rule::Refused,
    Rule::NoPrimaryKey,
    Rule::LostUpdate,
    Rule::NamedLock,
    Rule::TableLock,
    Rule::UpdateLock,
    Rule::SharedLock,
    Rule::SourceLock,
    Rule::UnchangedWrite,
    Rule::GapLock,
    Rule::Serializable,
    Rule::KeyNearEnd,
    Rule::BlockingDdl,
    Rule::LargeWriteSet,
    Rule::Conflict,
    Rule::UniqueKeyOnly,
];

const CHANGE_A_ROW: &str = "If the lock guards a rule, let all its holders change one common row, as in SET version = version + 1, \
                            or let a unique key enforce the rule.";

pub(super) struct Advice {
    pub title: &'static str,
    pub consequence: &'static str,
    pub remedy: &'static str,
}

pub(super) fn of(rule: Rule) -> Advice {
    let (title, consequence, remedy) = match rule {
        Rule::Engine => (
            "Tables of another engine than InnoDB",
            "Galera does not replicate their rows. Each node has only those that were written on it.",
            "ALTER TABLE … ENGINE=InnoDB, and change the code that creates the table.",
        ),
        Rule::Refused => (
            "Definitions that MariaDB Galera refuses",
            "A dump or a migration stops there. Galera gives error 1235 for a sequence with a cache, and MariaDB 10.11 gives \
             error 1273 for the collations of MySQL 8.",
            "Create a sequence with INCREMENT BY 0 or NOCACHE. Use a collation such as utf8mb4_unicode_520_ci.",
        ),
        Rule::NoPrimaryKey => (
            "Tables without a primary key",
            "The other nodes may scan the table for each changed row. One large UPDATE or DELETE can keep them busy \
             for minutes, and flow control stops all writes meanwhile.",
            "Add a primary key, if need be a new BIGINT AUTO_INCREMENT column.",
        ),
        Rule::LostUpdate => (
            "Writes after a stale read",
            "The transaction had read from this table, and then wrote a row that another one had changed since. Plait \
             refused that. MariaDB 10.11 commits it, so a value that was computed from the read overwrites the other update. \
             With innodb_snapshot_isolation=ON, the default from MariaDB 11.6, the write fails with error 1020 instead.",
            "Read the row FOR UPDATE, or compute in the statement: SET n = n + 1. After error 1020, run the whole \
             transaction again.",
        ),
        Rule::NamedLock => (
            "Named locks",
            "GET_LOCK holds on one node only. Clients of two nodes both get the lock, also after a failover. \
             Percona XtraDB Cluster refuses it in its default strict mode.",
            "Take all locks on one node, or use a row with a unique key as the lock.",
        ),
        Rule::TableLock => (
            "Table locks",
            "The lock holds on one node only. Clients of the other nodes go on writing the table. Percona XtraDB \
             Cluster refuses LOCK TABLES in its default strict mode.",
            "Use a transaction. For a dump, use --single-transaction.",
        ),
        Rule::UpdateLock => (
            "FOR UPDATE on rows that stay unchanged",
            "Galera certifies only changed rows. Clients of two nodes both get the lock, and both commit.",
            CHANGE_A_ROW,
        ),
        Rule::SharedLock => (
            "Shared locks",
            "LOCK IN SHARE MODE holds on one node only. A client of another node can lock the row FOR UPDATE meanwhile, \
             and both commit.",
            CHANGE_A_ROW,
        ),
        Rule::SourceLock => (
            "Writes that depend on rows that they only read",
            "The source of INSERT … SELECT or of a subquery is locked on one node only. If two nodes commit at once, or \
             one lags, INSERT … WHERE NOT EXISTS inserts twice.",
            CHANGE_A_ROW,
        ),
        Rule::UnchangedWrite => (
            "Writes that lock a row without changing it",
            "An UPDATE or an upsert that changes nothing locks on one node only. It does not protect the other reads of \
             its transaction.",
            CHANGE_A_ROW,
        ),
        Rule::GapLock => (
            "Gap locks",
            "A range is locked on one node only. If two nodes commit at once, or one lags, both find it empty and both \
             insert.",
            CHANGE_A_ROW,
        ),
        Rule::Serializable => (
            "SERIALIZABLE transactions",
            "Galera does not certify reads. A transaction can commit although another node has just changed a row that \
             it read (write skew). In its default strict mode, Percona XtraDB Cluster refuses this level even for \
             transactions that only read; those are not listed here.",
            "Send these transactions to one node, or let them all write one common row.",
        ),
        Rule::KeyNearEnd => (
            "Keys that have used half of their ids",
            "Three nodes use ids three times as fast, and an upsert uses one even if it inserts nothing. After the last \
             id, each INSERT fails with error 167.",
            "Make the column a BIGINT, with the columns that refer to it, while the table is small.",
        ),
        Rule::BlockingDdl => (
            "Statements that stop the whole cluster",
            "All nodes run the statement at the same place in the order. No table can be written until it ends, and \
             that takes longer the more rows it has to rebuild.",
            "Run it in a maintenance window, or use pt-online-schema-change. Don't run it from a request or from cron.",
        ),
        Rule::LargeWriteSet => (
            "Large transactions",
            "The other nodes begin to apply it only at its commit, and later commits wait behind it. Galera refuses a \
             write-set of more than 2 GiB.",
            "Commit in batches of about 1,000 rows.",
        ),
        Rule::Conflict => (
            "Conflicts between nodes",
            "Two nodes wanted the same row at once. Plait lets one wait or runs it again where it can. Galera rolls one \
             back with error 1213.",
            "Send the writes of this table to one node, and retry a transaction after error 1213.",
        ),
        Rule::UniqueKeyOnly => (
            "Tables with a unique key in place of a primary key",
            "MariaDB uses that key, and replicates the table well. Percona XtraDB Cluster demands an explicit primary key.",
            "Declare that key as the PRIMARY KEY.",
        ),
    };
    Advice { title, consequence, remedy }
}

const TWO_ROWS: &str =
    "CREATE OR REPLACE TABLE demo (id INT PRIMARY KEY, n INT); INSERT INTO demo VALUES (1, 0), (2, 0)";
const COUNT: &str = "SET wsrep_sync_wait = 1; SELECT COUNT(*) FROM demo";
const FOR_UPDATE: &str = "SELECT n FROM demo WHERE id = 1 FOR UPDATE";
const MANY_ROWS: &str = "CREATE OR REPLACE TABLE other (id SERIAL); CREATE OR REPLACE TABLE demo (id INT PRIMARY KEY, n INT); \
                         INSERT INTO demo SELECT seq, 0 FROM seq_1_to_500000";

fn on(node: u8, sql: &str) -> String {
    format!("plait sql n{node} --name galera -e \"{sql}\"")
}

fn beside(node: u8, sql: &str) -> String {
    on(node, sql) + " &"
}

fn gives(node: u8, sql: &str, result: &str) -> String {
    format!("{}  # {result}", on(node, sql))
}

fn wait() -> String {
    "wait".to_owned()
}

fn churn(table: &str) -> String {
    format!("INSERT INTO {table} SELECT seq FROM seq_1_to_4000; DELETE FROM {table} ORDER BY a DESC")
}

/// Two nodes hold their locks at the same time.
fn both_hold(lock: &str, other_lock: &str) -> Vec<String> {
    let book = |lock: &str| {
        format!(
            "BEGIN; {lock}; SELECT COUNT(*) INTO @n FROM other; DO SLEEP(3); INSERT INTO other (n) VALUES (@n); COMMIT"
        )
    };
    vec![
        on(1, &format!("{TWO_ROWS}; CREATE OR REPLACE TABLE other (id SERIAL, n INT)")),
        on(2, COUNT),
        beside(1, &book(lock)),
        on(2, &book(other_lock)),
        wait(),
        gives(2, "SET wsrep_sync_wait = 1; SELECT n FROM other", "0 and 0: neither has seen the other"),
    ]
}

/// A node that lags inserts a row, although the other has just inserted one.
fn both_insert(insert: &dyn Fn(u8) -> String) -> Vec<String> {
    vec![
        on(1, TWO_ROWS),
        gives(1, &format!("CREATE OR REPLACE TABLE other (a INT); {}", churn("other")), "makes n2 lag"),
        on(1, &insert(3)),
        on(2, &insert(4)),
        gives(2, COUNT, "4; one after the other, they would leave 3"),
    ]
}

/// The commands for a rule. They start a cluster of their own, so they touch none of the user's data.
pub(super) fn show(rule: Rule) -> Vec<String> {
    let timed = |node: u8, sql: &str, result: &str| format!("time {}", gives(node, sql, result));
    let stale_write = |isolation: &str| {
        format!(
            "SET innodb_snapshot_isolation = {isolation}; BEGIN; SELECT MAX(n) INTO @n FROM demo; DO SLEEP(3); \
             UPDATE demo SET n = @n + 1; COMMIT"
        )
    };
    let lines = match rule {
        Rule::Engine => vec![
            on(
                1,
                "CREATE OR REPLACE TABLE demo (id INT PRIMARY KEY) ENGINE=MyISAM; INSERT INTO demo VALUES (1)",
            ),
            gives(2, COUNT, "0"),
        ],
        Rule::Refused => vec![gives(1, "CREATE OR REPLACE SEQUENCE demo_ids", "error 1235")],
        Rule::NoPrimaryKey => vec![
            on(1, &format!("CREATE OR REPLACE TABLE demo (a INT); {}", churn("demo"))),
            timed(2, COUNT, "n2 needs seconds for that DELETE"),
        ],
        Rule::UniqueKeyOnly => vec![
            on(1, &format!("CREATE OR REPLACE TABLE demo (a INT NOT NULL UNIQUE); {}", churn("demo"))),
            timed(2, COUNT, "at once, unlike a table without a key"),
        ],
        Rule::LostUpdate => vec![
            on(1, TWO_ROWS),
            beside(2, "DO SLEEP(1); UPDATE demo SET n = n + 1"),
            on(1, &stale_write("OFF")),
            gives(1, "SELECT MAX(n) FROM demo", "1, after two increments"),
            beside(2, "DO SLEEP(1); UPDATE demo SET n = n + 1"),
            gives(1, &stale_write("ON"), "error 1020: run it again"),
        ],
        Rule::NamedLock => vec![
            beside(1, "SELECT GET_LOCK('demo', 0), SLEEP(3)"),
            gives(2, "DO SLEEP(1); SELECT GET_LOCK('demo', 0)", "1, while n1 has it"),
            wait(),
        ],
        Rule::TableLock => vec![
            on(1, TWO_ROWS),
            beside(1, "LOCK TABLES demo WRITE; DO SLEEP(5)"),
            timed(2, "DO SLEEP(1); UPDATE demo SET n = 1", "does not wait for the lock"),
            wait(),
        ],
        Rule::UpdateLock => both_hold(FOR_UPDATE, FOR_UPDATE),
        Rule::SharedLock => both_hold(FOR_UPDATE, "SELECT n FROM demo WHERE id = 1 LOCK IN SHARE MODE"),
        Rule::UnchangedWrite => both_hold(FOR_UPDATE, "UPDATE demo SET n = n WHERE id = 1"),
        Rule::SourceLock => both_insert(&|id| {
            format!(
                "INSERT INTO demo SELECT {id}, 0 FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM demo WHERE id > 2)"
            )
        }),
        Rule::GapLock => both_insert(&|id| {
            format!("BEGIN; DELETE FROM demo WHERE id > 2; INSERT INTO demo VALUES ({id}, 0); COMMIT")
        }),
        Rule::Serializable => {
            let skew = |id: u8| {
                format!(
                    "SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE; BEGIN; SELECT SUM(n) INTO @n FROM demo; \
                     UPDATE demo SET n = @n + 1 WHERE id = {id}; COMMIT"
                )
            };
            vec![
                on(1, TWO_ROWS),
                gives(
                    1,
                    &format!("CREATE OR REPLACE TABLE other (a INT); {}", churn("other")),
                    "makes n2 lag",
                ),
                on(1, &skew(1)),
                on(2, &skew(2)),
                gives(2, "SELECT n FROM demo", "1 and 1; one after the other, they would leave 1 and 2"),
            ]
        }
        Rule::KeyNearEnd => vec![
            on(1, "CREATE OR REPLACE TABLE demo (id TINYINT AUTO_INCREMENT PRIMARY KEY)"),
            gives(
                1,
                "INSERT INTO demo SELECT NULL FROM seq_1_to_50",
                "error 167: 127 ids are too few for 50 rows",
            ),
        ],
        Rule::BlockingDdl => vec![
            on(1, MANY_ROWS),
            on(2, COUNT),
            beside(1, "ALTER TABLE demo MODIFY n BIGINT"),
            timed(2, "DO SLEEP(0.2); INSERT INTO other VALUES ()", "waits for the ALTER"),
            wait(),
        ],
        Rule::LargeWriteSet => vec![
            on(1, MANY_ROWS),
            on(2, COUNT),
            on(1, "UPDATE demo SET n = 1"),
            timed(2, "INSERT INTO other VALUES ()", "waits until n2 has applied the UPDATE"),
        ],
        Rule::Conflict => vec![
            on(1, TWO_ROWS),
            beside(2, "DO SLEEP(1); UPDATE demo SET n = n + 1"),
            gives(1, "BEGIN; UPDATE demo SET n = n + 1; DO SLEEP(3); COMMIT", "error 1213"),
        ],
    };
    ["plait up --name galera --real sql".to_owned()].into_iter().chain(lines).collect()
}
