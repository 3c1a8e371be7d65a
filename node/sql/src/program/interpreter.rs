//! Decides which statement of a stored program comes next: jumps, calls, cursors, conditions and their handlers.

use crate::bind::refuse;
use crate::execute::held::Packed;
use crate::execute::{Cx, locking};
use crate::expr::Type;
use crate::function::Checks;
use crate::parse::program::{Kind, parse};
use crate::parse::syntax::{Receiver, Variable, What};
use crate::program::conditions::Raised;
use crate::program::{Instruction, Program, Visible};
use crate::request::OUT_PARAMETERS;
use crate::session::mode::SqlMode;
use crate::session::settings;
use crate::session::vars::Vars;
use crate::statement::compiled::Parsed;
use crate::statement::results::push_cell;
use crate::users::access::Access;
use crate::write::convert;
use plait_store::{Collation, ColumnHead, ColumnType, Datum, Error, RowList, Rows, TableId, Value, Zone};
use std::sync::Arc;

/// Maximum nesting of triggers, functions and procedures.
const DEPTH_MAX: usize = 16;

/// The variables of the running program, as its statements see them in the session.
#[derive(Debug, Default)]
pub struct Locals {
    pub program: Option<Arc<Program>>,
    pub values: Vec<Value>,
    /// The rows of each open cursor, the types of their columns, and the number that were fetched.
    pub cursors: Vec<Option<(Packed, Vec<ColumnType>, usize)>>,
    /// The procedure that the last statement has called.
    pub called: Option<Box<Activation>>,
    /// The tables that the statements around this program write.
    pub writing: Vec<(TableId, bool)>,
    /// The client's statement inside of which it runs, if it is a function or trigger, or was called by one.
    pub caller: Option<locking::Kind>,
    /// The names of the running programs, this one last.
    active: Vec<String>,
}

/// One run of a program.
#[derive(Debug)]
pub struct Activation {
    program: Arc<Program>,
    at: usize,
    pub(super) locals: Locals,
    /// The session's settings that a program has for itself.
    settings: (Option<String>, SqlMode, Collation),
    /// The rights under which its statements run.
    access: Access,
    /// The caller's variable for each OUT parameter.
    outs: Vec<(usize, Variable)>,
    /// The handlers that are running, each with the place of the failure and its condition.
    handling: Vec<(usize, usize, Raised)>,
    pub(super) returned: bool,
    /// True once one of its statements has set `ROW_COUNT()`.
    has_row_count: bool,
}

/// The programs that have called each other, the latest last.
pub struct Interpreter {
    pub(super) stack: Vec<Activation>,
    /// The OUT parameters that go back to the client.
    pub(super) parameters: Vec<(ColumnHead, Value)>,
}

/// What the caller of the interpreter must do next.
pub enum Next {
    Run(Arc<Parsed>),
    Command(String),
    End,
}

/// Gives a variable a value of the type `from`.
pub fn assign(
    variable: &Variable,
    datum: Datum,
    from: &Type,
    checks: &Checks,
    vars: &mut Vars,
) -> Result<(), Error> {
    match (variable, &vars.locals.program) {
        (Variable::User(name), _) => {
            vars.set_user_var(name, checks.local(datum, from.kind), (from.text_collation(), from.strength))
        }
        (Variable::Parameter, _) => Ok(()),
        (Variable::Local(at), program) => {
            let program = program.as_ref().expect("only a program has local variables");
            let value = convert(&program.locals[*at], datum, from.kind, checks, 1);
            // As in MySQL, a variable that has refused a value is NULL.
            if value.is_err() && *at >= program.row_values {
                vars.locals.values[*at] = Value::Null;
            }
            vars.locals.values[*at] = value?;
            Ok(())
        }
    }
}

impl Activation {
    fn new(
        program: Arc<Program>,
        mut values: Vec<Value>,
        database: Option<String>,
        access: Access,
    ) -> Activation {
        values.resize(program.locals.len(), Value::Null);
        let cursors = std::iter::repeat_with(|| None).take(program.cursors).collect();
        let locals = Locals { program: Some(Arc::clone(&program)), values, cursors, ..Locals::default() };
        let settings = (database, program.mode, program.collation);
        Activation {
            program,
            at: 0,
            locals,
            settings,
            access,
            outs: Vec::new(),
            handling: Vec::new(),
            returned: false,
            has_row_count: false,
        }
    }

