//! Names the parts of a scenario that an imitation gets wrong, or that exploring does not try. Each makes a verdict unknown.
//!
//! docs/internals/exploring.md lists the differences between the imitations and the real servers.

use plait_scenario::{Place, Scenario, Service, Statement, Step};
use std::collections::{BTreeMap, BTreeSet};

/// The engines of MySQL and MariaDB that have no transactions or no row locks.
const ENGINES: [&str; 10] =
    ["MYISAM", "ARIA", "MEMORY", "HEAP", "CSV", "ARCHIVE", "BLACKHOLE", "MERGE", "MRG_MYISAM", "FEDERATED"];
/// These statements need a table for themselves.
const DEFINITIONS: [&str; 17] = [
    "ALTER TABLE",
    "ALTER ONLINE",
    "ALTER IGNORE",
    "ALTER VIEW",
    "RENAME TABLE",
    "RENAME TABLES",
    "DROP TABLE",
    "DROP TABLES",
    "DROP INDEX",
    "DROP VIEW",
    "DROP TRIGGER",
    "DROP DATABASE",
    "DROP SCHEMA",
    "TRUNCATE TABLE",
    "OPTIMIZE TABLE",
    "CREATE INDEX",
    "CREATE UNIQUE INDEX",
];
/// The search makes the faults of these commands by itself, or worse ones, and heals them.
const EXPLORED_COMMANDS: [&str; 11] =
    ["kill", "stop", "restart", "power-off", "pause", "cut", "slow", "expire", "start", "resume", "heal"];

/// The SQL of a scenario.
struct Sql {
    /// The statements of each session that has some.
    sessions: BTreeMap<String, Vec<Statement>>,
    /// The definitions and settings of the set-up that the sessions depend on.
    setup: Vec<Statement>,
}

impl Sql {
    fn of(scenario: &Scenario) -> Sql {
        let mut sessions = BTreeMap::<String, Vec<Statement>>::new();
        for step in scenario.steps().filter(|step| step.service == Service::Sql && !step.is_quit()) {
            sessions.entry(step.session.clone()).or_default().extend(step.statements());
        }
        Sql { sessions, setup: scenario.reached_setup() }
    }

    fn all(&self) -> impl Iterator<Item = &Statement> {
        self.sessions.values().flatten().chain(&self.setup)
    }

    /// The statements that can run while the sessions do.
    fn running(&self) -> impl Iterator<Item = &Statement> {
        self.sessions.values().flatten().chain(self.setup.iter().filter(|it| it.is_program()))
    }

    /// The first of those with a difference that takes two sessions to show.
    fn contended(&self, differs: impl Fn(&Statement) -> bool) -> Option<&Place> {
        self.running().find(|it| self.sessions.len() > 1 && differs(it)).map(|it| &it.place)
    }

    /// Sessions can wait for each other only if two of them take several named locks.
    fn crossed_locks(&self) -> Option<&Place> {
        let takings = |it: &Statement| it.words().filter(|word| *word == "GET_LOCK").count();
        let in_programs: usize = self.setup.iter().map(takings).sum();
        let takers =
            self.sessions.values().filter(|all| in_programs + all.iter().map(takings).sum::<usize>() > 1);

        self.contended(|it| takings(it) > 0).filter(|_| takers.count() > 1)
    }

    /// The names of the procedures that a function or a trigger may call, directly or through others.
    fn nested_procedures(&self) -> BTreeSet<&str> {
        let procedures: BTreeSet<&str> = self
            .all()
            .filter_map(Statement::creates)
            .filter(|it| it.0 == "PROCEDURE")
            .map(|it| it.1)
            .collect();

        // Each round finds one more level of calls.
        let mut nested = BTreeSet::new();
        for _ in &procedures {
            let callers: Vec<&Statement> = self.running().filter(|it| is_nested(it, &nested)).collect();
            nested.extend(
                callers.into_iter().flat_map(Statement::words).filter(|word| procedures.contains(word)),
            );
        }
        nested
    }

