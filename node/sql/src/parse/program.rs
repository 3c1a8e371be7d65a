//! The grammar of a stored program's body. It is read straight into a list of instructions.
//!
//! Source: the MySQL manual, "Compound Statement Syntax".

use crate::bind::{cluster, refuse};
use crate::parse::column::data_type_in;
use crate::parse::cursor::{Cursor, unsupported};
use crate::parse::rows::{self, assignment, begins, expr, variable};
use crate::parse::set::{Assigned, Setting, setting};
use crate::parse::syntax::{Receiver, Syntax, Variable, What};
use crate::parse::text::{self, Modes, NESTING_MAX, Source};
use crate::program::{Condition, Handler, Instruction, Program, Visible};
use crate::statement::compiled::Parsed;
use plait_store::{Collation, Column, ColumnType, Error, Event, TableDef, Trigger};
use sqlparser::ast::{BinaryOperator, Expr, Ident, Value};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token, TokenWithSpan};
use std::sync::{Arc, LazyLock};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Procedure,
    Function,
    Trigger { before: bool },
}

/// A block or loop that can be left by its name.
struct Label {
    name: String,
    /// Where ITERATE goes; `None` for a block.
    again: Option<usize>,
    /// The jumps of LEAVE, which are yet to learn where they go.
    leaves: Vec<usize>,
}

struct Reader {
    p: Parser<'static>,
    source: Source,
    kind: Kind,
    program: Program,
    visible: Visible,
    /// The collation of a variable that names none.
    collation: Collation,
    labels: Vec<Label>,
    conditions: Vec<(String, Condition)>,
    cursors: Vec<(String, usize, Arc<Parsed>)>,
    depth: usize,
}

/// Completes a program with the instructions of its body. `visible` has its parameters.
pub fn parse(
    program: Program,
    body: &str,
    kind: Kind,
    visible: Visible,
    collation: Collation,
) -> Result<Program, Error> {
    let mut tokens = text::whole(body, program.mode.of_text())?;
    if tokens.params() > 0 {
        return Err(Error::Syntax { why: "a stored program has no placeholders".into() });
    }
    let (source, mut words) = (tokens.source(), tokens.parser()?.into_tokens());
    rows::share_locks(&mut words);
    let (p, (labels, conditions, cursors)) = (text::parser_of(words), Default::default());
    let mut reader =
        Reader { p, source, kind, program, visible, collation, labels, conditions, cursors, depth: 0 };
    reader.statement()?;
    reader.p.eat_sign(';');
    reader.p.end()?;
    let mut program = reader.program;
    for instruction in &program.code {
        if let Instruction::Run(statement) = instruction {
            program.written.extend(statement.syntax.what.written_tables());
        }
    }
    if kind == Kind::Function && !program.code.iter().any(|it| matches!(it, Instruction::Return)) {
        return refuse(1320, "42000", format!("No RETURN found in FUNCTION {}", program.name));
    }
    Ok(program)
}

/// Refuses a trigger that names a row which its event lacks, or a column which its table lacks.
pub fn check_rows(table: &TableDef, trigger: &Trigger, modes: Modes) -> Result<(), Error> {
    let tokens = text::whole(&trigger.body, modes)?.parser()?.into_tokens();
    for three in tokens.windows(3) {
        let [Token::Word(row), Token::Period, Token::Word(column)] = [0, 1, 2].map(|at| &three[at].token)
        else {
            continue;
        };
        let row = row.value.to_ascii_uppercase();
        match (row.as_str(), trigger.event) {
            ("OLD", Event::Insert) => {
                return refuse(1363, "HY000", "There is no OLD row in on INSERT trigger");
            }
            ("NEW", Event::Delete) => {
                return refuse(1363, "HY000", "There is no NEW row in on DELETE trigger");
            }
            ("OLD" | "NEW", _)
                if !table.columns.iter().any(|it| it.name.eq_ignore_ascii_case(&column.value)) =>
            {
                return Err(Error::NoColumn { column: column.value.clone(), place: row });
            }
            _ => {}
        }
    }
    Ok(())
}

