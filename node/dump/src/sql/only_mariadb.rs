//! Writes the objects of a MariaDB server that Plait does not have: sequences, packages, events, roles, and accounts with
//! other plugins. They have files of their own, which only a restore into MariaDB runs.

use super::dump::{program, script};
use super::from_mariadb::listed;
use super::galera::Node;
use super::literal::{name, text};
use super::mariadb::{MariaDb, Refused};
use super::{MARIADB_FIRST, MARIADB_LAST, MODE};
use anyhow::{Context, Result};
use std::collections::BTreeMap;
use std::path::Path;

#[derive(Default)]
pub(super) struct OnlyMariaDb {
    /// The statements before the tables, and those after the users.
    first: Vec<String>,
    last: Vec<String>,
    /// The objects, as in `the event shop.tidy`.
    objects: Vec<String>,
}

/// The only row of `SHOW CREATE` for a database and a name. It selects that database.
fn show(server: &mut MariaDb, kind: &str, object: &[String]) -> Result<Vec<String>> {
    server.texts(format!("USE {}", name(&object[0])))?;
    let show = format!("SHOW CREATE {kind} {}", name(&object[1]));
    server.texts(&show).and_then(|mut rows| rows.pop().context("it has no answer")).context(show)
}

impl OnlyMariaDb {
    /// Reads the sequences and the packages. `databases` has the collation of each database.
    pub(super) fn definitions(
        &mut self,
        server: &mut MariaDb,
        databases: &BTreeMap<String, String>,
    ) -> Result<()> {
        let sequences = "AND table_type = 'SEQUENCE'";
        let packages = "AND routine_type LIKE 'PACKAGE%' ORDER BY routine_type";
        let mut all = listed(server, "tables", "table_schema, table_name, table_type", sequences)?;
        all.extend(listed(server, "routines", "routine_schema, routine_name, routine_type", packages)?);

        for object in all {
            let (database, kind) = (name(&object[0]), &object[2]);
            let collation = databases.get(&object[0]).ok_or_else(|| Refused::new_object(&database))?;
            self.objects.push(format!("the {} {}", kind.to_lowercase(), object[..2].join(".")));
            self.first.push(format!("CREATE DATABASE IF NOT EXISTS {database} COLLATE {collation}"));
            self.first.push(format!("USE {database}"));

            if kind == "SEQUENCE" {
                let (sequence, create) = (name(&object[1]), show(server, kind, &object)?.remove(1));
                let next =
                    server.texts(format!("SELECT next_not_cached_value FROM {sequence}"))?.concat().concat();
                self.first.extend([create, format!("DO SETVAL({sequence}, {next}, 0)")]);
            } else {
                // Older servers know this statement only in Oracle's mode.
                server.texts("SET sql_mode = ORACLE")?;
                let row = show(server, kind, &object)?;
                server.texts(MODE)?;
                program(&object[0], collation, &row, &mut self.first);
            }
        }
        Ok(())
    }

    /// Galera enables an event only on the node that has made it. So that node's definition is taken, if it answers.
    pub(super) fn events(&mut self, server: &mut MariaDb, nodes: &mut [Node]) -> Result<()> {
        let is_replica = |row: &[String]| row[3].contains(" DISABLE ON SLAVE ");
        for event in listed(server, "events", "event_schema, event_name", "")? {
            let own = show(server, "EVENT", &event)?;
            let others =
                nodes.iter_mut().filter_map(|node| show(node.session.as_mut().ok()?, "EVENT", &event).ok());
            let row = std::iter::once(own.clone()).chain(others).find(|row| !is_replica(row)).unwrap_or(own);

            let [mode, zone, collation] = [1, 2, 5].map(|at| text(&row[at]));
            self.objects.push(format!("the event {}", event.join(".")));
            self.last.extend([
                format!("USE {}", name(&event[0])),
                format!("SET sql_mode = {mode}, time_zone = {zone}, collation_connection = {collation}"),
                row[3].clone(),
                MODE.to_owned(),
            ]);
        }
        Ok(())
    }

    /// Reads a role, or an account that has another plugin than `mysql_native_password`. `account` is quoted.
    pub(super) fn account(&mut self, server: &mut MariaDb, account: &str, is_role: bool) -> Result<()> {
        if is_role {
            self.first.push(format!("CREATE ROLE IF NOT EXISTS {account}"));
        } else {
            self.first.extend(server.texts(format!("SHOW CREATE USER {account}"))?.concat());
        }
        self.objects.push(format!("the {} {account}", if is_role { "role" } else { "account" }));
        self.grants(server.texts(format!("SHOW GRANTS FOR {account}"))?.concat());
        Ok(())
    }

    /// Adds grants that Plait can't run. The grants of a role that another one has are shown twice, which does no harm.
    pub(super) fn grants(&mut self, mut grants: Vec<String>) {
        // A default role must be granted before it is set.
        grants.sort();
        self.last.append(&mut grants);
    }

    /// Writes the files into `dir`, and returns the objects.
    pub(super) fn write(self, dir: &Path) -> Result<Vec<String>> {
        for (file, statements) in [(MARIADB_FIRST, self.first), (MARIADB_LAST, self.last)] {
            if !statements.is_empty() {
                std::fs::write(dir.join(file), script(&statements)).context(file)?;
            }
        }
        Ok(self.objects)
    }
}
