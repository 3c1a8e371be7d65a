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
        let of_charset = || Some(self.of_charset(of_login(id).ok()??));
        Collation::of_id(id).or_else(of_charset).filter(|_| !self.0.is_bytewise()).unwrap_or(self.0)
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

/// The character set of a collation's number, as MySQL and MariaDB assign them. `None` for a number that is not used, which
/// the servers take for their default.
fn charset_name(collation: u16) -> Option<&'static str> {
    Some(match collation {
        32 | 64 => "armscii8",
        11 | 65 => "ascii",
        1 | 84 => "big5",
        63 => "binary",
        26 | 34 | 44 | 66 | 99 => "cp1250",
        14 | 23 | 50..=52 => "cp1251",
        57 | 67 => "cp1256",
        29 | 58 | 59 => "cp1257",
        4 | 80 => "cp850",
        40 | 81 => "cp852",
        36 | 68 => "cp866",
        95 | 96 => "cp932",
        3 | 69 => "dec8",
        97 | 98 => "eucjpms",
        19 | 85 => "euckr",
        248..=250 => "gb18030",
        24 | 86 => "gb2312",
        28 | 87 => "gbk",
        92 | 93 => "geostd8",
        25 | 70 => "greek",
        16 | 71 => "hebrew",
        6 | 72 => "hp8",
        37 | 73 => "keybcs2",
        7 | 74 => "koi8r",
        22 | 75 => "koi8u",
        5 | 8 | 15 | 31 | 47..=49 | 94 => "latin1",
        2 | 9 | 21 | 27 | 77 => "latin2",
        30 | 78 => "latin5",
        20 | 41 | 42 | 79 => "latin7",
        38 | 43 => "macce",
        39 | 53 => "macroman",
        13 | 88 => "sjis",
        10 | 82 => "swe7",
        18 | 89 => "tis620",
        35 | 90 | 128..=151 | 159 => "ucs2",
        12 | 91 => "ujis",
        54 | 55 | 101..=124 => "utf16",
        56 | 62 => "utf16le",
        60 | 61 | 160..=183 => "utf32",
        33 | 76 | 83 | 192..=215 | 223 => "utf8mb3",
        45 | 46 | 224..=247 | 255..=323 => "utf8mb4",
        _ => return None,
    })
}

/// The character set that a login or a change of user asks for. It is refused as in `SET NAMES`.
pub(super) fn of_login(collation: u16) -> Result<Option<Charset>, Error> {
    charset_name(collation).map(charset_named).transpose()
}

/// MySQL's other character sets.
const MISSING_CHARSETS: &str = "armscii8 big5 cp1250 cp1251 cp1256 cp1257 cp850 cp852 cp866 cp932 dec8 eucjpms euckr \
    gb18030 gb2312 gbk geostd8 greek hebrew hp8 keybcs2 koi8r koi8u latin2 latin5 latin7 macce macroman sjis swe7 tis620 \
    ucs2 ujis utf16 utf16le utf32";

pub fn charset_named(name: &str) -> Result<Charset, Error> {
    Charset::named(name).ok_or_else(|| {
        let known = Charset::ALL.map(Charset::name).join(", ");
        if MISSING_CHARSETS.split(' ').any(|it| it.eq_ignore_ascii_case(name)) {
            return Error::Unsupported { what: format!("the character set {name} (it has {known})") };
        }
        refuse(1115, "42000", format!("Unknown character set: '{name}'; this server has {known}"))
    })
}

pub fn collation_named(name: &str) -> Result<Collation, Error> {
    Collation::named(name).ok_or_else(|| Error::Unsupported { what: format!("COLLATE {name}") })
}