/// The state of SIGNAL, as a text that lives as long as an error's must.
fn known_state(state: &str) -> Result<&'static str, Error> {
    const COMMON: &str = "0100002000200002100021S012200122003220072201223000250004000142000HY000";
    static OF_USERS: LazyLock<String> = LazyLock::new(|| (45_000..46_000).map(|n| n.to_string()).collect());
    let find = |all: &'static str| {
        (0..all.len()).step_by(5).map(|at| &all[at..at + 5]).find(|known| *known == state)
    };
    find(COMMON)
        .or_else(|| find(&OF_USERS))
        .map_or_else(|| unsupported(format!("SIGNAL SQLSTATE '{state}'")), Ok)
}

impl Reader {
    fn here(&self) -> usize {
        self.program.code.len()
    }

    fn emit(&mut self, instruction: Instruction) -> usize {
        self.program.code.push(instruction);
        self.here() - 1
    }

    /// Makes the jump or test at `at` go to the next instruction that is emitted.
    fn land(&mut self, at: usize) {
        let here = self.here();
        if let Instruction::Jump(to) | Instruction::Test { otherwise: to, .. } = &mut self.program.code[at] {
            *to = here;
        }
    }

    /// Adds a variable that has no name.
    fn hidden(&mut self, kind: ColumnType) -> (usize, Visible) {
        let (at, column) = (self.program.locals.len(), Column { kind, nullable: true, ..Column::default() });
        self.program.locals.push(column.clone());
        (at, self.visible.with(None, vec![column], at))
    }

    fn setting(value: Expr, variable: Variable, visible: &Visible) -> Arc<Parsed> {
        Reader::evaluation(value, variable, visible, false)
    }

    /// With `is_test`, the variable is a hidden one that decides which statement runs next.
    fn evaluation(value: Expr, variable: Variable, visible: &Visible, is_test: bool) -> Arc<Parsed> {
        let text = value.to_string();
        let (assigns, asks) = (
            text.contains(":="),
            text.split(|c: char| !c.is_alphabetic() && c != '_').any(cluster::is_function),
        );
        let sets_local = !is_test && matches!(variable, Variable::Local(_));
        let what = What::Values(vec![value], Receiver::Variables(vec![variable]));
        Parsed::within(Syntax { assigns, asks, sets_local, ..Syntax::of(what) }, visible.clone())
    }

    /// Emits the statement that evaluates an expression into a new variable, and returns that variable.
    fn evaluated(&mut self, value: Expr, kind: ColumnType) -> usize {
        let (at, visible) = self.hidden(kind);
        self.emit(Instruction::Run(Reader::evaluation(value, Variable::Local(at), &visible, true)));
        at
    }

    fn test(&mut self, condition: Expr) -> usize {
        let (truth, visible) = self.hidden(ColumnType::Int { bits: 8 });
        let statement =
            Reader::evaluation(Expr::IsTrue(Box::new(condition)), Variable::Local(truth), &visible, true);
        self.emit(Instruction::Test { statement, truth, otherwise: 0, end: 0 })
    }

    /// Tells the tests that their statement ends here.
    fn close(&mut self, tests: &[usize]) {
        let here = self.here();
        for at in tests {
            if let Instruction::Test { end, .. } = &mut self.program.code[*at] {
                *end = here;
            }
        }
    }

    /// Reads statements up to one of these words.
    fn statements(&mut self, ends: &[&str]) -> Result<(), Error> {
        while !ends.iter().any(|end| self.p.at(end)) {
            self.statement()?;
            self.p.want_sign(';')?;
        }
        Ok(())
    }

    fn statement(&mut self) -> Result<(), Error> {
        self.depth += 1;
        if self.depth > NESTING_MAX {
            return Err(Error::TooLarge {
                what: "the nesting of a stored program",
                got: self.depth as u64,
                max: NESTING_MAX as u64,
            });
        }
        let mut label = String::new();
        if self.p.peek_nth_token_ref(1).token == Token::Colon {
            label = self.p.name()?;
            self.p.advance_token();
        }
        match self.p.eat_one(&["BEGIN", "LOOP", "WHILE", "REPEAT"]) {
            Some(word) => self.labelled(word, label)?,
            None if label.is_empty() => self.simple()?,
            None => return Err(self.p.unexpected("a block or a loop behind the label")),
        }
        self.depth -= 1;
        Ok(())
    }

