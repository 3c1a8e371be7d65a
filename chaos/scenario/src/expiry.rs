//! `$ expire KEY` ends a key's time to live now. The keys that would expire before it go too, as if that time had passed.

use crate::{Answer, Call, Command, Driver, Row, Runner, Step};
use plait_words::fail::{Fail, Res};

fn words(words: &[&[u8]]) -> Call {
    Call::Cache(words.iter().map(|word| word.to_vec()).collect())
}

fn first_text(rows: &[Row]) -> String {
    let cell = rows.first().and_then(|row| row.first()?.as_deref());
    String::from_utf8_lossy(cell.unwrap_or_default()).into_owned()
}

/// The numbers of the databases in the answer to `INFO keyspace`.
pub(crate) fn databases(keyspace: &str) -> impl Iterator<Item = &str> {
    keyspace.lines().filter_map(|line| Some(line.strip_prefix("db")?.split_once(':')?.0))
}

struct ExpiringKey {
    database: String,
    name: Vec<u8>,
    ends_ms: u64,
}

impl<D: Driver> Runner<D> {
    async fn ask_cache(&mut self, step: &Step, command: &[&[u8]]) -> Res<Vec<Row>> {
        match self.ask(&step.with_call(words(command))).await? {
            Answer::Rows { rows, .. } => Ok(rows),
            Answer::Done(_) => Ok(Vec::new()),
            failure => Err(Fail::usage(
                "no key can expire here",
                format!("the cache answers: {}", failure.explained()),
            )
            .next("put this line where the cache serves")),
        }
    }

    async fn expiring_keys(&mut self, step: &Step) -> Res<Vec<ExpiringKey>> {
        let keyspace = first_text(&self.ask_cache(step, &[b"INFO", b"keyspace"]).await?);

        let mut keys = Vec::new();
        for database in databases(&keyspace) {
            self.ask_cache(step, &[b"SELECT", database.as_bytes()]).await?;
            for name in self.ask_cache(step, &[b"KEYS", b"*"]).await?.into_iter().flatten().flatten() {
                // A key without a time to live has a negative number.
                if let Ok(ends_ms) =
                    first_text(&self.ask_cache(step, &[b"PEXPIRETIME", &name]).await?).parse()
                {
                    keys.push(ExpiringKey { database: database.to_owned(), name, ends_ms });
                }
            }
        }
        Ok(keys)
    }

    pub(crate) async fn expire(&mut self, command: &Command, name: &str) -> Res<()> {
        let step = Step::of_runner(&command.place);
        let keys = self.expiring_keys(&step).await?;

        let own = keys.iter().filter(|key| key.name == name.as_bytes());
        let Some(until_ms) = own.map(|key| key.ends_ms).max() else {
            return Err(Fail::usage(
                format!("the key '{name}' can't expire here"),
                "it is missing, or has no time to live",
            )
            .next("put this line after a command such as: SET key 1 EX 60"));
        };

        for key in keys.iter().filter(|key| key.ends_ms <= until_ms) {
            self.ask_cache(&step, &[b"SELECT", key.database.as_bytes()]).await?;
            self.ask_cache(&step, &[b"DEL", &key.name]).await?;
        }
        self.quit(&step.session).await;
        Ok(())
    }
}