    /// The first program that runs inside a statement, and has two statements with shared data, or one in a loop.
    fn divisible_program(&self) -> Option<&Place> {
        let of_kinds = |kinds: &[&str]| -> BTreeSet<&str> {
            self.all()
                .filter_map(Statement::creates)
                .filter(|it| kinds.contains(&it.0))
                .map(|it| it.1)
                .collect()
        };
        let mut tables = of_kinds(&["TABLE", "VIEW"]);
        tables.extend(self.all().filter(|it| it.has("RENAME")).flat_map(Statement::words));
        let uses_data = |words: &[String]| {
            let has = |wanted: &[&str]| words.iter().any(|word| wanted.contains(&&**word));
            has(&["GET_LOCK", "RELEASE_LOCK", "EXECUTE"])
                || has(&["FROM", "INSERT", "UPDATE", "REPLACE"])
                    && words.iter().any(|it| tables.contains(&**it))
        };

        // A routine uses data if it calls one that does. Each round finds one more level of calls.
        let mut routines = BTreeSet::new();
        let accesses = |program: &Statement, routines: &BTreeSet<&str>| {
            let name = program.creates().map(|it| it.1);
            let calls =
                |words: &[String]| words.iter().any(|it| routines.contains(&**it) && Some(&**it) != name);
            // The condition of an IF or a WHILE is a statement of its own. A trigger's body begins after ROW.
            let clauses =
                program.parts.iter().flat_map(|it| it.split(|word| ["THEN", "DO", "ROW"].contains(&&**word)));
            let is_trigger = program.creates().is_some_and(|it| it.0 == "TRIGGER");
            clauses.skip(is_trigger.into()).filter(|words| uses_data(words) || calls(words)).count()
        };
        for _ in of_kinds(&["PROCEDURE", "FUNCTION"]) {
            let using = self.running().filter(|it| it.is_program() && accesses(it, &routines) > 0);
            let names: Vec<&str> =
                using.filter_map(Statement::creates).filter(|it| it.0 != "TRIGGER").map(|it| it.1).collect();
            routines.extend(names);
        }

        let nested = self.nested_procedures();
        self.contended(|it| {
            let has_loop = ["END LOOP", "END WHILE", "END REPEAT", "END FOR"].iter().any(|end| it.has(end));
            is_nested(it, &nested) && it.parts.len() > 1 && accesses(it, &routines) > usize::from(!has_loop)
        })
    }
}

/// True if it defines a function, a trigger or one of these procedures.
fn is_nested(statement: &Statement, procedures: &BTreeSet<&str>) -> bool {
    statement.creates().is_some_and(|(kind, name)| {
        ["FUNCTION", "TRIGGER"].contains(&kind) || kind == "PROCEDURE" && procedures.contains(name)
    })
}

fn changes_definition(statement: &Statement) -> bool {
    DEFINITIONS.iter().any(|words| statement.has(words))
        || ["OR REPLACE TABLE", "BEGIN TRUNCATE"].iter().any(|words| statement.has(words))
        || statement.parts.iter().any(|words| words.first().is_some_and(|word| word == "TRUNCATE"))
}

fn names_engine(statement: &Statement) -> bool {
    let is_choice =
        |pair: &[String]| pair[0].ends_with("ENGINE") && ENGINES.contains(&pair[1].trim_matches(['\'', '"']));

    // Elsewhere, `engine` is the name of a column.
    let may_choose = statement.words().any(|word| word == "TABLE" || word.ends_with("STORAGE_ENGINE"));
    may_choose && statement.parts.iter().any(|words| words.windows(2).any(is_choice))
}

/// The differences from the real servers that this scenario meets. `settings` are those of the command line.
pub fn not_imitated(scenario: &Scenario, settings: &[String]) -> Vec<String> {
    let sql = Sql::of(scenario);
    let is_dirty = |text: &str| text.to_ascii_uppercase().contains("UNCOMMITTED");
    let is_set_dirty = scenario.settings.iter().map(|it| &it.1).chain(settings).any(|it| is_dirty(it));
    let sets_dirty = |it: &Statement| {
        it.has("SET") && it.words().any(|word| word.contains("ISOLATION")) && it.words().any(is_dirty)
    };
    let locks_tables =
        |it: &&Statement| ["LOCK TABLE", "LOCK TABLES", "WITH READ LOCK"].iter().any(|words| it.has(words));

    let differences = [
        (sql.contended(changes_definition), "a change of a definition waits for open transactions"),
        (
            sql.running().find(locks_tables).map(|it| &it.place),
            "LOCK TABLES waits for open readers, and holds up Galera's replication",
        ),
        (sql.contended(|it| it.has("SKIP LOCKED")), "SKIP LOCKED locks gaps"),
        (sql.contended(|it| is_set_dirty || sets_dirty(it)), "READ UNCOMMITTED shows open writes"),
        (
            sql.all().find(|it| names_engine(it)).map(|it| &it.place),
            "MyISAM, Aria, MEMORY and the like have no transactions and no row locks",
        ),
        (sql.crossed_locks(), "sessions that wait for each other's GET_LOCK get an error"),
    ];

    let describe = |(place, difference): (Option<&Place>, &str)| {
        Some(format!("not imitated: on the real servers, {difference} ({})", place?))
    };
    differences.into_iter().filter_map(describe).collect()
}

/// The interleavings and the faults that this scenario has, and that a search lacks.
pub fn not_explored(scenario: &Scenario) -> Vec<String> {
    let mut doubts = Vec::new();
    if let Some(place) = Sql::of(scenario).divisible_program() {
        doubts.push(format!(
            "not tried: a switch between the statements inside a function or a trigger ({place}); write them as steps"
        ));
    }

    let has_company =
        |step: &Step| scenario.steps().any(|it| it.service == step.service && it.session != step.session);
    if let Some(step) = scenario.steps().find(|step| step.is_indivisible() && has_company(step)) {
        doubts.push(format!(
            "not tried: a switch between the commands before an INTO ({}); give each a step of its own",
            step.place
        ));
    }

    for command in scenario.commands() {
        let verb = command.name();
        if verb != "up" && !EXPLORED_COMMANDS.contains(&verb) {
            doubts.push(format!(
                "not tried: `{verb}`, which exploring never makes ({}); delete the line, or leave out --explore",
                command.place
            ));
        }
    }
    doubts
}