    fn labelled(&mut self, word: &str, name: String) -> Result<(), Error> {
        let start = self.here();
        self.labels.push(Label {
            name: name.clone(),
            again: (word != "BEGIN").then_some(start),
            leaves: Vec::new(),
        });
        if word == "BEGIN" {
            self.p.eat("NOT ATOMIC");
            self.block()?;
        } else {
            // Each round begins with a statement, so that even an endless loop lets others run, and can be killed.
            let condition =
                if word == "WHILE" { expr(&mut self.p)? } else { Expr::value(Value::Boolean(true)) };
            let mut tests = vec![self.test(condition)];
            if word == "WHILE" {
                self.p.want("DO")?;
            }
            self.statements(&["END", "UNTIL"])?;
            if word == "REPEAT" {
                self.p.want("UNTIL")?;
                let until = expr(&mut self.p)?;
                tests.push(self.test(Expr::IsNotTrue(Box::new(until))));
            }
            self.emit(Instruction::Jump(start));
            tests.iter().for_each(|test| self.land(*test));
            self.close(&tests);
            self.p.want(&format!("END {word}"))?;
        }
        self.labels.pop().expect("it was pushed above").leaves.into_iter().for_each(|leave| self.land(leave));
        if self.p.at_name() && !self.p.name()?.eq_ignore_ascii_case(&name) {
            return refuse(1310, "42000", "End-label without match");
        }
        Ok(())
    }

    fn block(&mut self) -> Result<(), Error> {
        let outside = (self.visible.clone(), self.conditions.len(), self.cursors.len());
        let first = (self.program.locals.len(), self.program.cursors);
        let reset = self.emit(Instruction::Return);
        let mut handlers = Vec::new();
        while self.p.eat("DECLARE") {
            handlers.extend(self.declaration()?);
            self.p.want_sign(';')?;
        }
        self.program.code[reset] =
            Instruction::Reset(first.0..self.program.locals.len(), first.1..self.program.cursors);
        let start = self.here();
        self.statements(&["END"])?;
        self.p.want("END")?;
        let covers = start..self.here();
        self.program
            .handlers
            .extend(handlers.into_iter().map(|handler| Handler { covers: covers.clone(), ..handler }));
        self.visible = outside.0;
        self.conditions.truncate(outside.1);
        self.cursors.truncate(outside.2);
        Ok(())
    }

    /// Reads what follows DECLARE.
    fn declaration(&mut self) -> Result<Option<Handler>, Error> {
        if let Some(how) = self.p.eat_one(&["CONTINUE HANDLER FOR", "EXIT HANDLER FOR"]) {
            let mut conditions = vec![self.condition()?];
            while self.p.eat_sign(',') {
                conditions.push(self.condition()?);
            }
            let over = self.emit(Instruction::Jump(0));
            // A handler's statement cannot leave the blocks around it.
            let labels = std::mem::take(&mut self.labels);
            self.statement()?;
            self.labels = labels;
            self.emit(Instruction::Handled);
            self.land(over);
            return Ok(Some(Handler {
                covers: 0..0,
                conditions,
                start: over + 1,
                exits: how.starts_with("EXIT"),
            }));
        }
        let names = self.p.list(Cursor::name)?;
        if names.len() == 1 && self.p.eat("CONDITION FOR") {
            let condition = self.condition()?;
            self.conditions.push((names[0].clone(), condition));
        } else if names.len() == 1 && self.p.eat("CURSOR FOR") {
            let Syntax {
                what: What::Select(query, Receiver::Client),
                texts,
                assigns,
                asks,
                sets_local,
                lists,
            } = self.rows()?
            else {
                return refuse(1322, "42000", "Cursor statement must be a SELECT");
            };
            let syntax = Syntax {
                lists,
                what: What::Select(query, Receiver::Cursor(self.program.cursors)),
                sets_local,
                texts,
                assigns,
                asks,
            };
            self.cursors.push((
                names[0].clone(),
                self.program.cursors,
                Parsed::within(syntax, self.visible.clone()),
            ));
            self.program.cursors += 1;
        } else {
            let column = Column { nullable: true, ..data_type_in(&mut self.p, self.collation)? };
            let default = if self.p.eat("DEFAULT") { Some(expr(&mut self.p)?) } else { None };
            let columns: Vec<_> = names.into_iter().map(|name| Column { name, ..column.clone() }).collect();
            let first = self.program.locals.len();
            self.program.locals.extend(columns.iter().cloned());
            self.visible = self.visible.with(None, columns, first);
            for (at, default) in
                (first..self.program.locals.len()).zip(std::iter::repeat(default).map_while(|it| it))
            {
                self.emit(Instruction::Run(Reader::setting(default, Variable::Local(at), &self.visible)));
            }
        }
        Ok(None)
    }

