//! A table's definition while it is being built: resolves the columns of keys and constraints, and names them.

use crate::ddl::alter::Planner;
use crate::ddl::column::constant;
use crate::ddl::{ENGINES, hidden, innodb, long, not_agreed, refuse};
use crate::parse::column::{ColumnSyntax, DefaultValue};
use crate::parse::cursor::unsupported;
use crate::parse::expression::{Expression, without_table};
use crate::parse::rules::ExpressionRules;
use crate::parse::table::{CheckSyntax, Element, Key, KeyKind, KeyPart, Options, Reference};
use crate::session::mode::SqlMode;
use crate::session::vars::Vars;
use plait_store::{
    Check, Collation, ColumnType, Error, ForeignKey, Form, Generated, IndexDef, IndexPart, PRIMARY, Stamp,
    TableDef, foreign, index, names,
};

#[derive(Debug, Default)]
pub struct Draft {
    pub def: TableDef,
    /// The newest rules that all nodes know. For a definition from a backup, its release must have known them too.
    rules: ExpressionRules,
    /// True while a node may be in the cluster that knows only the first rules.
    is_mixed: bool,
    /// True if the table may have what InnoDB refuses, because it has that already or comes from a backup.
    is_beyond_innodb: bool,
    /// True if its row may be larger than MySQL allows, because it is so already or a query chooses its types.
    pub has_free_size: bool,
    /// The options of the statement.
    options: Options,
    /// For each new foreign key: its position, and the name of the index to create for it.
    foreign: Vec<(usize, Option<String>)>,
    /// New expressions, each with the name of its column, if any. They may refer to columns that are defined later.
    expressions: Vec<(Option<String>, Role, Expression)>,
}

/// Number of operators that a node of an older release can bind in any expression.
const OLD_OPERATORS_MAX: usize = 190;

/// What an expression is for.
#[derive(Debug)]
enum Role {
    Default,
    Generated { stored: bool },
    Check { name: Option<String> },
}

fn one_auto_column() -> Error {
    let why = "Incorrect table definition; there can be only one auto column and it must be defined as a key";
    refuse(1075, "42000", why)
}

impl Draft {
    pub fn of(def: TableDef, it: &Planner<'_>) -> Draft {
        let agreed = ExpressionRules::at(it.store.agreed_versions(it.store.applied()).rules);
        let of_source = match it.vars.client.backup_rules {
            _ if it.vars.client.loads_old_views => ExpressionRules::First,
            Some(version) => ExpressionRules::at(version),
            None => ExpressionRules::NEWEST,
        };
        let is_beyond_innodb = it.vars.client.backup_rules.is_some() || innodb::admit(&def).is_err();
        Draft {
            has_free_size: innodb::admit_row(&def).is_err(),
            def,
            rules: agreed.min(of_source),
            is_mixed: !it.has_new_rules(),
            is_beyond_innodb,
            ..Draft::default()
        }
    }

    fn has_new_rules(&self) -> bool {
        self.rules > ExpressionRules::First
    }

    pub fn column(&self, name: &str) -> Option<usize> {
        self.def.columns.iter().position(|column| !column.hidden && column.name.eq_ignore_ascii_case(name))
    }

    pub fn index_named(&self, name: &str) -> Option<usize> {
        self.def.indexes.iter().position(|index| index.name.eq_ignore_ascii_case(name))
    }

    /// Applies table options. `outer` is the collation that stays if they name none.
    pub fn options(&mut self, options: &Options, outer: Collation, vars: &mut Vars) -> Result<(), Error> {
        self.options = options.clone();
        self.def.collation = vars.defaults().resolve(options.declared, outer)?;
        if let Some(comment) = &options.comment {
            self.def.comment.clone_from(comment);
        }
        let Some(engine) = options.engine.as_ref().filter(|name| !name.eq_ignore_ascii_case("InnoDB")) else {
            return Ok(());
        };
        let is = |names: &[&str]| names.iter().any(|name| name.eq_ignore_ascii_case(engine));
        // The last three keep no rows of their own.
        let must_be_known =
            vars.mode().has(SqlMode::NO_ENGINE_SUBSTITUTION) || is(&["BLACKHOLE", "FEDERATED", "MERGE"]);
        if must_be_known && !is(ENGINES) {
            return Err(refuse(1286, "42000", format!("Unknown storage engine '{engine}'")));
        }
        vars.note(1266, format!("Using storage engine InnoDB for table '{}'", names::bare(&self.def.name)));
        Ok(())
    }

