//! Stored programs: triggers, functions and procedures.
//!
//! A body is parsed into a flat list of instructions with jumps (`parse::program`). Everything that evaluates an
//! expression is an ordinary statement, which has a plan of its own and can pause. The [`Interpreter`] only decides which
//! statement comes next. A procedure that a client calls hands its statements to the session, so each is a statement like
//! the client's own. A trigger or a function runs them inside the statement that has invoked it ([`Nested`]).

mod conditions;
mod interpreter;
mod nested;

pub(crate) use crate::parse::stored::Direction;
pub(crate) use interpreter::{Activation, Interpreter, Locals, Next, assign};
pub(crate) use nested::Nested;

use crate::bind::refuse;
use crate::ddl::routine::Routine;
use crate::parse::program::{Kind, parse};
use crate::parse::set::Setting;
use crate::parse::syntax::Variable;
use crate::session::mode::SqlMode;
use crate::session::vars::Vars;
use crate::statement::compiled::Parsed;
use plait_store::{Collation, Column, Error, Event, TableDef, TableInfo, Trigger};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// A node keeps the parsed form of programs whose texts have at most this many bytes together.
const CACHED_BYTES_MAX: usize = 1 << 20;

#[derive(Debug, Default)]
pub struct Program {
    /// `database.name`.
    pub name: String,
    pub database: String,
    /// The user with whose rights it runs; `None` means its caller.
    pub definer: Option<String>,
    pub mode: SqlMode,
    /// The collation of its literals.
    pub collation: Collation,
    pub params: Vec<Direction>,
    /// All variables. Parameters come first. A trigger begins with the old row and the new one.
    pub locals: Vec<Column>,
    /// So many of the first variables are the columns of a trigger's rows.
    pub row_values: usize,
    /// The variable that RETURN sets, if this is a function.
    pub result: Option<usize>,
    pub cursors: usize,
    pub code: Vec<Instruction>,
    /// The handlers of inner blocks come after those of the blocks around them.
    pub handlers: Vec<Handler>,
    /// The names of the tables that its own statements write, without their databases.
    pub written: BTreeSet<String>,
}

#[derive(Debug)]
pub enum Instruction {
    Run(Arc<Parsed>),
    /// A statement that neither reads nor writes rows, as its text.
    Command(String),
    /// Sets a variable of the session. The value is in this local variable, if there is an expression.
    Set(Setting, Option<usize>),
    /// Runs a statement that sets the variable `truth`, and goes to `otherwise` unless that is true. A CONTINUE handler
    /// resumes at `end`.
    Test {
        statement: Arc<Parsed>,
        truth: usize,
        otherwise: usize,
        end: usize,
    },
    Jump(usize),
    /// Sets variables to NULL, and closes cursors.
    Reset(Range<usize>, Range<usize>),
    /// Fails if the cursor is not in this state. A following statement opens it, or `close` closes it.
    Cursor {
        number: usize,
        open: bool,
        close: bool,
    },
    Fetch(usize, Vec<Variable>),
    /// Raises a condition. Without a state it is the one that is being handled. The text and the number are in these
    /// variables, unless they are NULL.
    Signal {
        state: Option<&'static str>,
        text: usize,
        code: usize,
    },
    /// Fails: a CASE has found no branch.
    NoCase,
    Return,
    /// Ends the statement of a handler.
    Handled,
}

#[derive(Debug)]
pub struct Handler {
    /// The instructions that it is for.
    pub covers: Range<usize>,
    pub conditions: Vec<Condition>,
    pub start: usize,
    /// True if it leaves its block, and false if the program continues behind the failed statement.
    pub exits: bool,
}

/// What a handler is for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Condition {
    Code(u16),
    State(String),
    Exception,
    Warning,
    NotFound,
}

/// The variables that a statement can name, the latest first.
#[derive(Debug, Default, Clone)]
pub struct Visible(Option<Arc<Declared>>);

#[derive(Debug)]
struct Declared {
    /// NEW or OLD, for the rows of a trigger.
    row: Option<&'static str>,
    columns: Vec<Column>,
    first: usize,
    before: Visible,
}

impl Visible {
    /// Adds variables that have the numbers from `first` on.
    pub fn with(&self, row: Option<&'static str>, columns: Vec<Column>, first: usize) -> Visible {
        Visible(Some(Arc::new(Declared { row, columns, first, before: self.clone() })))
    }

    fn all(&self) -> impl Iterator<Item = &Declared> {
        std::iter::successors(self.0.as_deref(), |declared| declared.before.0.as_deref())
    }