    fn condition(&mut self) -> Result<Condition, Error> {
        let p = &mut self.p;
        Ok(match p.eat_one(&["SQLSTATE VALUE", "SQLSTATE", "SQLEXCEPTION", "SQLWARNING", "NOT FOUND"]) {
            Some("SQLEXCEPTION") => Condition::Exception,
            Some("SQLWARNING") => Condition::Warning,
            Some("NOT FOUND") => Condition::NotFound,
            Some(_) => match p.text()? {
                state if state.len() == 5 && !state.starts_with("00") => Condition::State(state),
                state => return refuse(1407, "42000", format!("Bad SQLSTATE: '{state}'")),
            },
            None if p.at_name() => {
                let name = p.name()?;
                match self.conditions.iter().rfind(|(known, _)| known.eq_ignore_ascii_case(&name)) {
                    Some((_, condition)) => condition.clone(),
                    None => return refuse(1319, "42000", format!("Undefined CONDITION: {name}")),
                }
            }
            None => Condition::Code(u16::try_from(p.number()?).unwrap_or(u16::MAX)),
        })
    }

    /// Reads a statement that has no label.
    fn simple(&mut self) -> Result<(), Error> {
        const WORDS: &[&str] = &[
            "IF", "CASE", "SET", "LEAVE", "ITERATE", "RETURN", "OPEN", "CLOSE", "FETCH", "SIGNAL",
            "RESIGNAL", "GET", "DECLARE",
        ];
        match self.p.eat_one(WORDS) {
            Some("IF") => self.branches(None, "ELSEIF", "IF"),
            Some("CASE") => {
                let operand = if self.p.at("WHEN") { None } else { Some(expr(&mut self.p)?) };
                self.p.want("WHEN")?;
                self.branches(operand, "WHEN", "CASE")
            }
            Some("SET") => loop {
                self.set()?;
                if !self.p.eat_sign(',') {
                    return Ok(());
                }
            },
            Some(word @ ("LEAVE" | "ITERATE")) => self.leave(word),
            Some("RETURN") => {
                let Some(result) = self.program.result else {
                    return refuse(1313, "42000", "RETURN is only allowed in a FUNCTION");
                };
                let value = expr(&mut self.p)?;
                self.emit(Instruction::Run(Reader::setting(value, Variable::Local(result), &self.visible)));
                self.emit(Instruction::Return);
                Ok(())
            }
            Some(word @ ("OPEN" | "CLOSE" | "FETCH")) => self.cursor(word),
            Some(word @ ("SIGNAL" | "RESIGNAL")) => self.signal(word == "RESIGNAL"),
            Some("GET") => unsupported("GET DIAGNOSTICS"),
            Some(_) => {
                Err(Error::Syntax { why: "DECLARE stands at the start of a BEGIN … END block".into() })
            }
            None => self.plain(),
        }
    }

    /// Reads the branches of IF or CASE, from the first condition on.
    fn branches(&mut self, operand: Option<Expr>, further: &str, word: &str) -> Result<(), Error> {
        let (mut tests, mut ends) = (Vec::new(), Vec::new());
        while tests.is_empty() || self.p.eat(further) {
            let mut condition = expr(&mut self.p)?;
            if let Some(operand) = &operand {
                let [left, right] =
                    [operand.clone(), condition].map(|side| Box::new(Expr::Nested(Box::new(side))));
                condition = Expr::BinaryOp { left, op: BinaryOperator::Eq, right };
            }
            self.p.want("THEN")?;
            let test = self.test(condition);
            self.statements(&[further, "ELSE", "END"])?;
            ends.push(self.emit(Instruction::Jump(0)));
            self.land(test);
            tests.push(test);
        }
        if self.p.eat("ELSE") {
            self.statements(&["END"])?;
        } else if word == "CASE" {
            self.emit(Instruction::NoCase);
        }
        ends.into_iter().for_each(|end| self.land(end));
        self.close(&tests);
        self.p.want(&format!("END {word}"))
    }

