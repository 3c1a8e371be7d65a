//! The syntax of statements that read and write rows. Queries and expressions are the parser library's trees.

use crate::parse::bulk::Bulk;
use crate::parse::name::TableRef;
use sqlparser::ast::{Expr, Ident, OrderByExpr, Query, TableFactor, TableWithJoins};
use sqlparser::tokenizer::Location;

/// A parsed statement.
#[derive(Debug)]
pub struct Syntax {
    pub what: What,
    /// The items of each SELECT as they were written, by the position of the word SELECT. They name the columns that
    /// have no alias.
    pub texts: Vec<(Location, Vec<String>)>,
    /// True if the statement contains `:=` or `LAST_INSERT_ID(n)`, so a value of the session can change while it runs.
    pub assigns: bool,
    /// True if it may call a function of the cluster, such as `GET_LOCK`.
    pub asks: bool,
    /// True if it gives a value to a variable or to the result of a stored program. Strict mode then holds as for a column.
    pub sets_local: bool,
    /// The long IN lists that were taken out of its text.
    pub lists: Vec<std::sync::Arc<crate::parse::lists::List>>,
}

#[derive(Debug)]
pub enum What {
    Select(Box<Query>, Receiver),
    /// Expressions without a table: those of DO and SET, and the conditions of a stored program.
    Values(Vec<Expr>, Receiver),
    Insert(Box<Insert>),
    Update(Box<Update>),
    Delete(Box<Delete>),
    /// CALL, with the procedure's name and its arguments.
    Call(TableRef, Vec<Expr>),
    Explain(Box<What>, Layout),
}

/// Who gets the rows of a query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Receiver {
    Client,
    Nobody,
    /// `INTO a, @b`: the query has one row at most.
    Variables(Vec<Variable>),
    /// The cursor of a stored program with this number.
    Cursor(usize),
}

/// A variable that a statement can set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Variable {
    User(String),
    /// A variable of a stored program, by its number.
    Local(usize),
    /// A parameter of a prepared CALL, whose value goes back to the client.
    Parameter,
}

/// The form of EXPLAIN's answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    Table,
    Tree,
    Json,
}

/// `column = value`. The column may be qualified.
pub type Assignment = (Vec<Ident>, Expr);

#[derive(Debug)]
pub struct Insert {
    pub table: TableRef,
    /// `None` means all columns, in the table's order.
    pub columns: Option<Vec<String>>,
    /// True if the names of the query's items are the columns.
    pub by_name: bool,
    pub rows: Rows,
    /// `AS new (a, b)`: the names by which ON DUPLICATE KEY UPDATE can read the new row.
    pub alias: Option<(String, Vec<String>)>,
    pub replace: bool,
    pub ignore: bool,
    pub on_duplicate: Vec<Assignment>,
}

/// Where the rows of an INSERT come from.
#[derive(Debug)]
pub enum Rows {
    Values(Vec<Vec<Expr>>),
    Bulk(Bulk),
    Query(Box<Query>),
}

/// The clauses that choose the rows of an UPDATE or DELETE.
#[derive(Debug)]
pub struct Choice {
    pub with: Option<sqlparser::ast::With>,
    pub from: Vec<TableWithJoins>,
    pub filter: Option<Expr>,
    pub order: Vec<OrderByExpr>,
    pub limit: Option<Expr>,
    pub ignore: bool,
}

#[derive(Debug)]
pub struct Update {
    pub choice: Choice,
    pub set: Vec<Assignment>,
}

#[derive(Debug)]
pub struct Delete {
    pub choice: Choice,
    /// The tables that lose rows. Empty if the statement names only one table.
    pub targets: Vec<TableRef>,
}

impl What {
    /// The tables that it may write, without their databases. Of a join, all of them count.
    pub fn written_tables(&self) -> Vec<String> {
        let from = match self {
            What::Insert(insert) => return vec![insert.table.name.clone()],
            What::Update(update) => &update.choice.from,
            What::Delete(delete) => &delete.choice.from,
            What::Select(..) | What::Values(..) | What::Call(..) | What::Explain(..) => return Vec::new(),
        };

        let name = |factor: &TableFactor| match factor {
            TableFactor::Table { name, .. } => Some(name.0.last()?.as_ident()?.value.clone()),
            _ => None,
        };
        factors(from).into_iter().filter_map(name).collect()
    }
}

impl Syntax {
    /// A statement whose columns need no names.
    pub fn of(what: What) -> Syntax {
        Syntax { what, texts: Vec::new(), assigns: true, asks: false, sets_local: false, lists: Vec::new() }
    }

    /// Returns whether this only evaluates an expression for a stored program, as IF, RETURN or the SET of a local variable do.
    pub fn is_program_step(&self) -> bool {
        matches!(&self.what, What::Values(_, Receiver::Variables(into)) if matches!(into[..], [Variable::Local(_)]))
    }

    /// Returns whether the statement sets `ROW_COUNT()` when it has run. CALL sets it when its procedure returns.
    pub fn sets_row_count(&self) -> bool {
        !self.is_program_step() && !matches!(self.what, What::Call(..) | What::Select(_, Receiver::Cursor(_)))
    }

    /// Returns whether the statement has the form of a query without FROM.
    pub fn has_no_from(&self) -> bool {
        match &self.what {
            What::Values(..) => true,
            What::Select(query, _) => query.body.as_select().is_some_and(|select| {
                select.from.iter().all(|table| table.joins.is_empty() && is_dual(&table.relation))
            }),
            _ => false,
        }
    }
}

/// The tables and subqueries that are joined, also in parentheses.
pub fn factors(from: &[TableWithJoins]) -> Vec<&TableFactor> {
    let mut found = Vec::new();
    for factor in from.iter().flat_map(|it| it.joins.iter().map(|join| &join.relation).chain([&it.relation]))
    {
        match factor {
            TableFactor::NestedJoin { table_with_joins, .. } => {
                found.extend(factors(std::slice::from_ref(table_with_joins)))
            }
            _ => found.push(factor),
        }
    }
    found
}

/// Returns whether this is the word DUAL, which stands for no table.
pub fn is_dual(factor: &TableFactor) -> bool {
    let TableFactor::Table { name, .. } = factor else { return false };
    let [only] = &name.0[..] else { return false };
    only.as_ident().is_some_and(|word| word.quote_style.is_none() && word.value.eq_ignore_ascii_case("DUAL"))
}

/// Returns whether an expression is the word DEFAULT.
pub fn is_default(tree: &Expr) -> bool {
    matches!(tree, Expr::Identifier(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("DEFAULT"))
}