    /// Begins a program inside a statement. `values` are its first variables.
    pub fn inside(program: &Arc<Program>, values: Vec<Value>, cx: &Cx<'_, '_>) -> Result<Activation, Error> {
        let around = &cx.env.vars.locals;
        if around.active.contains(&program.name) && program.result.is_some() {
            return refuse(1424, "HY000", "Recursive stored functions and triggers are not allowed");
        }
        if around.active.len() == DEPTH_MAX {
            return Err(Error::TooLarge {
                what: "the depth of stored programs",
                got: DEPTH_MAX as u64 + 1,
                max: DEPTH_MAX as u64,
            });
        }
        let vars = &*cx.env.vars;
        let access = program
            .definer
            .as_ref()
            .map_or_else(|| vars.access.clone(), |definer| vars.access_of(cx.env.store, definer));
        let mut activation =
            Activation::new(Arc::clone(program), values, Some(program.database.clone()), access);
        activation.locals.active = around.active.iter().chain([&program.name]).cloned().collect();
        activation.locals.caller = around.caller;
        activation.locals.writing = [&around.writing[..], &cx.memory.writing].concat();
        Ok(activation)
    }

    /// Begins a function or procedure with these arguments, each with its type.
    pub fn of_routine<'d>(
        program: &Arc<Program>,
        args: impl Iterator<Item = (Datum<'d>, ColumnType)>,
        outs: Vec<(usize, Variable)>,
        cx: &Cx<'_, '_>,
    ) -> Result<Activation, Error> {
        let values =
            args.zip(&program.locals).map(|((arg, from), param)| convert(param, arg, from, cx.checks, 1));
        Ok(Activation { outs, ..Activation::inside(program, values.collect::<Result<_, _>>()?, cx)? })
    }

    /// Exchanges the program's variables and settings with the session's.
    fn exchange(&mut self, vars: &mut Vars) {
        std::mem::swap(&mut self.locals, &mut vars.locals);
        std::mem::swap(&mut self.access, &mut vars.access);
        let (database, mode, collation) = &mut self.settings;
        std::mem::swap(database, &mut vars.database);
        (*mode, *collation) = vars.exchange_rules(*mode, *collation);
    }

    /// Sets variables to values, each with its type.
    fn deliver(
        &mut self,
        pairs: impl Iterator<Item = (Variable, (Value, Type))>,
        vars: &mut Vars,
    ) -> Result<(), Error> {
        let checks =
            Checks::new(true, self.program.mode.conversion(), vars.zone().clone(), Default::default(), 0);
        self.exchange(vars);
        let delivered = { pairs }.try_for_each(|(variable, (value, from))| {
            assign(&variable, Datum::of(&value), &from, &checks, vars)
        });
        self.exchange(vars);
        delivered
    }

    /// Runs an instruction that needs no statement.
    fn step(&mut self, instruction: &Instruction, vars: &mut Vars) -> Result<(), Error> {
        let mut next = self.at + 1;
        match instruction {
            Instruction::Jump(to) => next = *to,
            Instruction::Reset(values, cursors) => {
                self.locals.values[values.clone()].fill(Value::Null);
                self.locals.cursors[cursors.clone()].fill_with(|| None);
            }
            Instruction::Set(setting, value) => {
                let value = value.map(|at| Datum::of(&self.locals.values[at]).into_owned());
                vars.state.warnings.clear();
                self.exchange(vars);
                let applied = settings::apply(setting, value, vars);
                self.exchange(vars);
                applied?;

                vars.state.row_count = 0;
                if self.handle_warnings(vars) {
                    return Ok(());
                }
            }
            Instruction::Cursor { number, open, close } => match (&mut self.locals.cursors[*number], open) {
                (None, true) => return refuse(1326, "24000", "Cursor is not open"),
                (Some(_), false) => return refuse(1325, "24000", "Cursor is already open"),
                (cursor, _) => drop(cursor.take_if(|_| *close)),
            },
            Instruction::Fetch(number, variables) => self.fetch(*number, variables, vars)?,
            Instruction::NoCase => return refuse(1339, "20000", "Case not found for CASE statement"),
            Instruction::Return => (next, self.returned) = (self.program.code.len(), true),
            Instruction::Handled => {
                let (handler, failed, raised) = self.handling.pop().expect("a handler was running");
                if vars.state.warnings.iter().any(|warning| warning.code == raised.error.code().0) {
                    vars.state.warnings.clear();
                }

                let handler = &self.program.handlers[handler];
                next = match &self.program.code[failed] {
                    _ if handler.exits => handler.covers.end,
                    Instruction::Test { end, .. } => *end,
                    _ => failed + 1,
                };
            }
            Instruction::Run(_)
            | Instruction::Command(_)
            | Instruction::Test { .. }
            | Instruction::Signal { .. } => {
                unreachable!("the interpreter runs these")
            }
        }
        self.at = next;
        Ok(())
    }

