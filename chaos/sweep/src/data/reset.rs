//! `--reset`: undoes each change since a reading. Counters of ids and the idle application's data stay.

use super::sql::{SYSTEM_DATABASES, Sql, quoted};
use super::{Gauge, Reading, files, keyspace, tables, unshared};
use plait_control::aim::Naming;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::operation::{Stored, Undo};
use serde::{Deserialize, Serialize};
use std::rc::Rc;
use std::time::Instant;

/// A worker may write while the data is reset.
const ATTEMPTS: usize = 3;
/// Under these settings each row goes back as it was, and takes no other row with it.
const SETTINGS: &str = "SET foreign_key_checks = 0, sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES'";

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Trigger {
    database: String,
    table: String,
    name: String,
    sql_mode: String,
    statement: String,
}

/// MySQL can't switch triggers off, so a reset drops them for a moment. As an undo, this creates those that are missing.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Triggers {
    all: Vec<Trigger>,
}

/// The database, the table and the name of each trigger, in the order in which they fire.
async fn trigger_names(sql: &mut Sql<'_>) -> Res<Vec<Vec<String>>> {
    let names = "SELECT trigger_schema, event_object_table, trigger_name FROM information_schema.triggers";
    sql.rows(&format!("{names} WHERE trigger_schema NOT IN {SYSTEM_DATABASES} ORDER BY action_order")).await
}

impl Triggers {
    pub(crate) async fn read(sql: &mut Sql<'_>) -> Res<Triggers> {
        let mut all = Vec::new();
        for [database, table, name] in trigger_names(sql).await?.into_iter().flat_map(<[String; 3]>::try_from)
        {
            let shown = sql
                .rows(&format!("SHOW CREATE TRIGGER {}.{}", quoted(&database), quoted(&name)))
                .await?
                .concat();
            all.push(Trigger {
                database,
                table,
                name,
                sql_mode: shown[1].clone(),
                statement: shown[2].clone(),
            });
        }
        Ok(Triggers { all })
    }

    async fn create_missing(&self, sql: &mut Sql<'_>) -> Res<()> {
        if self.all.is_empty() {
            return Ok(());
        }

        let present = trigger_names(sql).await?;
        for trigger in
            self.all.iter().filter(|it| !present.iter().any(|row| row[0] == it.database && row[2] == it.name))
        {
            let database = format!("USE {}", quoted(&trigger.database));
            sql.script(&[
                database,
                format!("SET sql_mode = '{}'", trigger.sql_mode),
                trigger.statement.clone(),
            ])
            .await?;
        }
        Ok(())
    }
}

impl Stored for Triggers {
    const NAME: &str = "sweep-triggers";
}

impl Undo for Triggers {
    async fn undo(self, ctx: &Context) -> Res<String> {
        self.create_missing(&mut Sql::new(ctx)).await.map(|()| String::new())
    }
}

/// The state that each run begins with.
pub(crate) struct Start {
    pub data: Reading,
    pub triggers: Rc<Triggers>,
}

impl Gauge<'_> {
    /// Fails if some data has no copy to go back to.
    pub fn check_complete(&self) -> Res<()> {
        let fail = |why: &String| {
            Fail::usage("--reset can't restore all data", why).next("or sweep without --reset")
        };
        self.unread.first().map(fail).map_or(Ok(()), Err)
    }

    async fn reset_tables(&self, start: &Start) -> Res<()> {
        let mut script = vec![SETTINGS.to_owned()];
        let mut writes = Vec::new();

        for (name, old, new) in unshared(&start.data.tables, &self.now.tables) {
            let Some((old, new)) = old.zip(new).filter(|(old, new)| old.definition == new.definition) else {
                continue;
            };
            let table = &old.definition;
            let [gone, come] = tables::unshared_rows(Some(old), Some(new)).map(|mut rows| {
                rows.retain(|row| !self.background.has(&tables::store(name), &table.key(row)));
                rows
            });
            if gone.is_empty() && come.is_empty() {
                continue;
            }

            writes.extend(come.into_iter().map(|row| table.delete(row)));
            writes.extend(gone.into_iter().map(|row| table.insert(row)));
            for trigger in
                start.triggers.all.iter().filter(|it| it.database == table.database && it.table == table.name)
            {
                script.push(format!(
                    "DROP TRIGGER IF EXISTS {}.{}",
                    quoted(&trigger.database),
                    quoted(&trigger.name)
                ));
            }
        }

        script.push("BEGIN".to_owned());
        script.append(&mut writes);
        script.push("COMMIT".to_owned());

        // These settings must not reach the session of the user's checks.
        let mut sql = Sql::new(self.ctx);
        let done = sql.script(&script).await;
        start.triggers.create_missing(&mut sql).await.and(done)
    }

    async fn reset_others(&mut self, start: &Reading, naming: &Naming) -> Res<()> {
        let kept = &self.background.stores;
        let is_kept = |name: &_| kept.contains(&keyspace::store(name, naming));
        keyspace::restore(&mut self.cache, &start.keys, &self.now.keys, is_kept).await?;

        let Some(mount) = &self.mount else { return Ok(()) };
        let restored = files::restore(mount, &start.files, &self.now.files, |store| kept.contains(store));
        restored.map_err(|error| Fail::file("reset the files in", mount, &error))
    }

    /// Takes the data to be that of the start. If it is not, the next run shows the difference.
    fn assume(&mut self, start: &Reading, naming: &Naming) {
        let mut now = Reading { at_ms: self.now.at_ms, ..start.clone() };
        Rc::make_mut(&mut now.keys).retain(|_, key| !key.has_expired(now.at_ms));

        now.changes_since(&self.now, naming).iter().for_each(|change| self.follow(change));
        self.now = now;
    }

    /// Undoes the changes. It then sees that none is left, unless `is_alone` says that nobody else can have written.
    pub async fn reset(&mut self, start: &Start, naming: &Naming, is_alone: bool) -> Res<()> {
        self.watched.extend(unshared(&start.data.tables, &self.now.tables).map(|(name, ..)| name.clone()));

        let mut why = String::new();
        for _ in 0..ATTEMPTS {
            let began = Instant::now();
            let tables = self.reset_tables(start).await;
            self.reset_others(&start.data, naming).await?;
            let is_done =
                is_alone && tables.is_ok() && !self.is_schema_changing && self.background.is_empty();
            if is_done {
                self.assume(&start.data, naming);
            }
            self.spent += began.elapsed();
            if is_done {
                return Ok(());
            }

            self.read(&[], naming).await?;
            let changes = self.now.changes_since(&start.data, naming);
            why = match (tables, changes.iter().find(|it| !self.background.has(&it.store, &it.key))) {
                (Err(fail), _) => format!("{}: {}", fail.what, fail.why),
                (Ok(()), Some(left)) => format!("a change of {} remains", left.store.rows()),
                (Ok(()), None) => return Ok(()),
            };
        }

        Err(Fail::state("--reset can't restore the data", why)
            .next("stop other writers")
            .next("if the command changes definitions, use --before in place of --reset"))
    }
}
