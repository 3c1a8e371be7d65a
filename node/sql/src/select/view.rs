//! Views: stored queries. A view's name in a statement is replaced by its query.
//!
//! A view is a table in the catalogue that has a query and no rows. Its columns are fixed when it is created.
//! If the underlying tables no longer match the query, using the view fails with error 1356.
//! Invariant: the query is planned for each statement, in the snapshot of that statement. The nesting of
//! views is limited, so a view that refers to itself is refused.
//! Not here: writing through a view (refused with 1288 and 1471).

use crate::ddl::refuse;
use crate::ddl::written::quoted;
use crate::expr::check::compile;
use crate::expr::compile::unsupported;
use crate::parse::text;
use crate::parse::tree::{SelectTree, TableRef, table_name};
use crate::select::compound::Union;
use crate::select::{Place, Select, compound};
use crate::session::vars::Vars;
use plait_store::{Column, ColumnHead, ColumnType, Error, Op, TableDef, TableInfo, Value, catalogue, op};
use sqlparser::ast;
use std::sync::Arc;

/// Maximum nesting of views. Default 16; more is refused with `TooLarge`.
const DEPTH_MAX: u32 = 16;

/// A CREATE VIEW statement.
#[derive(Debug)]
pub struct View {
    pub name: TableRef,
    columns: Vec<String>,
    tree: SelectTree,
    /// The text of the query.
    query: String,
    or_replace: bool,
    if_not_exists: bool,
}

impl View {
    /// `query` holds the text of the view's query, and a flag that is true if the text contains variables or `?`.
    pub fn new(tree: ast::CreateView, query: (String, bool)) -> Result<View, Error> {
        let plain =
            !tree.or_alter && !tree.materialized && !tree.secure && !tree.temporary && !tree.copy_grants;
        let bare = tree.options == ast::CreateTableOptions::None && tree.cluster_by.is_empty();
        if !plain || !bare || tree.comment.is_some() || tree.to.is_some() || tree.with_no_schema_binding {
            return unsupported("the clauses of this CREATE VIEW");
        }
        let (query, varies) = query;
        if varies {
            return Err(refuse(1351, "HY000", "View's SELECT contains a variable or parameter"));
        }
        let columns = tree.columns.into_iter().map(|column| column.name.value).collect();
        let (or_replace, if_not_exists) = (tree.or_replace, tree.if_not_exists);
        let name = table_name(&tree.name)?;
        let tree = compound::query(*tree.query, &[], &None)?;
        Ok(View { name, columns, tree, query, or_replace, if_not_exists })
    }

    /// Builds the view's definition from the current definitions of the underlying tables.
    pub fn def(&self, place: Place<'_>) -> Result<TableDef, Error> {
        let select = Select::new(&self.tree, place)?;
        let mut heads = select.heads().to_vec();
        if !self.columns.is_empty() && self.columns.len() != heads.len() {
            let message = "View's SELECT and view's field list have different column counts";
            return Err(refuse(1353, "HY000", message));
        }
        heads.iter_mut().zip(&self.columns).for_each(|(head, name)| head.name.clone_from(name));
        let name = place.vars.table(&self.name)?.to_owned();
        let columns = heads.into_iter().map(column).collect();
        let query = Some(self.query.clone());
        catalogue::normal(compile, &TableDef { name, columns, query, ..TableDef::default() })
    }

    /// Returns the operation that creates or replaces the view; `None` if the name is taken and IF NOT EXISTS was
    /// given. `there` is the existing table or view of the same name.
    pub fn op(
        &self,
        def: TableDef,
        there: Result<Arc<TableInfo>, Error>,
        vars: &Vars,
    ) -> Result<Option<Op>, Error> {
        let there = match there {
            Ok(info) => info,
            Err(Error::NoTable { .. }) => return Ok(Some(Op::Create(def))),
            Err(error) => return Err(error),
        };
        let name = def.name.clone();
        match (self.or_replace, there.is_view()) {
            (true, true) => {
                let (table, schema_version) = (there.id, there.schema_version);
                Ok(Some(Op::Alter(op::Alter { table, schema_version, def, cells: None })))
            }
            (true, false) => Err(not_of_type(vars, &name, "VIEW")),
            (false, _) if self.if_not_exists => Ok(None),
            (false, _) => Err(Error::TableExists { table: name }),
        }
    }
}

