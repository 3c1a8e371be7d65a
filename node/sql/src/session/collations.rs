//! Which collation applies where a statement names none, or only a character set.
//!
//! The server's default (`sql.collation`) decides. If it is bytewise, so is the default of every character set. So a
//! cluster that has always compared texts by their bytes goes on doing so, whatever character sets its clients name.

use crate::ddl::refuse;
use crate::parse::types::Declared;
use plait_store::{Charset, Collation, Error};

/// The default collations of a server.
#[derive(Debug, Default, Clone, Copy)]
pub struct Defaults(Collation);

impl Defaults {
    pub fn of(server: Collation) -> Defaults {
        Defaults(server)
    }

    pub fn of_charset(self, charset: Charset) -> Collation {
        match self.0 {
            server if server.charset() == charset => server,
            server if server.is_bytewise() => charset.bin_collation(),
            _ => charset.default_collation(),
        }
    }

    /// The collation of a connection whose handshake has this number.
    pub fn of_handshake(self, id: u16) -> Collation {
        Collation::of_id(id).filter(|_| !self.0.is_bytewise()).unwrap_or(self.0)
    }

    /// The collation of a column, a table or a database. `outer` is that of its table, database or server.
    pub fn resolve(self, declared: Declared, outer: Collation) -> Result<Collation, Error> {
        match (declared.charset, declared.collation) {
            (Some(charset), Some(collation)) if collation.charset() != charset => {
                let (collation, charset) = (collation.name(), charset.name());
                Err(refuse(
                    1253,
                    "42000",
                    format!("COLLATION '{collation}' is not valid for CHARACTER SET '{charset}'"),
                ))
            }
            (_, Some(collation)) => Ok(collation),
            (charset, None) if declared.bytewise => Ok(charset.unwrap_or(outer.charset()).bin_collation()),
            (charset, None) => Ok(charset.map_or(outer, |charset| self.of_charset(charset))),
        }
    }
}

pub fn charset_named(name: &str) -> Result<Charset, Error> {
    Charset::named(name).ok_or_else(|| {
        let known = Charset::ALL.map(Charset::name).join(", ");
        refuse(1115, "42000", format!("Unknown character set: '{name}'; this server has {known}"))
    })
}

pub fn collation_named(name: &str) -> Result<Collation, Error> {
    Collation::named(name).ok_or_else(|| Error::Unsupported { what: format!("COLLATE {name}") })
}