    fn leave(&mut self, word: &str) -> Result<(), Error> {
        let (name, jump) = (self.p.name()?, self.here());
        let label = self.labels.iter_mut().rfind(|label| label.name.eq_ignore_ascii_case(&name));
        let to = match (label, word) {
            (Some(label), "LEAVE") => {
                label.leaves.push(jump);
                0
            }
            (Some(Label { again: Some(again), .. }), _) => *again,
            _ => return refuse(1308, "42000", format!("{word} with no matching label: {name}")),
        };
        self.emit(Instruction::Jump(to));
        Ok(())
    }

    /// Reads one item of SET.
    fn set(&mut self) -> Result<(), Error> {
        let first = if let Token::Word(word) = &self.p.peek_token_ref().token {
            word.value.clone()
        } else {
            String::new()
        };
        let row =
            self.p.sign_at(1, '.') && matches!(self.kind, Kind::Trigger { .. }) && !first.starts_with('@');
        let user = first.starts_with('@') && !first.starts_with("@@");
        if !row && !user && self.visible.find(&[&first]).is_none() {
            let setting = setting(&mut self.p)?;
            let value = match &setting {
                Setting::System(_, Assigned::Word(word)) if self.visible.find(&[word]).is_some() => {
                    Some(Expr::Identifier(Ident::new(word)))
                }
                other => other.expression().map(|value| (*value.0).clone()),
            };
            let setting = match setting {
                Setting::System(name, _) if name.eq_ignore_ascii_case("autocommit") => {
                    return unsupported("SET autocommit in a stored program");
                }
                Setting::System(name, _) if value.is_some() => Setting::System(name, Assigned::Default),
                other => other,
            };
            let value = value.map(|value| self.evaluated(value, ColumnType::Text { chars_max: 65_535 }));
            self.emit(Instruction::Set(setting, value));
            return Ok(());
        }
        let (name, value) = assignment(&mut self.p)?;
        let name: Vec<&str> = name.iter().map(|part| part.value.as_str()).collect();
        let variable = match (self.kind, first.to_ascii_uppercase().as_str(), self.visible.find(&name)) {
            _ if user => Variable::User(name.join(".").split_off(1)),
            (_, "OLD", _) if row => {
                return refuse(1362, "HY000", "Updating of OLD row is not allowed in trigger");
            }
            (Kind::Trigger { before: false }, "NEW", _) if row => {
                return refuse(1362, "HY000", "Updating of NEW row is not allowed in after trigger");
            }
            (.., Some((at, _))) => Variable::Local(at),
            _ => return Err(Error::NoColumn { column: name[name.len() - 1].into(), place: first }),
        };
        self.emit(Instruction::Run(Reader::setting(value, variable, &self.visible)));
        Ok(())
    }

    fn cursor(&mut self, word: &str) -> Result<(), Error> {
        let _ = word == "FETCH" && (self.p.eat("NEXT FROM") || self.p.eat("FROM"));
        let name = self.p.name()?;
        let Some((_, number, query)) =
            self.cursors.iter().rfind(|(known, ..)| known.eq_ignore_ascii_case(&name)).cloned()
        else {
            return refuse(1324, "42000", format!("Undefined CURSOR: {name}"));
        };
        if word == "FETCH" {
            self.p.want("INTO")?;
            let local = |name: &str| self.visible.find(&[name]).map(|(at, _)| at);
            let variables = self.p.list(|p| variable(&p.name()?, &local))?;
            self.emit(Instruction::Fetch(number, variables));
            return Ok(());
        }
        self.emit(Instruction::Cursor { number, open: word == "CLOSE", close: word == "CLOSE" });
        if word == "OPEN" {
            self.emit(Instruction::Run(query));
        }
        Ok(())
    }