/// Creates the definition of a view column, which is always nullable.
fn column(head: ColumnHead) -> Column {
    let ColumnHead { name, kind, form, members, .. } = head;
    let kind = match kind {
        // Limit the precision: a sum can have more digits than a DECIMAL column allows.
        ColumnType::Decimal { digits, scale } => ColumnType::Decimal { digits: digits.min(38), scale },
        kind => kind,
    };
    Column { name, kind, form, members, nullable: true, ..Column::default() }
}

/// The plan of a view's query.
pub fn expanded(info: &TableInfo, place: Place<'_>) -> Result<Union, Error> {
    let query = info.def.query.as_deref().expect("the caller looked");
    let depth = place.vars.views.get();
    if depth >= DEPTH_MAX {
        let (got, max) = (u64::from(depth) + 1, u64::from(DEPTH_MAX));
        return Err(Error::TooLarge { what: "the depth of views in views", got, max });
    }
    place.vars.views.set(depth + 1);
    let union = text::query(query).and_then(|query| {
        let tree = compound::query(query, &[], &None)?;
        let columns: Vec<String> = info.def.columns.iter().map(|column| column.name.clone()).collect();
        Union::new(&[(tree, false)], &columns, Place { outer: None, ..place })
    });
    place.vars.views.set(depth);
    union.map_err(|error| match error {
        Error::NoTable { .. } | Error::NoColumn { .. } | Error::Sql { code: 1353, .. } => {
            let (home, name) = (&place.vars.home, info.name());
            let message = format!(
                "View '{home}.{name}' references invalid table(s) or column(s) or function(s) or \
                 definer/invoker of view lack rights to use them"
            );
            refuse(1356, "HY000", message)
        }
        error => error,
    })
}

pub fn not_of_type(vars: &Vars, name: &str, kind: &str) -> Error {
    refuse(1347, "HY000", format!("'{}.{name}' is not of type '{kind}'", vars.home))
}

/// Refuses to write to a view.
pub fn writable(info: &TableInfo, what: &str) -> Result<(), Error> {
    match (info.is_view(), what) {
        (false, _) => Ok(()),
        (true, "INSERT") => {
            let message = format!("The target table {} of the INSERT is not insertable-into", info.name());
            Err(refuse(1471, "HY000", message))
        }
        (true, _) => {
            let message = format!("The target table {} of the {what} is not updatable", info.name());
            Err(refuse(1288, "HY000", message))
        }
    }
}

/// The statement that creates this view. `user` is shown as its owner, because all users have the same rights.
pub fn show_create(def: &TableDef, user: &str) -> String {
    let names: Vec<_> = def.columns.iter().map(|column| quoted(&column.name)).collect();
    let query = def.query.as_deref().unwrap_or_default();
    format!(
        "CREATE ALGORITHM=UNDEFINED DEFINER={}@`%` SQL SECURITY DEFINER VIEW {} ({}) AS {query}",
        quoted(user),
        quoted(&def.name),
        names.join(",")
    )
}

/// A row of `information_schema.VIEWS`.
pub fn row(info: &TableInfo, vars: &Vars) -> Option<Vec<Value>> {
    let text = |text: &str| Value::Text(text.to_owned());
    let query = info.def.query.as_deref()?;
    let mut row = vec![text("def"), text(&vars.home), text(info.name()), text(query), text("NONE")];
    row.extend(["NO", &format!("{}@%", vars.client.user), "DEFINER", "utf8mb4", "utf8mb4_bin"].map(text));
    Some(row)
}

/// The columns of `information_schema.VIEWS`.
pub const COLUMNS: &[&str] = &[
    "TABLE_CATALOG",
    "TABLE_SCHEMA",
    "TABLE_NAME",
    "VIEW_DEFINITION",
    "CHECK_OPTION",
    "IS_UPDATABLE",
    "DEFINER",
    "SECURITY_TYPE",
    "CHARACTER_SET_CLIENT",
    "COLLATION_CONNECTION",
];
