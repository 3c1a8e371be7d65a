//! `information_schema`: the catalogue as tables, for tools. The rows are created for each query.
//!
//! [`TABLES`] lists each table of the schema with its name, its columns, and the function that creates its rows. The
//! columns are MySQL 8's. Tables for features that Plait does not have (partitions, events) are empty.

mod keys;
mod locks;
mod objects;

use crate::ddl::refuse;
use crate::parse::name::TableRef;
use crate::session::env::Env;
use crate::session::vars::Vars;
use crate::show::collected::Collected;
use crate::show::{Catalogue, Listed, accounts, activity, head, node, row, users};
use crate::users::rights::Level;
use Source::{AtOnce, ByTable, Empty};
use plait_store::{Column, ColumnHead, Error, TableDef, Value};

/// The name of the schema.
pub const NAME: &str = "information_schema";

type Rows = Vec<Vec<Value>>;

/// Builds the rows that describe one table or view.
pub type OfTable = fn(&mut Catalogue<'_>, &Listed) -> Rows;

/// The columns that name the database of the described table, and those that name the table itself.
pub const NAME_COLUMNS: [&[&str]; 2] = [
    &["TABLE_SCHEMA", "CONSTRAINT_SCHEMA", "INDEX_SCHEMA", "TRIGGER_SCHEMA", "EVENT_OBJECT_SCHEMA"],
    &["TABLE_NAME", "EVENT_OBJECT_TABLE"],
];

/// A table's name, its columns with blanks between them (see [`head`] for their marks), and its rows.
struct Table(&'static str, &'static str, Source);

/// How the rows of a table are built.
enum Source {
    Empty,
    AtOnce(fn(&mut Catalogue<'_>) -> Result<Collected, Error>),
    ByTable(OfTable),
}

/// The beginning of a read.
pub enum Begun {
    Rows(Collected),
    /// The tables to describe with [`rows_of`].
    Tables(Vec<Listed>, OfTable),
}

/// Sorted by name.
static TABLES: &[Table] = &[
    Table(
        "CHARACTER_SETS",
        "CHARACTER_SET_NAME DEFAULT_COLLATE_NAME DESCRIPTION #MAXLEN",
        AtOnce(|it| Collected::of(it.vars, node::charsets(it.vars))),
    ),
    Table(
        "CHECK_CONSTRAINTS",
        "CONSTRAINT_CATALOG =CONSTRAINT_SCHEMA =TABLE_NAME CONSTRAINT_NAME LEVEL CHECK_CLAUSE",
        ByTable(keys::checks),
    ),
    Table(
        "COLLATIONS",
        "COLLATION_NAME CHARACTER_SET_NAME #ID IS_DEFAULT IS_COMPILED #SORTLEN PAD_ATTRIBUTE",
        AtOnce(|it| Collected::of(it.vars, node::collations(it.vars))),
    ),
    Table(
        "COLLATION_CHARACTER_SET_APPLICABILITY",
        "COLLATION_NAME CHARACTER_SET_NAME",
        AtOnce(|it| {
            Collected::of(it.vars, node::collations(it.vars).into_iter().map(|row| row[..2].to_vec()))
        }),
    ),
    Table(
        "COLUMNS",
        "TABLE_CATALOG =TABLE_SCHEMA =TABLE_NAME COLUMN_NAME #ORDINAL_POSITION COLUMN_DEFAULT IS_NULLABLE DATA_TYPE \
         #CHARACTER_MAXIMUM_LENGTH #CHARACTER_OCTET_LENGTH #NUMERIC_PRECISION #NUMERIC_SCALE #DATETIME_PRECISION \
         CHARACTER_SET_NAME COLLATION_NAME COLUMN_TYPE COLUMN_KEY EXTRA PRIVILEGES COLUMN_COMMENT GENERATION_EXPRESSION \
         #SRS_ID",
        ByTable(objects::columns),
    ),
    Table(
        "COLUMN_PRIVILEGES",
        "GRANTEE TABLE_CATALOG =TABLE_SCHEMA =TABLE_NAME COLUMN_NAME PRIVILEGE_TYPE IS_GRANTABLE",
        Empty,
    ),
    Table("COLUMN_STATISTICS", "=SCHEMA_NAME =TABLE_NAME COLUMN_NAME HISTOGRAM", Empty),
    Table(
        "ENGINES",
        "ENGINE SUPPORT COMMENT TRANSACTIONS XA SAVEPOINTS",
        AtOnce(|it| Collected::of(it.vars, node::engines())),
    ),
    Table(
        "EVENTS",
        "EVENT_CATALOG =EVENT_SCHEMA EVENT_NAME DEFINER TIME_ZONE EVENT_BODY EVENT_DEFINITION EVENT_TYPE EXECUTE_AT \
         INTERVAL_VALUE INTERVAL_FIELD SQL_MODE STARTS ENDS STATUS ON_COMPLETION CREATED LAST_ALTERED LAST_EXECUTED \
         EVENT_COMMENT #ORIGINATOR CHARACTER_SET_CLIENT COLLATION_CONNECTION DATABASE_COLLATION",
        Empty,
    ),
    Table(
        "FILES",
        "LOGFILE_GROUP_NAME FILE_NAME FILE_TYPE TABLESPACE_NAME ENGINE #TOTAL_EXTENTS #INITIAL_SIZE #EXTENT_SIZE EXTRA",
        Empty,
    ),
    Table(
        "INNODB_CMP",
        "#page_size #compress_ops #compress_ops_ok #compress_time #uncompress_ops #uncompress_time",
        Empty,
    ),
    Table(
        "INNODB_CMPMEM",
        "#page_size #buffer_pool_instance #pages_used #pages_free #relocation_ops #relocation_time",
        Empty,
    ),
    Table("INNODB_LOCKS", locks::LOCKS, AtOnce(locks::locks)),
    Table("INNODB_LOCK_WAITS", locks::WAITS, AtOnce(locks::waits)),
    Table("INNODB_TRX", locks::TRX, AtOnce(locks::transactions)),
    Table(
        "KEY_COLUMN_USAGE",
        "CONSTRAINT_CATALOG =CONSTRAINT_SCHEMA CONSTRAINT_NAME TABLE_CATALOG =TABLE_SCHEMA =TABLE_NAME COLUMN_NAME \
         #ORDINAL_POSITION #POSITION_IN_UNIQUE_CONSTRAINT =REFERENCED_TABLE_SCHEMA =REFERENCED_TABLE_NAME \
         REFERENCED_COLUMN_NAME",
        ByTable(keys::key_columns),
    ),
    Table(
        "PARAMETERS",
        "SPECIFIC_CATALOG =SPECIFIC_SCHEMA SPECIFIC_NAME #ORDINAL_POSITION PARAMETER_MODE PARAMETER_NAME DATA_TYPE \
         #CHARACTER_MAXIMUM_LENGTH #CHARACTER_OCTET_LENGTH #NUMERIC_PRECISION #NUMERIC_SCALE #DATETIME_PRECISION \
         CHARACTER_SET_NAME COLLATION_NAME DTD_IDENTIFIER ROUTINE_TYPE",
        AtOnce(objects::parameters),
    ),
    Table(
        "PARTITIONS",
        "TABLE_CATALOG =TABLE_SCHEMA =TABLE_NAME PARTITION_NAME SUBPARTITION_NAME #PARTITION_ORDINAL_POSITION \
         PARTITION_METHOD PARTITION_EXPRESSION PARTITION_DESCRIPTION #TABLE_ROWS TABLESPACE_NAME",
        Empty,
    ),
    Table(
        "PLUGINS",
        "PLUGIN_NAME PLUGIN_VERSION PLUGIN_STATUS PLUGIN_TYPE PLUGIN_TYPE_VERSION PLUGIN_LIBRARY PLUGIN_LIBRARY_VERSION \
         PLUGIN_AUTHOR PLUGIN_DESCRIPTION PLUGIN_LICENSE LOAD_OPTION",
        Empty,
    ),
    Table(
        "PROCESSLIST",
        "#ID USER HOST DB COMMAND #TIME STATE INFO",
        AtOnce(|it| Collected::of(it.vars, activity::processes(usize::MAX, it.vars, it.ctx))),
    ),
    Table(
        "REFERENTIAL_CONSTRAINTS",
        "CONSTRAINT_CATALOG =CONSTRAINT_SCHEMA CONSTRAINT_NAME UNIQUE_CONSTRAINT_CATALOG =UNIQUE_CONSTRAINT_SCHEMA \
         UNIQUE_CONSTRAINT_NAME MATCH_OPTION UPDATE_RULE DELETE_RULE =TABLE_NAME =REFERENCED_TABLE_NAME",
        ByTable(keys::references),
    ),
    Table(
        "ROUTINES",
        "SPECIFIC_NAME ROUTINE_CATALOG =ROUTINE_SCHEMA ROUTINE_NAME ROUTINE_TYPE DATA_TYPE #CHARACTER_MAXIMUM_LENGTH \
         #CHARACTER_OCTET_LENGTH #NUMERIC_PRECISION #NUMERIC_SCALE #DATETIME_PRECISION CHARACTER_SET_NAME \
         COLLATION_NAME DTD_IDENTIFIER ROUTINE_BODY ROUTINE_DEFINITION EXTERNAL_NAME EXTERNAL_LANGUAGE PARAMETER_STYLE \
         IS_DETERMINISTIC SQL_DATA_ACCESS SQL_PATH SECURITY_TYPE CREATED LAST_ALTERED SQL_MODE ROUTINE_COMMENT DEFINER \
         CHARACTER_SET_CLIENT COLLATION_CONNECTION DATABASE_COLLATION",
        AtOnce(objects::routines),
    ),
    Table(
        "SCHEMATA",
        "CATALOG_NAME =SCHEMA_NAME DEFAULT_CHARACTER_SET_NAME DEFAULT_COLLATION_NAME SQL_PATH DEFAULT_ENCRYPTION",
        AtOnce(objects::schemata),
    ),
    Table(
        "SCHEMA_PRIVILEGES",
        "GRANTEE TABLE_CATALOG =TABLE_SCHEMA PRIVILEGE_TYPE IS_GRANTABLE",
        AtOnce(|it| {
            users::privileges(it, |level| {
                if let Level::Databases(pattern) = level { Some(row![pattern]) } else { None }
            })
        }),
    ),
    Table(
        "STATISTICS",
        "TABLE_CATALOG =TABLE_SCHEMA =TABLE_NAME #NON_UNIQUE =INDEX_SCHEMA INDEX_NAME #SEQ_IN_INDEX COLUMN_NAME \
         COLLATION #CARDINALITY #SUB_PART PACKED NULLABLE INDEX_TYPE COMMENT INDEX_COMMENT IS_VISIBLE EXPRESSION",
        ByTable(keys::statistics),
    ),
    Table(
        "TABLES",
        "TABLE_CATALOG =TABLE_SCHEMA =TABLE_NAME TABLE_TYPE ENGINE #VERSION ROW_FORMAT #TABLE_ROWS #AVG_ROW_LENGTH \
         #DATA_LENGTH #MAX_DATA_LENGTH #INDEX_LENGTH #DATA_FREE #AUTO_INCREMENT CREATE_TIME UPDATE_TIME CHECK_TIME \
         TABLE_COLLATION #CHECKSUM CREATE_OPTIONS TABLE_COMMENT",
        ByTable(objects::tables),
    ),
    Table(
        "TABLE_CONSTRAINTS",
        "CONSTRAINT_CATALOG =CONSTRAINT_SCHEMA CONSTRAINT_NAME =TABLE_SCHEMA =TABLE_NAME CONSTRAINT_TYPE ENFORCED",
        ByTable(keys::constraints),
    ),
    Table(
        "TABLE_PRIVILEGES",
        "GRANTEE TABLE_CATALOG =TABLE_SCHEMA =TABLE_NAME PRIVILEGE_TYPE IS_GRANTABLE",
        AtOnce(|it| {
            users::privileges(it, |level| {
                if let Level::Table(schema, table) = level { Some(row![schema, table]) } else { None }
            })
        }),
    ),
    Table(
        "TRIGGERS",
        "TRIGGER_CATALOG =TRIGGER_SCHEMA TRIGGER_NAME EVENT_MANIPULATION EVENT_OBJECT_CATALOG =EVENT_OBJECT_SCHEMA \
         =EVENT_OBJECT_TABLE #ACTION_ORDER ACTION_CONDITION ACTION_STATEMENT ACTION_ORIENTATION ACTION_TIMING \
         ACTION_REFERENCE_OLD_TABLE ACTION_REFERENCE_NEW_TABLE ACTION_REFERENCE_OLD_ROW ACTION_REFERENCE_NEW_ROW \
         CREATED SQL_MODE DEFINER CHARACTER_SET_CLIENT COLLATION_CONNECTION DATABASE_COLLATION",
        ByTable(objects::triggers),
    ),
    Table(
        "USER_PRIVILEGES",
        "GRANTEE TABLE_CATALOG PRIVILEGE_TYPE IS_GRANTABLE",
        AtOnce(|it| users::privileges(it, |level| (*level == Level::Server).then(Vec::new))),
    ),
    Table(
        "VIEWS",
        "TABLE_CATALOG =TABLE_SCHEMA =TABLE_NAME VIEW_DEFINITION CHECK_OPTION IS_UPDATABLE DEFINER SECURITY_TYPE \
         CHARACTER_SET_CLIENT COLLATION_CONNECTION",
        ByTable(objects::views),
    ),
];

/// The tables of the database `mysql`, which are made in the same way.
static ACCOUNTS: &[Table] = &[
    Table("mysql.columns_priv", "Host =Db =User =Table_name Column_name Column_priv", Empty),
    Table("mysql.db", accounts::DB, AtOnce(accounts::db)),
    Table("mysql.default_roles", "HOST =USER DEFAULT_ROLE_HOST =DEFAULT_ROLE_USER", Empty),
    Table("mysql.procs_priv", "Host =Db =User Routine_name Routine_type Proc_priv", Empty),
    Table("mysql.role_edges", "FROM_HOST =FROM_USER TO_HOST =TO_USER WITH_ADMIN_OPTION", Empty),
    Table("mysql.tables_priv", accounts::TABLES_PRIV, AtOnce(accounts::tables_priv)),
    Table("mysql.user", accounts::USER, AtOnce(accounts::user)),
];

/// Returns whether this is the database of the accounts. Its tables can be read, and dumps leave them out.
pub fn is_mysql(vars: &Vars, database: &str) -> bool {
    database == "mysql" && vars.home != database
}

/// The name under which this module knows a table of the database `mysql`; `None` for any other table.
pub fn of_mysql(vars: &Vars, table: &TableRef) -> Option<&'static str> {
    let database =
        vars.database_or_selected(table.database.as_deref()).ok().filter(|name| is_mysql(vars, name))?;
    find(&format!("{database}.{}", table.name)).map(|found| found.0)
}

fn find(name: &str) -> Option<&'static Table> {
    TABLES.iter().chain(ACCOUNTS).find(|table| table.0.eq_ignore_ascii_case(name))
}

pub fn names() -> impl Iterator<Item = &'static str> {
    TABLES.iter().map(|table| table.0)
}