    /// Adds everything but the type that is declared with the column at position `at`.
    pub fn attach(&mut self, at: usize, syntax: &ColumnSyntax, vars: &Vars) -> Result<(), Error> {
        let name = self.def.columns[at].name.clone();
        let (default, on_update) =
            (matches!(syntax.default, Some(DefaultValue::Now(_))), syntax.on_update.is_some());
        self.def.stamps.retain(|stamp| stamp.column != at);
        if default || on_update {
            self.def.stamps.push(Stamp { column: at, default, on_update });
        }
        if let Some(DefaultValue::Expression(value)) = &syntax.default {
            self.expressions.push((Some(name.clone()), Role::Default, value.clone()));
        }
        if let Some((value, stored)) = &syntax.generated {
            self.expressions.push((Some(name.clone()), Role::Generated { stored: *stored }, value.clone()));
        }
        if syntax.primary {
            self.primary(&[IndexPart { column: at, ..IndexPart::default() }])?;
        }
        if syntax.unique {
            let parts = vec![IndexPart { column: at, ..IndexPart::default() }];
            self.index(None, IndexDef { parts, unique: true, ..IndexDef::default() })?;
        }
        if syntax.auto_increment && self.def.auto_increment.replace(at).is_some_and(|other| other != at) {
            return Err(one_auto_column());
        }
        self.def.checks.retain(|check| check.column != Some(at));
        for CheckSyntax { name: own, condition } in &syntax.checks {
            // As in MySQL, a CHECK belongs to the table. In older releases, one without a name belongs to its column.
            let column = (own.is_none() && !self.has_new_rules()).then(|| name.clone());
            self.expressions.push((column, Role::Check { name: own.clone() }, condition.clone()));
        }
        syntax
            .reference
            .as_ref()
            .map_or(Ok(()), |reference| self.foreign_key(reference, vec![at], None, vars))
    }

    /// `ALTER COLUMN … SET DEFAULT`, or `DROP DEFAULT`.
    pub fn set_default(&mut self, at: usize, value: Option<&DefaultValue>, vars: &Vars) -> Result<(), Error> {
        let column = &mut self.def.columns[at];
        column.default = value.map(|value| constant(column, value, vars)).transpose()?.flatten();
        column.default_expr = None;
        if let Some(DefaultValue::Expression(value)) = value {
            self.expressions.push((Some(column.name.clone()), Role::Default, value.clone()));
        }
        let default = matches!(value, Some(DefaultValue::Now(_)));
        let on_update = self.def.stamps.iter().any(|stamp| stamp.column == at && stamp.on_update);
        self.def.stamps.retain(|stamp| stamp.column != at);
        if default || on_update {
            self.def.stamps.push(Stamp { column: at, default, on_update });
        }
        Ok(())
    }

    fn primary(&mut self, parts: &[IndexPart]) -> Result<(), Error> {
        if !self.def.primary.is_empty() {
            return Err(refuse(1068, "42000", "Multiple primary key defined"));
        }
        self.drop_implicit_keys(parts);
        self.def.set_primary_key(parts);
        Ok(())
    }

    /// Drops the keys that were made for foreign keys, if a new key with these parts serves those too.
    fn drop_implicit_keys(&mut self, parts: &[IndexPart]) {
        let whole = |parts: &[IndexPart]| Vec::from_iter(parts.iter().map(|it| (it.column, it.prefix)));
        self.def
            .indexes
            .retain(|index| !index.is_implicit || !whole(parts).starts_with(&whole(&index.parts)));
    }

