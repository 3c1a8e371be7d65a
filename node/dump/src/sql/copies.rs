//! Reads the tables whose rows the nodes of Galera don't share, from each node that has some.
//!
//! Galera does not replicate the rows of MyISAM, Aria or MEMORY, nor any change of a session that has turned it off.
//! Invariant: each row of each node is in the backup. Nobody can tell which of two different copies is right, so the
//! second one becomes a table of its own.

use super::from_mariadb::{self, OWN_DATABASES, Table, TableName};
use super::galera::{Node, catches_up};
use super::literal::name;
use super::mariadb::MariaDb;
use crate::manifest::Manifest;
use crate::source::NodeLost;
use anyhow::{Context, Result};
use plait_base::Digest;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The nodes are not read at one instant. So a difference counts only if it is the same in so many rounds.
const ROUNDS: usize = 5;
/// A table's name has at most 64 characters. This leaves room for a node's name and a number.
const STEM_CHARS_MAX: usize = 56;

/// A hash for each object of a node, by its database and name. `None` if the object is locked.
type Sums = BTreeMap<TableName, Option<String>>;
/// The number of rows with each hash.
type RowCounts = BTreeMap<u64, u64>;

/// A node that answers.
struct Holder<'a> {
    name: &'a str,
    session: &'a mut MariaDb,
    is_synced: bool,
    /// The engine of each of its tables.
    tables: BTreeMap<TableName, String>,
}

/// The engines whose rows the server replicates.
pub(super) fn replicated_engines(session: &mut MariaDb) -> Result<Vec<&'static str>> {
    let mode = session.texts("SHOW GLOBAL VARIABLES LIKE 'wsrep_mode'")?.concat().concat();
    let is_named = |engine: &&str| mode.contains(&format!("REPLICATE_{}", engine.to_uppercase()));
    Ok(["MyISAM", "Aria"].into_iter().filter(is_named).chain(["InnoDB"]).collect())
}

/// The sentence for a table that is read outside the backup's transaction.
pub(super) fn caveat(whole: &str, engine: &str, node: &str) -> String {
    match engine {
        "InnoDB" => {
            format!("{whole} differs between the nodes; it has the rows of {node}, from outside the snapshot")
        }
        "MEMORY" => {
            format!("{whole} has the engine MEMORY: MariaDB empties it when it starts, so also in a restore")
        }
        _ => format!("{whole} has the engine {engine}: it has the rows of {node}, from outside the snapshot"),
    }
}

/// Writes the rows of all such tables into `dir`, and returns the tables. `replicated` has the engines that Galera replicates.
pub(super) fn read(
    nodes: &mut [Node],
    replicated: &[&str],
    dir: &Path,
    manifest: &mut Manifest,
) -> Result<BTreeMap<TableName, Table>> {
    let (mut holders, mut absent) = (Vec::new(), None);
    for Node { name, session, is_synced } in nodes {
        match session {
            Ok(session) => {
                let tables =
                    from_mariadb::tables(session).with_context(|| format!("the tables of {name}"))?;
                holders.push(Holder { name, session, is_synced: *is_synced, tables });
            }
            Err(why) => absent = Some((name, why)),
        }
    }

    let all = holders.iter().flat_map(|holder| holder.tables.clone());
    let local: BTreeMap<TableName, String> =
        all.filter(|(_, engine)| !replicated.contains(&engine.as_str())).collect();
    // A server that has ended has no rows in memory.
    if let Some((node, why)) = absent
        && let Some(((database, table), engine)) = local.iter().find(|(_, engine)| *engine != "MEMORY")
    {
        return Err(NodeLost(format!(
            "{node} may have the only copy of rows of {database}.{table}, because Galera does not replicate {engine}, and \
             it can't be read ({why}); start {node}, or change the table's engine to InnoDB"
        ))
        .into());
    }

    for (database, program) in differing(&mut holders, program_sums)? {
        manifest
            .left_out
            .push(format!("the nodes differ in {program} of {database}; only one node's is stored"));
    }
    let unequal = differing(&mut holders, |session, wanted| {
        table_sums(session, &|table| !local.contains_key(table) && wanted(table))
    })?;

    let mut tables = BTreeMap::new();
    for table in local.keys().chain(&unequal) {
        let is_local = local.contains_key(table);
        read_copies(&mut holders, table, is_local, dir, manifest, &mut tables)?;
    }
    Ok(tables)
}

