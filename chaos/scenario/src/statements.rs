//! Finds the statements in the SQL of a scenario, and those of the set-up that its sessions can reach.
//!
//! It reads words, and has no grammar. Where words leave a doubt, a statement counts as reached.

use crate::{Place, Scenario, Service, Step};
use plait_base::lexer::{Kind, Lexer};
use std::collections::BTreeSet;
use std::ops::Range;

const PROGRAMS: [&str; 4] = ["PROCEDURE", "FUNCTION", "TRIGGER", "EVENT"];
const BLOCKS: [&str; 6] = ["IF", "CASE", "LOOP", "WHILE", "REPEAT", "FOR"];

/// One statement. A stored program or a block is one statement with several parts.
#[derive(Debug, Clone)]
pub struct Statement {
    pub place: Place,
    /// Its bytes in the text of its step.
    pub(crate) range: Range<usize>,
    /// The words between its semicolons, in upper case. Names lack their backticks, and texts keep their quotes.
    pub parts: Vec<Vec<String>>,
}

impl Statement {
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().flatten().map(String::as_str)
    }

    /// True if it has these words in a row.
    pub fn has(&self, phrase: &str) -> bool {
        let wanted: Vec<&str> = phrase.split(' ').collect();
        self.parts.iter().any(|words| words.windows(wanted.len()).any(|it| *it == *wanted))
    }

    pub fn begins_with(&self, phrase: &str) -> bool {
        let mut words = self.parts[0].iter();
        phrase.split(' ').all(|wanted| words.next().is_some_and(|word| word == wanted))
    }

    /// The kind and the name of the object that it creates. A trigger has the name of its table, which sets it off.
    pub fn creates(&self) -> Option<(&str, &str)> {
        if !self.begins_with("CREATE") {
            return None;
        }

        let mut words = self.words();
        let kind = words.find(|word| PROGRAMS.contains(word) || ["TABLE", "VIEW"].contains(word))?;
        if kind == "TRIGGER" {
            words.find(|word| *word == "ON");
        }

        let name = words.find(|word| !["IF", "NOT", "EXISTS"].contains(word))?;
        let name = if words.next() == Some(".") { words.next()? } else { name };
        Some((kind, name.trim_matches('"')))
    }

    /// True if it defines a stored program.
    pub fn is_program(&self) -> bool {
        self.creates().is_some_and(|(kind, _)| PROGRAMS.contains(&kind))
    }

    fn may_have_parts(&self) -> bool {
        let is_labelled = self.parts[0].get(1).is_some_and(|word| word == ":");
        self.is_program()
            || is_labelled
            || self.begins_with("BEGIN NOT")
            || BLOCKS.iter().any(|word| self.begins_with(word))
    }
}

impl Step {
    /// The pieces of its SQL between semicolons.
    fn pieces(&self) -> Vec<Statement> {
        let mut pieces = Vec::new();
        let mut open: Option<Statement> = None;
        for token in Lexer::new(&self.text).filter(|token| token.kind != Kind::Comment) {
            if token.kind == Kind::Sign(b';') {
                pieces.extend(open.take());
                continue;
            }

            let piece = open.get_or_insert_with(|| Statement {
                place: self.place.clone(),
                range: token.start..token.end,
                parts: vec![Vec::new()],
            });
            piece.range.end = token.end;

            let text = self.text[token.start..token.end].to_ascii_uppercase();
            let words = &mut piece.parts[0];
            let is_prepared = words.last().is_some_and(|last| last == "IMMEDIATE" || last == "FROM");
            match token.kind {
                Kind::Text { .. } if is_prepared => {
                    words.extend(text.split([' ', '\'', '`', '(', ')', '=']).map(str::to_owned));
                    words.retain(|word| !word.is_empty());
                }
                Kind::Name => words.push(text.trim_matches('`').to_owned()),
                Kind::Word | Kind::Text { .. } | Kind::DoubleQuoted | Kind::Sign(b'.' | b':') => {
                    words.push(text)
                }
                _ => {}
            }
        }

        pieces.extend(open);
        pieces
    }

    /// Its statements. A step of another service has none.
    pub fn statements(&self) -> Vec<Statement> {
        let mut rest = if self.service == Service::Sql { self.pieces() } else { Vec::new() }.into_iter();
        let mut statements = Vec::new();
        while let Some(mut statement) = rest.next() {
            // A body reaches to the last END before the next definition of a program.
            if statement.may_have_parts() {
                let own = rest.as_slice().iter().take_while(|piece| !piece.is_program()).enumerate();
                let end = own.filter(|(_, it)| it.begins_with("END") || it.begins_with("UNTIL")).last();
                let count = end.map_or(0, |(at, _)| at + 1);

                for piece in rest.by_ref().take(count) {
                    statement.range.end = piece.range.end;
                    statement.parts.extend(piece.parts);
                }
            }
            statements.push(statement);
        }
        statements
    }
}

impl Scenario {
    /// True if a session may run REPLACE or ON DUPLICATE KEY UPDATE.
    pub fn may_upsert(&self) -> bool {
        self.setup
            .iter()
            .chain(self.steps())
            .any(|step| step.has_keyword("DUPLICATE") || step.has_keyword("REPLACE"))
    }

    /// The statements of the set-up that define what the sessions and the checks use, directly or through other definitions.
    pub fn reached_setup(&self) -> Vec<Statement> {
        let name = |word: &str| word.trim_matches('"').to_owned();
        let own: Vec<Statement> = self.steps().chain(self.checks()).flat_map(|it| it.statements()).collect();
        let mut names: BTreeSet<String> = own.iter().flat_map(Statement::words).map(name).collect();

        // A dump has a placeholder table for each view, and drops it again.
        let mut left = Vec::<Statement>::new();
        for statement in self.setup.iter().flat_map(|step| step.statements()) {
            if statement.begins_with("DROP TABLE") {
                let is_dropped = |(kind, table): (&str, &str)| kind == "TABLE" && statement.has(table);
                left.retain(|it| !it.creates().is_some_and(is_dropped));
            } else if ["CREATE", "ALTER", "RENAME", "SET"].iter().any(|word| statement.begins_with(word)) {
                left.push(statement);
            }
        }

        let mut reached = Vec::new();
        loop {
            let is_used = |it: &mut Statement| it.creates().is_none_or(|(_, name)| names.contains(name));
            let found: Vec<Statement> = left.extract_if(.., is_used).collect();
            if found.is_empty() {
                return reached;
            }

            // A dump has this statement for each of its tables.
            let naming = found.iter().filter(|it| !it.has("DISABLE KEYS") && !it.has("ENABLE KEYS"));
            names.extend(naming.flat_map(Statement::words).map(name));
            reached.extend(found);
        }
    }
}