    /// Adds a key. An unnamed key is named after its first column.
    fn index(&mut self, name: Option<&str>, index: IndexDef) -> Result<(), Error> {
        if !index.fulltext {
            self.drop_implicit_keys(&index.parts);
        }
        let taken = |name: &str| self.index_named(name).is_some() || name.eq_ignore_ascii_case(PRIMARY);
        let name = match name {
            Some(name) if self.index_named(name).is_some() => {
                return Err(refuse(1061, "42000", format!("Duplicate key name '{name}'")));
            }
            Some(name) => name.to_owned(),
            None => {
                let first = &self.def.columns[index.parts[0].column];
                let base = if first.hidden { "functional_index" } else { &first.name };
                let mut names = std::iter::once(base.to_owned()).chain((2..).map(|n| format!("{base}_{n}")));
                names.find(|name| !taken(name)).expect("the numbers do not end")
            }
        };
        self.def.indexes.push(IndexDef { name, ..index });
        Ok(())
    }

    /// Adds a key or a constraint. Does nothing for a column.
    pub fn constraint(&mut self, element: &Element, vars: &mut Vars) -> Result<(), Error> {
        match element {
            Element::Column(_) => Ok(()),
            Element::Key(key) => self.key(key, vars),
            Element::Foreign { columns, index, reference } => {
                let columns = columns.iter().map(|name| self.key_column(name)).collect::<Result<_, _>>()?;
                self.foreign_key(reference, columns, index.clone(), vars)
            }
            Element::Check(CheckSyntax { name, condition }) => {
                self.expressions.push((None, Role::Check { name: name.clone() }, condition.clone()));
                Ok(())
            }
        }
    }

    fn key_column(&self, name: &str) -> Result<usize, Error> {
        self.column(name)
            .ok_or_else(|| refuse(1072, "42000", format!("Key column '{name}' doesn't exist in table")))
    }

    fn key(&mut self, key: &Key, vars: &mut Vars) -> Result<(), Error> {
        if let Some(name) =
            key.name.as_ref().filter(|name| key.if_not_exists && self.index_named(name).is_some())
        {
            vars.note(1061, format!("Duplicate key name '{name}'"));
            return Ok(());
        }
        let fulltext = key.kind == KeyKind::Fulltext;
        let part = |part: &KeyPart| {
            if let Some(value) = &part.expression {
                return Ok(IndexPart {
                    column: self.hidden_column(value, key.kind, vars.mode())?,
                    prefix: 0,
                    desc: part.desc,
                });
            }
            let column = self.key_column(&part.column)?;
            // No function searches by position, so a SPATIAL key is an ordinary one of the first bytes. MySQL shows it so.
            match (matches!(self.def.columns[column].form, Form::Geometry { .. }), key.kind) {
                (true, KeyKind::Spatial) if self.def.columns[column].nullable && !self.is_beyond_innodb => {
                    return Err(refuse(1252, "42000", "All parts of a SPATIAL index must be NOT NULL"));
                }
                (true, KeyKind::Spatial | KeyKind::Plain) if key.parts.len() == 1 => {
                    return Ok(IndexPart { column, prefix: 32, desc: false });
                }
                (true, _) => return unsupported("a geometry in another key than a SPATIAL one"),
                (false, KeyKind::Spatial) => {
                    return Err(refuse(
                        1687,
                        "42000",
                        "A SPATIAL index may only contain a geometrical type column",
                    ));
                }
                (false, _) => {}
            }
            // A prefix that covers the whole column is the same as no prefix.
            let (kind, tiny) = (self.def.columns[column].kind, self.def.columns[column].form == Form::Tiny);
            let whole = !tiny && size(kind) == Some(part.prefix);
            Ok(IndexPart { column, prefix: if whole || fulltext { 0 } else { part.prefix }, desc: part.desc })
        };
        let parts: Vec<IndexPart> = key.parts.iter().map(part).collect::<Result<_, Error>>()?;
        if key.kind != KeyKind::Primary {
            let (unique, comment) = (key.kind == KeyKind::Unique, key.comment.clone());
            return self.index(
                key.name.as_deref(),
                IndexDef {
                    name: String::new(),
                    parts,
                    unique,
                    comment,
                    fulltext,
                    parser: key.parser,
                    is_implicit: false,
                },
            );
        }
        self.primary(&parts)
    }