    /// Reads what follows KILL. The session runs that statement, and sees no local variables. So it gets a user variable.
    fn kill(&mut self) -> Result<(), Error> {
        const TARGET: &str = "plait_kill_target";

        let (target, is_query) = crate::parse::command::kill(&mut self.p)?;
        let setting = Reader::setting((*target.0).clone(), Variable::User(TARGET.into()), &self.visible);
        self.emit(Instruction::Run(setting));

        let what = if is_query { "QUERY" } else { "CONNECTION" };
        self.emit(Instruction::Command(format!("KILL {what} @{TARGET}")));
        Ok(())
    }

    fn signal(&mut self, again: bool) -> Result<(), Error> {
        let mut state = None;
        if !again || !(self.p.at("SET") || self.p.sign_at(0, ';') || self.p.at_end()) {
            let Condition::State(named) = self.condition()? else {
                return refuse(
                    1646,
                    "HY000",
                    "SIGNAL/RESIGNAL can only use a CONDITION defined with SQLSTATE",
                );
            };
            state = Some(known_state(&named)?);
        }
        let (mut text, mut code) = (Expr::value(Value::Null), Expr::value(Value::Null));
        if self.p.eat("SET") {
            for (name, value) in self.p.list(assignment)? {
                match name[0].value.to_ascii_uppercase().as_str() {
                    "MESSAGE_TEXT" => text = value,
                    "MYSQL_ERRNO" => code = value,
                    other => return unsupported(format!("{other} in SIGNAL")),
                }
            }
        }
        let (text, code) = (
            self.evaluated(text, ColumnType::Text { chars_max: 512 }),
            self.evaluated(code, ColumnType::UInt { bits: 16 }),
        );
        self.emit(Instruction::Signal { state, text, code });
        Ok(())
    }

    /// Takes the tokens up to the end of the statement.
    fn rest(&mut self) -> Result<Vec<TokenWithSpan>, Error> {
        let mut tokens = Vec::new();
        while !self.p.sign_at(0, ';') && !self.p.at_end() {
            tokens.push(self.p.next_token());
        }
        if tokens.is_empty() { Err(self.p.unexpected("a statement")) } else { Ok(tokens) }
    }

    fn rows(&mut self) -> Result<Syntax, Error> {
        let tokens = self.rest()?;
        rows::parse(tokens, &self.source, &|name| self.visible.find(&[name]).map(|(at, _)| at))
    }

    /// Reads a statement that a client could send too.
    fn plain(&mut self) -> Result<(), Error> {
        let place = if self.kind == Kind::Function { "function" } else { "trigger" };
        if begins(&self.p.peek_token_ref().token) {
            let syntax = self.rows()?;
            if self.kind != Kind::Procedure && matches!(syntax.what, What::Select(_, Receiver::Client)) {
                return refuse(1415, "0A000", format!("Not allowed to return a result set from a {place}"));
            }
            self.emit(Instruction::Run(Parsed::within(syntax, self.visible.clone())));
            return Ok(());
        }
        if let Some(word) = self.p.eat_one(&["USE", "LOCK", "UNLOCK"]) {
            return refuse(1314, "0A000", format!("{word} is not allowed in stored procedures"));
        }
        if self.kind == Kind::Procedure && self.p.eat("KILL") {
            return self.kill();
        }
        let temporary = self.p.word_at(1).is_some_and(|word| word.eq_ignore_ascii_case("TEMPORARY"));
        let tokens = self.rest()?;
        let command = self.source.between(tokens[0].span.start, tokens[tokens.len() - 1].span.end).to_owned();
        crate::dispatch::check(text::whole(&command, self.program.mode.of_text())?)?;
        match self.kind {
            Kind::Procedure => drop(self.emit(Instruction::Command(command))),
            _ if temporary => {
                return unsupported(format!("making or dropping a temporary table in a {place}"));
            }
            _ => {
                return refuse(
                    1422,
                    "HY000",
                    "Explicit or implicit commit is not allowed in stored function or trigger",
                );
            }
        }
        Ok(())
    }
}