pub fn names_of_mysql() -> impl Iterator<Item = &'static str> {
    ACCOUNTS.iter().filter_map(|table| table.0.strip_prefix("mysql."))
}

pub fn unknown(name: &str) -> Error {
    refuse(1109, "42S02", format!("Unknown table '{name}' in information_schema"))
}

/// The columns of one of the schema's tables; `None` if the name is unknown.
pub fn heads(name: &str) -> Option<Vec<ColumnHead>> {
    Some(find(name)?.1.split(' ').map(head).collect())
}

/// True for the columns of a table that describes databases or their objects. Such a table names their catalog.
pub fn is_dictionary(heads: &[ColumnHead]) -> bool {
    heads.iter().take_while(|head| head.name != "GRANTEE").any(|head| head.name.contains("CATALOG"))
}

/// One of the schema's tables as a definition, for DESCRIBE.
pub fn definition(name: &str) -> Result<TableDef, Error> {
    let column = |ColumnHead { name, kind, collation, .. }| Column {
        name,
        kind,
        collation,
        nullable: true,
        ..Column::default()
    };
    let columns = heads(name).ok_or_else(|| unknown(name))?.into_iter().map(column).collect();
    Ok(TableDef { columns, ..TableDef::default() })
}

/// Begins to read one of the schema's tables. `schema` and `table` are the values that the query demands of the
/// [`NAME_COLUMNS`]. Rows with other values may be left out.
pub fn begin(
    name: &str,
    env: &mut Env<'_>,
    schema: Option<&str>,
    table: Option<&str>,
) -> Result<Begun, Error> {
    let mut catalogue = Catalogue { schema, table, ..Catalogue::of(env) };
    Ok(match find(name).map_or(&Empty, |found| &found.2) {
        Empty => Begun::Rows(Collected::new(catalogue.vars)),
        AtOnce(rows) => Begun::Rows(rows(&mut catalogue)?),
        ByTable(describe) => Begun::Tables(catalogue.tables(), *describe),
    })
}

/// The rows that describe one table.
pub fn rows_of(table: &Listed, describe: OfTable, env: &mut Env<'_>) -> Result<Collected, Error> {
    let rows = describe(&mut Catalogue::of(env), table);
    Collected::of(env.vars, rows)
}