    fn hidden_column(&mut self, value: &Expression, kind: KeyKind, mode: SqlMode) -> Result<usize, Error> {
        match kind {
            KeyKind::Primary => Err(refuse(3756, "HY000", "The primary key cannot be a functional index")),
            KeyKind::Fulltext => Err(refuse(3759, "HY000", "Fulltext functional index is not supported.")),
            KeyKind::Spatial => Err(refuse(3760, "HY000", "Spatial functional index is not supported.")),
            _ if !self.has_new_rules() => Err(not_agreed("a key on an expression")),
            _ => {
                let text = self.stored(value, mode)?;
                Ok(hidden::add(&mut self.def, text))
            }
        }
    }

    /// The text in which an expression is stored.
    fn stored(&self, value: &Expression, mode: SqlMode) -> Result<String, Error> {
        let text = without_table(&value.stored(&self.def.columns), names::bare(&self.def.name));
        let text = crate::bind::stored::completed(&self.def, &text, mode);
        if self.is_mixed && value.operators() > OLD_OPERATORS_MAX {
            return Err(not_agreed("an expression of this length"));
        }
        Ok(self.rules.min(value.rules()).stored(&text))
    }

    fn foreign_key(
        &mut self,
        key: &Reference,
        columns: Vec<usize>,
        index: Option<String>,
        vars: &Vars,
    ) -> Result<(), Error> {
        let parent = vars.table_in(Some(vars.split(&self.def.name).0), &key.parent)?;
        self.foreign.push((self.def.foreign.len(), key.name.clone().or(index)));
        self.def.foreign.push(ForeignKey {
            name: key.name.clone().unwrap_or_default(),
            columns,
            parent,
            parent_columns: key.columns.clone(),
            on_delete: key.on_delete,
            on_update: key.on_update,
        });
        Ok(())
    }

    /// Names the new foreign keys. Creates an index on each key's referencing columns, unless one already exists.
    fn keys_of_foreign(&mut self) -> Result<(), Error> {
        for (at, index) in std::mem::take(&mut self.foreign) {
            if self.def.foreign[at].name.is_empty() {
                let prefix = format!("{}_ibfk_", names::bare(&self.def.name));
                let numbers = self.def.foreign.iter().filter_map(|key| key.name.strip_prefix(&prefix));
                let last = numbers.filter_map(|number| number.parse::<u64>().ok()).max().unwrap_or(0);
                self.def.foreign[at].name = format!("{prefix}{}", last + 1);
            }
            let columns = &self.def.foreign[at].columns;
            if foreign::path(&self.def, columns).is_none() {
                let parts = columns
                    .iter()
                    .map(|column| IndexPart { column: *column, ..IndexPart::default() })
                    .collect();
                let is_implicit = self.rules >= ExpressionRules::Seventh;
                self.index(index.as_deref(), IndexDef { parts, is_implicit, ..IndexDef::default() })?;
            }
        }
        Ok(())
    }

    /// Converts the new expressions to text, and names the CHECK constraints.
    fn write_expressions(&mut self, mode: SqlMode) -> Result<(), Error> {
        let own =
            |(_, role, _): &(_, Role, _)| if let Role::Check { name } = role { name.clone() } else { None };
        let named: Vec<String> = self.expressions.iter().filter_map(own).collect();
        for (column, role, value) in std::mem::take(&mut self.expressions) {
            let at = column.as_deref().and_then(|name| self.column(name));
            let text = self.stored(&value, mode)?;
            match (role, at) {
                (Role::Default, Some(at)) => self.def.columns[at].default_expr = Some(text),
                (Role::Generated { stored }, Some(at)) => {
                    self.def.columns[at].generated = Some(Generated { text, stored })
                }
                (Role::Check { name }, _) => {
                    let name = column.or(name).unwrap_or_else(|| self.check_name(&named));
                    self.def.checks.push(Check { name, column: at, condition: text });
                }
                (_, None) => {}
            }
        }
        Ok(())
    }

