//! Draws the outline of a scenario: its tables, its guard, and the rules from which each session is made.

use crate::draft::{Draft, Role, Statement, Via};
use crate::grammar::{Grammar, Tables};
use plait_base::Draws;
use plait_stage::scenario::RARE_PATHS;

const SESSIONS: [&str; 3] = ["ada", "ben", "cy"];
pub(crate) const TABLES: Tables = ["a", "b", "c"];
const LOCK_TABLES: Tables = ["gate"; 3];

/// The reason why each run must equal a serial one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Guard {
    Serializable,
    /// Each session reads one row FOR UPDATE.
    QueuedRow,
    /// Each session locks that row in any way.
    Row,
    Name,
    Table,
}

/// True if a serial run of this seed's scenario must give MariaDB's answers.
pub fn is_portable(seed: u64) -> bool {
    seed.is_multiple_of(2)
}

struct Generator {
    draws: Draws,
    grammar: Grammar,
    guard: Guard,
    session: &'static str,
    /// The ways in which the present session sends its statements.
    vias: &'static [Via],
    /// The present session mostly writes the first of these, and reads the second.
    tables: Tables,
    draft: Draft,
}

impl Generator {
    fn schema(&mut self) {
        self.draft.tables = self.grammar.expand("tables", TABLES).split(";; ").map(str::to_owned).collect();
        if matches!(self.guard, Guard::QueuedRow | Guard::Row | Guard::Table) {
            self.draft.tables.push(self.grammar.expand("lock_table", LOCK_TABLES));
        }

        for _ in 0..*self.draws.pick(&[0, 0, 1, 2, 3]) {
            self.draft.triggers.push(self.grammar.object("any_trigger", TABLES).definition);
        }
    }

    fn add(&mut self, rule: &str, role: Role) {
        let tables = if role == Role::Guard { LOCK_TABLES } else { self.tables };
        for sql in self.grammar.expand(rule, tables).split(";; ") {
            let via = *self.draws.pick(self.vias);
            self.draft.statements.push(Statement { session: self.session, sql: sql.to_owned(), role, via });
        }
    }

    fn add_sometimes(&mut self, rule: &str) {
        if self.draws.chance(300) {
            self.add(rule, Role::Work);
        }
    }

    /// Sessions with the same `program` have the same statements, as the workers of one application do.
    fn start_session(&mut self, name: &'static str, program: u64) {
        self.draws = Draws::new(self.draft.seed, "generate.session", program);
        self.grammar.start(program);

        self.session = name;
        self.vias = &[Via::Text];
        self.add("session_start", Role::Frame);

        self.vias = self.draws.pick::<&[Via]>(&[
            &[Via::Text],
            &[Via::Text],
            &[Via::Text, Via::Prepared],
            &[Via::Text, Via::Text, Via::Procedure],
            &[Via::Text, Via::Procedure],
            &[Via::Text, Via::Prepared, Via::Procedure, Via::Procedure, Via::Procedure],
        ]);
    }

    fn serializable_transaction(&mut self) {
        self.add("serializable", Role::Guard);
        self.add_sometimes("tableless");
        if self.draws.chance(150) && self.session != SESSIONS[0] {
            return self.add("single_statement", Role::Work);
        }

        self.add("begin", Role::Frame);
        self.add("work", Role::Work);
        self.add("commit", Role::Frame);
    }

    fn transaction_with_row_lock(&mut self, lock: &str) {
        self.add("begin", Role::Frame);
        self.add_sometimes("private");
        self.add(lock, Role::Guard);
        self.add("work", Role::Work);
        self.add("commit", Role::Frame);
    }

    fn transaction_between(&mut self, [lock, begin, work, commit, unlock]: [&str; 5]) {
        self.add(lock, Role::Guard);
        self.add(begin, Role::Frame);
        self.add(work, Role::Work);
        self.add("certain_write", Role::Frame);
        self.add(commit, Role::Frame);
        self.add(unlock, Role::Guard);
    }

    fn guarded_session(&mut self, name: &'static str, program: u64, tables: Tables) {
        self.tables = tables;
        self.start_session(name, program);
        match self.guard {
            Guard::Serializable => self.serializable_transaction(),
            Guard::QueuedRow => self.transaction_with_row_lock("queued_lock"),
            // One shared lock conflicts with all the others.
            Guard::Row if name == SESSIONS[0] => self.transaction_with_row_lock("any_lock"),
            Guard::Row => self.transaction_with_row_lock("exclusive_lock"),
            Guard::Name => {
                self.transaction_between(["named_lock", "begin", "work", "commit", "named_unlock"])
            }
            Guard::Table => self.transaction_between([
                "table_lock",
                "implicit_begin",
                "locked_work",
                "locked_commit",
                "table_unlock",
            ]),
        }
        self.add("session_end", Role::Work);
    }

    fn defining_session(&mut self, name: &'static str) {
        let rule =
            if self.guard == Guard::Serializable { "any_definition" } else { "any_unnoticed_definition" };
        self.start_session(name, 3);
        self.add(rule, Role::Work);
        self.draft.is_queued = false;
    }

    fn settings(&mut self) {
        let setting = self.grammar.expand("cluster_setting", LOCK_TABLES);
        self.draft.is_queued = match self.guard {
            Guard::Serializable | Guard::Row => false,
            Guard::QueuedRow => !setting.contains("row_queues"),
            Guard::Name | Guard::Table => true,
        };

        if !setting.is_empty() {
            self.draft.settings.push(setting);
        }
        if self.draws.chance(650) {
            self.draft.settings.push(format!("{RARE_PATHS}={}", self.draft.seed));
        }
    }
}

pub fn draw(seed: u64) -> Draft {
    let mut draws = Draws::new(seed, "generate.outline", 0);
    let guard = match draws.below(12) {
        0..6 => Guard::Serializable,
        6..8 => Guard::QueuedRow,
        8..10 => Guard::Row,
        // MariaDB keeps a session from the tables that it has not locked.
        10 if !is_portable(seed) => Guard::Table,
        _ => Guard::Name,
    };

    let grammar = Grammar::new(seed, is_portable(seed));
    let draft = Draft { seed, ..Draft::default() };
    let mut generator = Generator { draws, grammar, guard, session: "", vias: &[], tables: TABLES, draft };
    generator.settings();
    generator.schema();

    let [first, second, third] = SESSIONS;
    let second_program = if generator.draws.chance(350) { 1 } else { 2 };
    let third_kind = generator.draws.below(4);

    // Each session reads the table that another one writes. Conflicts between writes would hide a read that lacks its lock.
    let [a, b, c] = TABLES;
    generator.guarded_session(first, 1, [a, b, c]);
    generator.guarded_session(second, second_program, [b, a, c]);
    match third_kind {
        0 => generator.guarded_session(third, 3, [c, a, b]),
        1 => generator.defining_session(third),
        _ => {}
    }

    Draft { objects: generator.grammar.objects, ..generator.draft }
}