    /// The number and the type of the variable with this name.
    pub fn find(&self, name: &[&str]) -> Option<(usize, &Column)> {
        let (own, row) = name.split_last()?;
        let fits = |declared: &&Declared| match (declared.row, row) {
            (Some(is), [row]) => is.eq_ignore_ascii_case(row),
            (is, row) => is.is_none() && row.is_empty(),
        };
        self.all().filter(fits).find_map(|declared| {
            let at = declared.columns.iter().position(|column| column.name.eq_ignore_ascii_case(own))?;
            Some((declared.first + at, &declared.columns[at]))
        })
    }

    pub fn column(&self, number: usize) -> &Column {
        let column =
            self.all().find_map(|declared| declared.columns.get(number.checked_sub(declared.first)?));
        column.expect("a statement sets only variables that it can see")
    }
}

impl Program {
    pub fn of_routine(routine: &Routine) -> Result<Program, Error> {
        let (params, locals): (_, Vec<Column>) = routine.params.iter().cloned().unzip();
        let mut program = Program {
            name: format!("{}.{}", routine.database, routine.name),
            database: routine.database.clone(),
            definer: (!routine.invoker).then(|| routine.definer.clone()),
            mode: routine.sql_mode,
            collation: routine.connection_collation,
            params,
            locals,
            ..Program::default()
        };
        let mut visible = Visible::default().with(None, program.locals.clone(), 0);
        if let Some(returns) = &routine.returns {
            let returns = Column { name: String::new(), ..returns.clone() };
            program.result = Some(program.locals.len());
            visible = visible.with(None, vec![returns.clone()], program.locals.len());
            program.locals.push(Column { name: routine.name.clone(), ..returns });
        }
        let kind = if routine.function { Kind::Function } else { Kind::Procedure };
        parse(program, &routine.body, kind, visible, routine.database_collation)
    }

    pub fn of_trigger(table: &TableDef, trigger: &Trigger, vars: &Vars) -> Result<Program, Error> {
        let database = vars.split(&table.name).0;
        let [literals, variables] = trigger.collations.unwrap_or([table.collation; 2]);
        let program = Program {
            name: format!("{database}.{}", trigger.name),
            database: database.into(),
            definer: Some(trigger.definer.clone()),
            mode: SqlMode::parse(&trigger.sql_mode)?,
            collation: literals,
            locals: [&table.columns[..], &table.columns].concat(),
            row_values: 2 * table.columns.len(),
            ..Program::default()
        };
        let mut visible = Visible::default();
        if trigger.event != Event::Insert {
            visible = visible.with(Some("OLD"), table.columns.clone(), 0);
        }
        if trigger.event != Event::Delete {
            visible = visible.with(Some("NEW"), table.columns.clone(), table.columns.len());
        }
        parse(program, &trigger.body, Kind::Trigger { before: trigger.before }, visible, variables)
    }

    pub fn returns(&self) -> &Column {
        &self.locals[self.result.expect("only a function is asked")]
    }

    /// Fails unless the routine has this number of parameters.
    pub fn takes(&self, got: usize) -> Result<(), Error> {
        let (expected, kind) = (self.params.len(), crate::ddl::routine::word(self.result.is_some()));
        if got == expected {
            return Ok(());
        }
        refuse(
            1318,
            "42000",
            format!("Incorrect number of arguments for {kind} {}; expected {expected}, got {got}", self.name),
        )
    }
}

/// The programs that a node has parsed, by all that they were made from.
#[derive(Debug, Default)]
pub struct Programs {
    by_source: BTreeMap<String, Arc<Program>>,
    bytes: usize,
}

impl Programs {
    fn get(
        &mut self,
        source: String,
        make: impl FnOnce() -> Result<Program, Error>,
    ) -> Result<Arc<Program>, Error> {
        if let Some(program) = self.by_source.get(&source) {
            return Ok(Arc::clone(program));
        }
        let program = Arc::new(make()?);
        if self.bytes + source.len() > CACHED_BYTES_MAX {
            *self = Programs::default();
        }
        self.bytes += source.len();
        self.by_source.insert(source, Arc::clone(&program));
        Ok(program)
    }

    pub fn routine(&mut self, routine: &Routine) -> Result<Arc<Program>, Error> {
        self.get(format!("{routine:?}"), || Program::of_routine(routine))
    }

    pub fn trigger(
        &mut self,
        table: &TableInfo,
        trigger: &Trigger,
        vars: &Vars,
    ) -> Result<Arc<Program>, Error> {
        let source = format!("{} {} {} {}", table.id.0, table.schema_version, trigger.name, trigger.body);
        self.get(source, || Program::of_trigger(&table.def, trigger, vars))
    }
}