    /// The name for a CHECK that has none. `named` has the names that the statement gives to others.
    fn check_name(&self, named: &[String]) -> String {
        let (table, checks) =
            (names::bare(&self.def.name), self.def.checks.iter().filter(|check| check.column.is_none()));
        let prefix = if self.has_new_rules() { format!("{table}_chk_") } else { "CONSTRAINT_".to_owned() };
        let numbers =
            checks.clone().filter_map(|check| check.name.strip_prefix(&prefix)?.parse::<u32>().ok());
        let last = u64::from(numbers.max().filter(|_| self.has_new_rules()).unwrap_or(0));
        let taken = |name: &String| checks.clone().any(|check| check.name == *name) || named.contains(name);
        (last + 1..)
            .map(|n| format!("{prefix}{n}"))
            .find(|name| !taken(name))
            .expect("the numbers do not end")
    }

    /// Checks and returns the definition.
    pub fn finished(mut self, vars: &Vars) -> Result<TableDef, Error> {
        let older_keys = self.def.foreign.len() - self.foreign.len();
        self.keys_of_foreign()?;
        // Such an engine keeps only the index of a foreign key.
        let has_other_engine = self.options.has_engine(&ENGINES[1..]);
        if has_other_engine {
            self.def.foreign.truncate(older_keys);
        }
        self.write_expressions(vars.mode())?;
        let mut def = self.def;
        hidden::typed(&mut def)?;
        let primary = def.primary_key();
        def.indexes.iter().filter(|index| index.fulltext).try_for_each(|index| of_words(&def, index))?;
        let ordered = def.indexes.iter().filter(|index| !index.fulltext).flat_map(|index| &index.parts);
        let mut whole = ordered.chain(&primary).filter(|part| part.prefix == 0).map(|part| &part.column);
        if whole.any(|at| long(def.columns[*at].kind) || def.columns[*at].form == Form::Tiny) {
            return Err(refuse(
                1170,
                "42000",
                "BLOB/TEXT column used in key specification without a key length",
            ));
        }
        if let Some(at) = def.auto_increment {
            if !index::leads(&def, at) {
                if has_other_engine && primary.iter().any(|part| part.column == at) {
                    return unsupported("an AUTO_INCREMENT column that counts within each group of its key");
                }
                return Err(one_auto_column());
            }
            def.columns[at].nullable = false;
        }
        if def.primary.is_empty() && vars.number("sql_require_primary_key") == 1 {
            let message = "Unable to create or change a table without a primary key, when the system variable \
                           'sql_require_primary_key' is set";
            return Err(refuse(3750, "HY000", message));
        }
        if !self.is_beyond_innodb {
            innodb::admit(&def)?;
            if !self.has_free_size {
                innodb::admit_row(&def)?;
            }
            innodb::admit_options(&def, &self.options, vars.number("innodb_strict_mode") == 1)?;
        }
        crate::bind::stored::check_computed(&def)?;
        crate::bind::zoned::admit(&def, vars.zone())?;
        Ok(def)
    }
}

/// The length of a string type.
pub fn size(kind: ColumnType) -> Option<u32> {
    match kind {
        ColumnType::Text { chars_max } => Some(chars_max),
        ColumnType::Bytes { bytes_max } => Some(bytes_max),
        _ => None,
    }
}

/// Refuses a FULLTEXT key unless its columns are texts of one collation.
fn of_words(def: &TableDef, index: &IndexDef) -> Result<(), Error> {
    let first = def.columns[index.parts[0].column].collation;
    for column in index.parts.iter().map(|part| &def.columns[part.column]) {
        let is_text = matches!(column.kind, ColumnType::Text { .. })
            && column.members.is_none()
            && column.form != Form::Json;
        if !is_text || column.collation != first {
            return Err(refuse(
                1283,
                "HY000",
                format!("Column '{}' cannot be part of FULLTEXT index", column.name),
            ));
        }
    }
    Ok(())
}
