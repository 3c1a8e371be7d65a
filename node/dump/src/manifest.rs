//! `backup.json`: what a backup is, and the facts for which SQL and the files of Redis have no place.

use anyhow::{Context, Result, ensure};
use plait_base::risk::Storage;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// Format 2 names files so that any disk can hold them, and has the objects that only MariaDB knows.
pub const FORMAT: u32 = 2;
const FILE: &str = "backup.json";

#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
pub struct Manifest {
    pub format: u32,
    pub cluster: String,
    /// The entry of the log after which the state was pinned.
    pub position: u64,
    pub taken_us: u64,
    /// The name of the home database.
    pub database: String,
    /// False in the backups of older releases. Their views may have a `*`, and their triggers use their tables' collations.
    #[serde(default)]
    pub has_complete_definitions: bool,
    /// The newest rules that the backup's release knew. `None` up to release 0.4.0.
    #[serde(default)]
    pub rules: Option<u16>,
    pub counts: Counts,
    pub ids: Vec<Ids>,
    pub passwords: Vec<Password>,
    /// The cache's configuration, users, scripts and functions.
    pub cache_settings: Vec<(Text, Text)>,
    /// The services that real programs provided: `sql`, `cache`, `files`. Each of them was read at an instant of its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub real: Vec<String>,
    /// One sentence for each object of a real service that the backup lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// The objects that only a restore into MariaDB brings back, such as `the event shop.tidy`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only_mariadb: Vec<String>,
    /// The declared engine and options of storage of each table for which they are known. It is named as in [`Ids`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub storage: BTreeMap<String, Storage>,
    /// One sentence for each table of MariaDB whose rows are less certain than the others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub caveats: Vec<String>,
}

#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
pub struct Counts {
    pub tables: u64,
    pub rows: u64,
    pub keys: u64,
    pub files: u64,
}

/// The id counter of a table.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Ids {
    /// `table` in the home database, otherwise `database.table`.
    pub table: String,
    /// Identifies the table in its cluster, whatever its name is.
    pub number: u32,
    pub next: i64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Password {
    pub user: String,
    pub host: String,
    pub hashes: Vec<u8>,
}

/// Bytes in JSON: a string if they are UTF-8, otherwise a list of numbers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Text {
    Utf8(String),
    Bytes(Vec<u8>),
}

impl Text {
    pub fn of(bytes: &[u8]) -> Text {
        String::from_utf8(bytes.to_vec()).map_or_else(|error| Text::Bytes(error.into_bytes()), Text::Utf8)
    }

    pub fn bytes(&self) -> &[u8] {
        match self {
            Text::Utf8(text) => text.as_bytes(),
            Text::Bytes(bytes) => bytes,
        }
    }
}

impl Manifest {
    /// The version of the rules that the backup's expressions follow, unless they are marked.
    pub fn expression_rules(&self) -> u16 {
        self.rules.unwrap_or(if self.has_complete_definitions { 2 } else { 1 })
    }

    /// The name under which the manifest lists a table.
    pub fn dotted(&self, database: &str, table: &str) -> String {
        if database == self.database { table.to_owned() } else { format!("{database}.{table}") }
    }

    pub fn is_real(&self, service: &str) -> bool {
        self.real.iter().any(|it| it == service)
    }

    pub fn write(&self, dir: &Path) -> Result<()> {
        std::fs::write(dir.join(FILE), serde_json::to_string(self)? + "\n").context(FILE)
    }

    pub fn read(dir: &Path) -> Result<Manifest> {
        let text = std::fs::read(dir.join(FILE)).context(FILE)?;
        let document: serde_json::Value = serde_json::from_slice(&text).context(FILE)?;
        let format = &document["format"];
        ensure!(
            (1..=FORMAT).any(|known| *format == known),
            "the backup has format {format}, and this release reads up to {FORMAT}; use a newer one"
        );
        serde_json::from_value(document).context(FILE)
    }
}