    fn fetch(&mut self, cursor: usize, variables: &[Variable], vars: &mut Vars) -> Result<(), Error> {
        let Some((rows, kinds, fetched)) = &mut self.locals.cursors[cursor] else {
            return refuse(1326, "24000", "Cursor is not open");
        };
        if kinds.len() != variables.len() {
            return refuse(1328, "HY000", "Incorrect number of FETCH variables");
        }
        if *fetched == rows.len() {
            return refuse(1329, "02000", "No data - zero rows fetched, selected, or processed");
        }
        let mut row = vec![Value::Null; kinds.len()];
        rows.restore(*fetched, &mut row, 0..kinds.len());
        *fetched += 1;
        let row = row.into_iter().zip(kinds.clone().into_iter().map(Type::of));
        self.deliver(variables.iter().cloned().zip(row), vars)
    }

    /// Returns whether the current statement computes the value of a RETURN.
    pub(super) fn is_at_return(&self) -> bool {
        matches!(self.program.code.get(self.at + 1), Some(Instruction::Return))
    }

    /// The condition of SIGNAL or RESIGNAL.
    fn signal(&self, state: Option<&'static str>, text: usize, code: usize) -> Result<Raised, Error> {
        let (text, code) = (&self.locals.values[text], &self.locals.values[code]);
        let raised = match (state, self.handling.last()) {
            (Some(state), _) => Raised::of_state(state),
            (None, Some((.., raised))) => raised.clone(),
            (None, None) => return refuse(1645, "0K000", "RESIGNAL when handler not active"),
        };
        Ok(raised.with(code, text))
    }

    /// Goes to the handler for a warning that the current instruction has raised. Returns false if there is none.
    fn handle_warnings(&mut self, vars: &mut Vars) -> bool {
        let are_new = std::mem::take(&mut vars.state.warnings.are_new);
        // The last warning that has a handler counts.
        are_new && vars.state.warnings.iter().rev().any(|warning| self.handle(|| Raised::of_warning(warning)))
    }

    /// Goes to the handler for a condition of the current instruction. Returns false if there is none.
    fn handle(&mut self, raised: impl FnOnce() -> Raised) -> bool {
        if self.program.handlers.is_empty() {
            return false;
        }

        let raised = raised();
        let Some(at) = raised.handler(&self.program.handlers, self.at) else { return false };
        self.handling.push((at, self.at, raised));
        self.at = self.program.handlers[at].start;
        true
    }

    /// As in MySQL, a variable whose SET has failed is NULL, unless the statement has not even found its tables.
    fn clear_failed_variable(&mut self, error: &Error) {
        if let Some(Instruction::Run(statement)) = self.program.code.get(self.at)
            && let What::Values(_, Receiver::Variables(variables)) = &statement.syntax.what
            && let [Variable::Local(at)] = variables[..]
            && at >= self.program.row_values
            && !matches!(error, Error::NoTable { .. })
        {
            self.locals.values[at] = Value::Null;
        }
    }
}

impl Interpreter {
    /// The interpreter for a client's CALL.
    pub fn of_call(call: Arc<Parsed>, vars: &Vars) -> Interpreter {
        let (mode, collation) = (vars.mode(), vars.connection_collation());
        Interpreter::of(
            Program { mode, collation, code: vec![Instruction::Run(call)], ..Program::default() },
            vars,
        )
    }

    /// The interpreter for a client's compound statement, such as IF.
    pub fn of_compound(text: &str, vars: &Vars) -> Result<Interpreter, Error> {
        let program =
            Program { mode: vars.mode(), collation: vars.connection_collation(), ..Program::default() };
        let program = parse(program, text, Kind::Procedure, Visible::default(), vars.state.system.database)?;
        Ok(Interpreter::of(program, vars))
    }

    fn of(program: Program, vars: &Vars) -> Interpreter {
        Interpreter {
            stack: vec![Activation::new(
                Arc::new(program),
                Vec::new(),
                vars.database.clone(),
                vars.access.clone(),
            )],
            parameters: Vec::new(),
        }
    }

    /// The row of OUT parameters, once a prepared CALL with some has ended.
    pub fn parameters(&mut self, zone: &Zone) -> Option<Rows> {
        let (columns, values): (Vec<_>, Vec<_>) = std::mem::take(&mut self.parameters).into_iter().unzip();
        let (mut cells, mut rows) = (Vec::new(), RowList::new(columns.len()));
        columns.iter().zip(&values).for_each(|(head, value)| push_cell(&mut cells, value, head, zone));
        rows.push_cells([&cells[..]]);
        (!columns.is_empty()).then_some(Rows { columns, rows })
    }

