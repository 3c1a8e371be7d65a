//! Privileges, and the levels at which they are granted: the server, databases, or a table.

use plait_store::Collation;
use std::collections::BTreeMap;

/// A set of privileges. The bits are stored.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Privilege(pub(super) u32);

/// The narrowest level at which a privilege can be granted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    Table,
    Database,
    Server,
}

macro_rules! privileges {
    ($($bit:literal $words:literal $reach:ident $($name:ident)?,)*) => {
        impl Privilege {
            $($(pub const $name: Privilege = Privilege(1 << $bit);)?)*
        }
        /// All privileges but GRANT OPTION, in MySQL's order. Those without a constant allow what Plait does not have.
        const NAMES: &[(&str, Privilege, Reach)] = &[$(($words, Privilege(1 << $bit), Reach::$reach)),*];
    };
}

privileges! {
    0 "SELECT" Table SELECT,
    1 "INSERT" Table INSERT,
    2 "UPDATE" Table UPDATE,
    3 "DELETE" Table DELETE,
    4 "CREATE" Table CREATE,
    5 "DROP" Table DROP,
    6 "RELOAD" Server RELOAD,
    7 "SHUTDOWN" Server,
    8 "PROCESS" Server PROCESS,
    9 "FILE" Server,
    10 "REFERENCES" Table REFERENCES,
    11 "INDEX" Table INDEX,
    12 "ALTER" Table ALTER,
    13 "SHOW DATABASES" Server SHOW_DATABASES,
    14 "SUPER" Server SUPER,
    15 "CREATE TEMPORARY TABLES" Database CREATE_TEMPORARY_TABLES,
    16 "LOCK TABLES" Database LOCK_TABLES,
    17 "EXECUTE" Database EXECUTE,
    18 "REPLICATION SLAVE" Server,
    19 "REPLICATION CLIENT" Server,
    20 "CREATE VIEW" Table CREATE_VIEW,
    21 "SHOW VIEW" Table SHOW_VIEW,
    22 "CREATE ROUTINE" Database CREATE_ROUTINE,
    23 "ALTER ROUTINE" Database ALTER_ROUTINE,
    24 "CREATE USER" Server CREATE_USER,
    25 "EVENT" Database EVENT,
    26 "TRIGGER" Table TRIGGER,
}

impl Privilege {
    pub const NONE: Privilege = Privilege(0);
    pub const GRANT_OPTION: Privilege = Privilege(1 << 31);

    pub const fn with(self, other: Privilege) -> Privilege {
        Privilege(self.0 | other.0)
    }

    pub const fn without(self, other: Privilege) -> Privilege {
        Privilege(self.0 & !other.0)
    }

    pub fn has(self, all: Privilege) -> bool {
        self.0 & all.0 == all.0
    }

    pub fn named(words: &str) -> Option<Privilege> {
        let own = [("USAGE", Privilege::NONE), ("GRANT OPTION", Privilege::GRANT_OPTION)];
        let mut all = NAMES.iter().map(|(name, privilege, _)| (*name, *privilege)).chain(own);
        all.find(|(name, _)| name.eq_ignore_ascii_case(words)).map(|(_, privilege)| privilege)
    }

    /// The names of these privileges, without GRANT OPTION.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        NAMES.iter().filter(move |(_, privilege, _)| self.has(*privilege)).map(|(name, ..)| *name)
    }
}

/// What a grant applies to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Server,
    /// The databases whose names match a pattern, as in LIKE.
    Databases(String),
    /// A database and a table.
    Table(String, String),
}

impl Level {
    /// The privileges that ALL stands for at this level.
    pub fn all(&self) -> Privilege {
        let reach = match self {
            Level::Server => Reach::Server,
            Level::Databases(_) => Reach::Database,
            Level::Table(..) => Reach::Table,
        };
        NAMES
            .iter()
            .filter(|(.., least)| *least <= reach)
            .fold(Privilege::NONE, |all, (_, one, _)| all.with(*one))
    }
}

/// The grants of one user.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Rights(pub BTreeMap<Level, Privilege>);

impl Rights {
    /// The rights of a user of the configuration.
    pub fn everything() -> Rights {
        Rights([(Level::Server, Level::Server.all().with(Privilege::GRANT_OPTION))].into())
    }

    fn sum(&self, applies: impl Fn(&Level) -> bool) -> Privilege {
        self.0
            .iter()
            .filter(|(level, _)| applies(level))
            .fold(Privilege::NONE, |all, (_, some)| all.with(*some))
    }

    /// The privileges for a table; without a table for a whole database; without either for the server.
    pub fn on(&self, database: Option<&str>, table: Option<&str>) -> Privilege {
        self.sum(|level| match level {
            Level::Server => true,
            Level::Databases(pattern) => database
                .is_some_and(|name| crate::function::like::matches(name, pattern, Collation::default())),
            Level::Table(own, name) => (Some(own.as_str()), Some(name.as_str())) == (database, table),
        })
    }

    /// The privileges that hold for everything that a level covers.
    pub fn throughout(&self, level: &Level) -> Privilege {
        match level {
            Level::Server => self.on(None, None),
            Level::Table(database, table) => self.on(Some(database), Some(table)),
            // A pattern with a wildcard may cover more than another pattern that matches its text.
            Level::Databases(pattern) => {
                let exact = !pattern.replace("\\_", "").replace("\\%", "").contains(['_', '%']);
                let same = self.sum(|own| own == level || *own == Level::Server);
                if exact { same.with(self.on(Some(&pattern.replace('\\', "")), None)) } else { same }
            }
        }
    }

    /// Returns whether the user may do anything with a table, or without a table with anything in a database.
    pub fn reach(&self, database: &str, table: Option<&str>) -> bool {
        let of_tables =
            self.sum(|level| table.is_none() && matches!(level, Level::Table(own, _) if own == database));
        let all = self.on(Some(database), table).with(of_tables);
        all.0 & Level::Databases(String::new()).all().0 != 0
    }
}
