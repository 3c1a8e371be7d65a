//! A generated scenario before it is written as text.
//!
//! Invariant: with any of its [`Part`]s left out, its sessions are still guarded. So shrinking makes no false finding.

use plait_scenario::Scenario;
use plait_words::fail::{Fail, Res};

const PREPARABLE: [&str; 7] = ["SELECT", "WITH", "INSERT", "UPDATE", "DELETE", "REPLACE", "CALL"];
const NOT_IN_PROCEDURES: [&str; 5] = ["BEGIN", "autocommit", "LOCK TABLES", "CREATE TRIGGER", "DROP TRIGGER"];

/// A view, a routine or the like. The set-up has it only if something uses its name.
#[derive(Debug, Clone)]
pub(crate) struct Object {
    pub name: String,
    pub definition: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Guard,
    /// It begins or ends the transaction, or the guard relies on it.
    Frame,
    Work,
}

/// The way in which a statement is sent, if it can be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Via {
    Text,
    Prepared,
    /// Neighbouring statements share one procedure.
    Procedure,
}

#[derive(Debug, Clone)]
pub(crate) struct Statement {
    pub session: &'static str,
    pub sql: String,
    pub role: Role,
    pub via: Via,
}

impl Statement {
    fn is_in_procedure(&self) -> bool {
        self.via == Via::Procedure && !NOT_IN_PROCEDURES.iter().any(|words| self.sql.contains(words))
    }

    fn is_prepared(&self) -> bool {
        let is_preparable = PREPARABLE.iter().any(|word| self.sql.starts_with(word));
        // PREPARE comes first in its session, before any temporary table.
        self.via == Via::Prepared && is_preparable && !self.sql.contains(';') && !self.sql.contains("scratch")
    }
}

/// Something that a draft can do without. The numbers are positions in its lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Session(&'static str),
    Setting(usize),
    Trigger(usize),
    Statement(usize),
    Via(usize),
}

#[derive(Debug, Clone, Default)]
pub struct Draft {
    pub(crate) seed: u64,
    pub(crate) settings: Vec<String>,
    pub(crate) tables: Vec<String>,
    pub(crate) triggers: Vec<String>,
    pub(crate) objects: Vec<Object>,
    /// Those of one session stand together.
    pub(crate) statements: Vec<Statement>,
    /// True if the sessions wait in turn for their guard, so that none may lose a conflict without a fault.
    pub(crate) is_queued: bool,
}

fn mentions(text: &str, name: &str) -> bool {
    text.split(|c: char| !c.is_ascii_alphanumeric()).any(|word| word == name)
}

/// Returns the steps of one session, and adds the procedures that they call.
fn steps(statements: &[Statement], procedures: &mut Vec<String>) -> Vec<String> {
    let mut preparations = Vec::new();
    let mut steps = Vec::new();

    for group in statements.chunk_by(|a, b| a.is_in_procedure() && b.is_in_procedure()) {
        let first = &group[0];
        let name = format!("{}{}", first.session, steps.len());
        if first.is_in_procedure() {
            let body: Vec<&str> = group.iter().map(|it| it.sql.as_str()).collect();
            procedures.push(format!("CREATE PROCEDURE {name}() BEGIN {}; END", body.join("; ")));
            steps.push(format!("CALL {name}()"));
        } else if first.is_prepared() {
            preparations.push(format!("PREPARE {name} FROM \"{}\"", first.sql));
            steps.push(format!("EXECUTE {name}"));
        } else {
            steps.push(first.sql.clone());
        }
    }

    for preparation in preparations {
        steps[0] += &format!("; {preparation}");
    }
    steps
}

impl Draft {
    pub fn name(&self) -> String {
        format!("seed-{}.plait", self.seed)
    }

    pub(crate) fn parse(&self, text: &str) -> Res<Scenario> {
        Scenario::parse(&self.name(), text, &|name| Err(Fail::bug("a generated scenario reads a file", name)))
    }

    pub fn without_guards(mut self) -> Draft {
        self.statements.retain(|statement| statement.role != Role::Guard);
        Draft { is_queued: false, ..self }
    }

    pub fn parts(&self) -> Vec<Part> {
        let mut parts: Vec<Part> = self.statements.iter().map(|it| Part::Session(it.session)).collect();
        parts.dedup();
        parts.extend((0..self.settings.len()).map(Part::Setting));
        parts.extend((0..self.triggers.len()).map(Part::Trigger));

        let numbered = || self.statements.iter().enumerate();
        parts.extend(numbered().filter(|(_, it)| it.role == Role::Work).map(|(at, _)| Part::Statement(at)));
        parts.extend(numbered().filter(|(_, it)| it.via != Via::Text).map(|(at, _)| Part::Via(at)));
        parts
    }

    pub fn with_only(&self, parts: &[Part]) -> Draft {
        let kept = |lines: &[String], part: fn(usize) -> Part| {
            let positions = (0..lines.len()).filter(|at| parts.contains(&part(*at)));
            positions.map(|at| lines[at].clone()).collect()
        };

        let mut statements = Vec::new();
        for (at, statement) in self.statements.iter().enumerate() {
            let is_kept = statement.role != Role::Work || parts.contains(&Part::Statement(at));
            if is_kept && parts.contains(&Part::Session(statement.session)) {
                let via = if parts.contains(&Part::Via(at)) { statement.via } else { Via::Text };
                statements.push(Statement { via, ..statement.clone() });
            }
        }

        Draft {
            settings: kept(&self.settings, Part::Setting),
            triggers: kept(&self.triggers, Part::Trigger),
            statements,
            ..self.clone()
        }
    }

    fn used_definitions(&self) -> Vec<String> {
        let mut used: Vec<String> = Vec::new();
        for object in self.objects.iter().rev() {
            let mut users = self.statements.iter().map(|it| &it.sql).chain(&self.triggers).chain(&used);
            if users.any(|text| mentions(text, &object.name)) {
                used.insert(0, object.definition.clone());
            }
        }
        used
    }

    /// The scenario, with one session after the other.
    pub fn text(&self) -> String {
        let mut setup = [self.tables.clone(), self.used_definitions(), self.triggers.clone()].concat();
        let mut sessions = Vec::new();
        for own in self.statements.chunk_by(|a, b| a.session == b.session) {
            sessions.push(String::new());
            sessions.extend(steps(own, &mut setup).iter().map(|step| format!("{}> {step}", own[0].session)));
            sessions.push(format!("{}> QUIT", own[0].session));
        }

        let mut lines: Vec<String> = self.settings.iter().map(|it| format!("$ up --set {it}")).collect();
        lines.extend(setup.iter().map(|sql| format!("setup> {sql}")));
        lines.extend(sessions);
        lines.join("\n") + "\n"
    }
}