    pub(super) fn top(&mut self) -> &mut Activation {
        self.stack.last_mut().expect("the first program stays")
    }

    /// Lets the session see the running program's variables and settings, or its own again. It is called before and after
    /// each statement.
    pub fn exchange(&mut self, vars: &mut Vars) {
        self.top().exchange(vars);
    }

    /// Runs up to the next statement. Every loop has one, so this ends soon.
    pub fn next(&mut self, vars: &mut Vars) -> Result<Next, Error> {
        loop {
            let top = self.top();
            let program = Arc::clone(&top.program);
            let stepped = match program.code.get(top.at) {
                Some(Instruction::Run(statement) | Instruction::Test { statement, .. }) => {
                    return Ok(Next::Run(Arc::clone(statement)));
                }
                Some(Instruction::Command(text)) => return Ok(Next::Command(text.clone())),
                Some(Instruction::Signal { state, text, code }) => {
                    let raised = top.signal(*state, *text, *code).unwrap_or_else(Raised::of_error);
                    self.raise(raised, vars)?;
                    continue;
                }
                Some(instruction) => top.step(instruction, vars),
                None if self.stack.len() == 1 => return Ok(Next::End),
                None => self.return_to_caller(vars),
            };
            if let Err(error) = stepped {
                self.raise(Raised::of_error(error), vars)?;
            }
        }
    }

    /// Ends a procedure, and with it the CALL.
    fn return_to_caller(&mut self, vars: &mut Vars) -> Result<(), Error> {
        let Activation { locals, outs, program, has_row_count, .. } =
            self.stack.pop().expect("there are several");
        for (at, _) in outs.iter().filter(|(_, variable)| *variable == Variable::Parameter) {
            let head = ColumnHead { table: OUT_PARAMETERS.into(), ..ColumnHead::of(&program.locals[*at]) };
            self.parameters.push((ColumnHead { not_null: false, ..head }, locals.values[*at].clone()));
        }
        let typed = |at: usize| (locals.values[at].clone(), Type::of_column(&program.locals[at]));
        let values = outs.into_iter().map(|(at, variable)| (variable, typed(at)));
        let caller = self.top();
        caller.deliver(values, vars)?;

        vars.state.row_count = if has_row_count { vars.state.row_count.max(0) } else { 0 };
        caller.has_row_count = true;

        // The warnings that the procedure has left are those of the CALL.
        vars.state.warnings.are_new = true;
        if !caller.handle_warnings(vars) {
            caller.at += 1;
        }
        Ok(())
    }

    /// Goes on after the statement has succeeded.
    pub fn succeeded(&mut self, vars: &mut Vars) {
        let top = self.top();
        if let Some(called) = top.locals.called.take() {
            vars.state.warnings.are_new = false;
            return self.stack.push(*called);
        }
        top.has_row_count |= match &top.program.code[top.at] {
            Instruction::Run(statement) => statement.syntax.sets_row_count(),
            other => matches!(other, Instruction::Command(_)),
        };
        if top.handle_warnings(vars) {
            return;
        }
        top.at = match &top.program.code[top.at] {
            Instruction::Test { truth, otherwise, .. } if top.locals.values[*truth] != Value::Int(1) => {
                *otherwise
            }
            _ => top.at + 1,
        };
    }

    /// Goes on after a failure, if a handler takes it. Otherwise returns the error.
    pub fn failed(&mut self, error: Error, vars: &mut Vars) -> Result<(), Error> {
        self.top().clear_failed_variable(&error);
        self.raise(Raised::of_error(error), vars)
    }

    /// The same for an error that InnoDB might not have given. It ends the CALL, unless an EXIT handler names it.
    pub fn refused(&mut self, error: Error, vars: &mut Vars) -> Result<(), Error> {
        self.raise(Raised::for_retry(error), vars)
    }

    /// Goes to the handler for a condition. Without one, an error is returned, and after a warning the program goes on.
    fn raise(&mut self, raised: Raised, vars: &mut Vars) -> Result<(), Error> {
        match raised.warning() {
            Some(warning) => (vars.state.warnings, vars.state.row_count) = (vec![warning].into(), 0),
            None => vars.failed(&raised.error),
        }
        vars.state.warnings.are_new = false;

        loop {
            let top = self.top();
            if top.handle(|| raised.clone()) {
                return Ok(());
            }
            if raised.warning().is_some() {
                top.at += 1;
                return Ok(());
            }
            if self.stack.len() == 1 {
                return Err(raised.error);
            }
            self.stack.pop();
        }
    }
}
