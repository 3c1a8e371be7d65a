//! RENAME TABLE: gives several tables new names in one operation, so that no reader sees a name missing.
//!
//! The renamings of a statement take effect from left to right. Foreign keys follow their parent table.
//! Invariant: all tables are renamed, or none.

use crate::catalogue::NAME_CHARS_MAX;
use crate::definition::TableDef;
use crate::error::Error;
use crate::names;
use crate::store::Store;
use crate::table::TableId;
use crate::verdict::Verdict;
use crate::zoo::{self, Bug};
use plait_base::Seqno;
use std::collections::BTreeMap;

/// Renames the checks that were named after the table, as MySQL does. `name` is the table's new name.
pub fn rename_checks(def: &mut TableDef, name: &str) {
    let (prefix, before) = (format!("{}_chk_", names::bare(&def.name)), def.checks.clone());
    for check in def.checks.iter_mut().filter(|check| check.column.is_none()) {
        let Some(number) = check.name.strip_prefix(&prefix) else { continue };
        let new = format!("{}_chk_{number}", names::bare(name));
        if before.iter().all(|other| !other.name.eq_ignore_ascii_case(&new)) {
            check.name = new;
        }
    }
}

/// Gives a definition a new name. As in MySQL, foreign keys that were named after the table are renamed too.
pub fn renamed(def: &mut TableDef, name: &str) {
    let prefix = format!("{}_ibfk_", names::bare(&def.name));
    for key in &mut def.foreign {
        if let Some(number) = key.name.strip_prefix(&prefix) {
            key.name = format!("{}_ibfk_{number}", names::bare(name));
        }
    }
    name.clone_into(&mut def.name);
}

impl Store {
    pub(crate) fn rename(&mut self, seqno: Seqno, pairs: &[(String, String)]) -> Result<Verdict, Error> {
        let moved = self.final_names(seqno, pairs)?;
        let by_old_name: BTreeMap<String, &String> =
            moved.iter().map(|(id, name)| (self.tables[id].info().name().to_owned(), name)).collect();
        let children = by_old_name.keys().flat_map(|name| self.referrers(name));
        let mut defs = BTreeMap::new();
        for id in children.chain(moved.keys()) {
            let mut def = self.tables[id].info().def.clone();
            if let Some(name) = moved.get(id) {
                if self.agreed_versions(seqno).rules > 1 {
                    rename_checks(&mut def, name);
                }
                renamed(&mut def, name);
                // A foreign key may wait for a table of this name.
                if self.table(name, seqno).is_none() {
                    self.admit_parent(&def, false)?;
                }
            }
            for key in &mut def.foreign {
                if let Some(name) = by_old_name.get(&key.parent) {
                    key.parent.clone_from(name);
                }
            }
            defs.insert(*id, def);
        }
        let count = if zoo::on(Bug::RenameHalfDone) { 1 } else { defs.len() };
        for (id, def) in defs.into_iter().take(count) {
            let (name, table) = (def.name.clone(), self.tables.get_mut(&id).expect("it was found above"));
            if !table.names.contains(&name) {
                table.names.push(name.clone());
            }
            self.redefine(seqno, id, def);
            self.name(id, name);
        }
        self.catalogue_changed = seqno;
        self.refer();
        Ok(Verdict::done(seqno))
    }

    /// The name that each renamed table has after all renamings.
    fn final_names(
        &self,
        seqno: Seqno,
        pairs: &[(String, String)],
    ) -> Result<BTreeMap<TableId, String>, Error> {
        let mut holders: BTreeMap<&str, Option<TableId>> = BTreeMap::new();
        for (from, to) in pairs {
            let holder = |name: &str| match holders.get(name) {
                Some(id) => *id,
                None => self.table(name, seqno).map(|info| info.id),
            };
            let id = holder(from).ok_or_else(|| Error::NoTable { table: from.clone() })?;
            if holder(to).is_some() {
                return Err(Error::TableExists { table: to.clone() });
            }
            if !(1..=NAME_CHARS_MAX).contains(&names::bare(to).chars().count()) {
                return Err(Error::Cells { code: 1103, why: "Incorrect table name".into() });
            }
            self.admit_database(seqno, to)?;
            holders.extend([(from.as_str(), None), (to.as_str(), Some(id))]);
        }
        Ok(holders.into_iter().filter_map(|(name, id)| Some((id?, name.to_owned()))).collect())
    }
}
