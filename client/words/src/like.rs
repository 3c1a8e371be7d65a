//! The server whose rules a test follows: the value of `--like`.

use crate::fail::Fail;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Like {
    /// One MySQL or MariaDB, with one Redis.
    Innodb,
    /// MariaDB Galera, with Redis and Sentinel.
    Galera,
    Plait,
}

impl Like {
    pub const ALL: [Like; 3] = [Like::Innodb, Like::Galera, Like::Plait];

    pub fn word(self) -> &'static str {
        match self {
            Like::Innodb => "innodb",
            Like::Galera => "galera",
            Like::Plait => "plait",
        }
    }

    pub fn description(self) -> &'static str {
        match self {
            Like::Innodb => "one MySQL or MariaDB",
            Like::Galera => "MariaDB Galera",
            Like::Plait => "Plait's own services",
        }
    }

    /// True for a key of Plait's configuration whose value these rules decide themselves.
    pub fn decides(self, key: &str) -> bool {
        self != Like::Plait && ["galera_compat", "cache.classic", "read", "limits.row_queues"].contains(&key)
    }
}

impl FromStr for Like {
    type Err = Fail;

    fn from_str(word: &str) -> Result<Like, Fail> {
        Like::ALL.into_iter().find(|like| like.word().eq_ignore_ascii_case(word)).ok_or_else(|| {
            Fail::usage(format!("there are no rules '{word}'"), "--like takes innodb, galera or plait")
                .next("for one MySQL or MariaDB: --like innodb")
        })
    }
}

impl fmt::Display for Like {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.word())
    }
}