/// The objects that lastingly differ between the nodes that are synced. `sums` reads those that its filter wants.
fn differing(
    holders: &mut [Holder<'_>],
    sums: impl Fn(&mut MariaDb, &dyn Fn(&TableName) -> bool) -> Result<Sums>,
) -> Result<BTreeSet<TableName>> {
    let mut suspects: BTreeMap<TableName, Vec<Option<Option<String>>>> = BTreeMap::new();
    for round in 0..ROUNDS {
        let wanted = |object: &TableName| round == 0 || suspects.contains_key(object);
        let mut found = Vec::new();
        for holder in holders.iter_mut().filter(|holder| holder.is_synced) {
            holder.is_synced = catches_up(holder.session);
            if holder.is_synced {
                found.push(sums(holder.session, &wanted).with_context(|| holder.name.to_owned())?);
            }
        }

        let objects: BTreeSet<&TableName> =
            found.iter().flat_map(Sums::keys).filter(|it| wanted(it)).collect();
        let mut still = BTreeMap::new();
        for object in objects {
            let of_nodes: Vec<_> = found.iter().map(|sums| sums.get(object).cloned()).collect();
            let unlocked: BTreeSet<_> = of_nodes.iter().filter(|sum| **sum != Some(None)).collect();
            if unlocked.len() > 1 && (round == 0 || suspects.get(object) == Some(&of_nodes)) {
                still.insert(object.clone(), of_nodes);
            }
        }
        suspects = still;
        if suspects.is_empty() {
            break;
        }
    }
    Ok(suspects.into_keys().collect())
}

fn table_sums(session: &mut MariaDb, wanted: &dyn Fn(&TableName) -> bool) -> Result<Sums> {
    let mut sums = Sums::new();
    for table in from_mariadb::tables(session)?.into_keys().filter(wanted) {
        let quoted = format!("{}.{}", name(&table.0), name(&table.1));
        // The checksum of a locked table is NULL.
        let row = session
            .texts(format!("SET STATEMENT lock_wait_timeout = 0 FOR CHECKSUM TABLE {quoted} EXTENDED"))?;
        sums.insert(table, row.concat().pop().filter(|sum| !sum.is_empty()));
    }
    Ok(sums)
}

fn program_sums(session: &mut MariaDb, _: &dyn Fn(&TableName) -> bool) -> Result<Sums> {
    let rows = session.catalogue(format!(
        "SELECT db, CONCAT('the ', kind, ' ', name), MD5(body) FROM ( \
         SELECT 'view' kind, table_schema db, table_name name, view_definition body FROM information_schema.views \
         WHERE table_schema NOT IN {OWN_DATABASES} \
         UNION ALL SELECT 'trigger', trigger_schema, trigger_name, action_statement FROM information_schema.triggers \
         UNION ALL SELECT LOWER(routine_type), routine_schema, routine_name, routine_definition \
         FROM information_schema.routines) programs WHERE db NOT IN {OWN_DATABASES}"
    ))?;
    Ok(rows.into_iter().map(|row| ((row[0].clone(), row[1].clone()), Some(row[2].clone()))).collect())
}

fn row_counts(session: &mut MariaDb, table: &TableName) -> Result<RowCounts> {
    let mut counts = RowCounts::new();
    let columns = from_mariadb::Columns::of(session, table)?;
    columns.each_row(session, table, &mut |values| {
        *counts.entry(Digest::of(&[values]).short()).or_default() += 1;
        Ok(())
    })?;
    Ok(counts)
}

/// Reads the copies of one table into `tables`. The first node that has rows gives the table itself.
fn read_copies(
    holders: &mut [Holder<'_>],
    table: &TableName,
    is_local: bool,
    dir: &Path,
    manifest: &mut Manifest,
    tables: &mut BTreeMap<TableName, Table>,
) -> Result<()> {
    let whole = format!("{}.{}", table.0, table.1);
    // A node that lags has only old rows of a replicated table.
    let has_copy = |holder: &Holder<'_>| holder.tables.contains_key(table) && (is_local || holder.is_synced);

    let mut kept: Vec<(usize, RowCounts)> = Vec::new();
    for (at, holder) in holders.iter_mut().enumerate().filter(|(_, holder)| has_copy(holder)) {
        let rows =
            row_counts(holder.session, table).with_context(|| format!("{whole} on {}", holder.name))?;
        let covers = |other: &RowCounts| rows.iter().all(|(row, count)| other.get(row) >= Some(count));
        if !kept.iter().any(|(_, other)| covers(other)) {
            kept.retain(|(_, other)| !other.is_empty());
            kept.push((at, rows));
        }
    }

    for (rank, (at, _)) in kept.into_iter().enumerate() {
        let node = holders[at].name;
        let stored_as = if rank == 0 {
            manifest.caveats.push(caveat(&whole, &holders[at].tables[table], node));
            table.1.clone()
        } else {
            let is_free = |name: &String| {
                let other = (table.0.clone(), name.clone());
                !tables.contains_key(&other)
                    && holders.iter().all(|holder| !holder.tables.contains_key(&other))
            };
            let stem = format!("{}__{node}", table.1.chars().take(STEM_CHARS_MAX).collect::<String>());
            let numbered = (2..).map(|number| format!("{stem}_{number}"));
            let free =
                std::iter::once(stem.clone()).chain(numbered).find(is_free).context("no name is free")?;
            manifest
                .caveats
                .push(format!("{node} has other rows in {whole}; its copy is the table {}.{free}", table.0));
            free
        };

        let read = Table::read(holders[at].session, table, &stored_as, dir);
        tables.insert((table.0.clone(), stored_as), read.with_context(|| format!("{whole} on {node}"))?);
    }
    Ok(())
}
