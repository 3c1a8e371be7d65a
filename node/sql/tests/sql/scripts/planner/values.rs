//! Draws tables with columns of any type, their keys, and values that are hard for a key.

use super::Draw;

/// The kinds of values. A column holds one kind, and is compared with all of them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Number,
    Moment,
    Text,
    Bytes,
}

/// The types, with `#` in the place of a collation.
const TYPES: [(&str, Kind); 32] = [
    ("TINYINT", Kind::Number),
    ("INT", Kind::Number),
    ("INT UNSIGNED", Kind::Number),
    ("BIGINT", Kind::Number),
    ("BIGINT UNSIGNED", Kind::Number),
    ("DECIMAL(6,2)", Kind::Number),
    ("DECIMAL(30,0)", Kind::Number),
    ("FLOAT", Kind::Number),
    ("FLOAT(6,2)", Kind::Number),
    ("DOUBLE", Kind::Number),
    ("BIT(8)", Kind::Number),
    ("YEAR", Kind::Number),
    ("DATE", Kind::Moment),
    ("DATETIME", Kind::Moment),
    ("DATETIME(3)", Kind::Moment),
    ("TIMESTAMP", Kind::Moment),
    ("TIME", Kind::Moment),
    ("TIME(2)", Kind::Moment),
    ("CHAR(8) #", Kind::Text),
    ("VARCHAR(8) #", Kind::Text),
    ("VARCHAR(9) #", Kind::Text),
    ("VARCHAR(10) #", Kind::Text),
    ("VARCHAR(11) #", Kind::Text),
    ("VARCHAR(12) #", Kind::Text),
    ("TEXT #", Kind::Text),
    ("VARCHAR(8) COLLATE utf8mb4_bin", Kind::Text),
    ("VARCHAR(8) COLLATE latin1_german2_ci", Kind::Text),
    ("ENUM('ss', '2', 'a', '') #", Kind::Text),
    ("SET('ss', '2', 'a') #", Kind::Text),
    ("BINARY(4)", Kind::Bytes),
    ("VARBINARY(6)", Kind::Bytes),
    ("BLOB", Kind::Bytes),
];

const COLLATIONS: [&str; 13] = [
    "utf8mb4_bin",
    "utf8mb4_0900_bin",
    "utf8mb4_general_ci",
    "utf8mb4_unicode_ci",
    "utf8mb4_unicode_520_ci",
    "utf8mb4_0900_ai_ci",
    "utf8mb4_0900_as_cs",
    "utf8mb4_czech_ci",
    "utf8mb4_danish_ci",
    "utf8mb4_lithuanian_ci",
    "utf8mb4_german2_ci",
    "utf8mb4_da_0900_ai_ci",
    "utf8mb4_de_pb_0900_ai_ci",
];

/// In each list, values are close to each other, or equal after a conversion.
const NUMBERS: [&[&str]; 5] = [
    &["0", "1", "2", "3", "0", "1", "2", "-1", "2.0", "2e0", "'2'", "' 2'", "'2x'", "0x02"],
    &["0.1", "0.10", "1e-1", "2.5", "2.499", "2.505", "-0.5", "-0e0", "0", "'0.1'", "'25e-1'", "3"],
    &["127", "128", "-128", "255", "256", "70", "24", "2024", "1970", "'24'", "'0'", "0", "2024.4"],
    &[
        "9007199254740992",
        "9007199254740993",
        "9007199254740992e0",
        "'9007199254740993'",
        "16777217",
        "16777216",
    ],
    &[
        "9223372036854775807",
        "9223372036854775808",
        "18446744073709551615",
        "-9223372036854775808",
        "1e19",
        "-1",
    ],
];
const MOMENTS: [&[&str]; 3] = [
    &[
        "'2024-02-29'",
        "'2024-02-29 00:00:00'",
        "'2024-02-29 00:00:00.4'",
        "'2024-2-28 23:59:59.9996'",
        "20240229",
    ],
    &[
        "'2024-03-01 10:00:00'",
        "'2024-03-01'",
        "'0000-00-00'",
        "'2024-02-30'",
        "'2024-00-00'",
        "'1969-01-01'",
        "''",
    ],
    &[
        "'10:00:00'",
        "'10:00:00.004'",
        "'-10:00:00'",
        "'100:00:00'",
        "'9:59:59.999'",
        "100000",
        "'900:00:00'",
        "0",
    ],
];
const BYTES: [&str; 12] =
    ["''", "'a'", "'a '", "'A'", "'ab'", "'abc'", "x'6100'", "x'61000000'", "x'61ff'", "x'ff'", "'ß'", "'2'"];
/// In each list, some collation finds spellings equal, or cuts through one.
const LETTERS: [&[&str]; 10] = [
    &["ss", "ß", "SS", "s"],
    &["e", "é", "e\u{301}", "E"],
    &["", "\u{ad}", "\u{1}", "\u{200b}\u{200b}"],
    &["ch", "CH", "c"],
    &["aa", "å", "a\u{30a}"],
    &["ae", "ä", "æ"],
    &[" ", "\t", " \t", "", "\u{a0}"],
    &["ffi", "ﬃ", "fﬁ"],
    &["a", "A", "b"],
    &["2", "2", "02"],
];

pub struct Column {
    pub name: &'static str,
    pub kind: Kind,
    /// The type, as CREATE TABLE has it.
    pub declared: String,
    /// The expression of its functional key, if it gets one, with `#` in the place of the column.
    pub expression: &'static str,
    /// The literals that most rows and operands have.
    usual: Vec<String>,
}

/// Expressions for a functional key, with `#` in the place of a column of this type.
fn expressions(declared: &str, kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::Number => {
            &["# + 1", "# * 0.5", "# / 3", "# DIV 2", "# - 1", "# % 7", "# + 1e0", "COALESCE(#, 2)"]
        }
        Kind::Moment if declared.starts_with("DATE") => &["YEAR(#)", "DATE(#)", "TIME(#)", "# + 0"],
        Kind::Moment => &["# IS NULL"],
        Kind::Text | Kind::Bytes if ["TEXT", "BLOB"].contains(&&declared[..4]) => &["LENGTH(#)"],
        Kind::Text | Kind::Bytes => {
            &["LEFT(#, 2)", "LOWER(#)", "CONCAT(#, ' ')", "COALESCE(#, 'a')", "TRIM(#)"]
        }
    }
}

impl Draw {
    /// Literals of one kind that are close to each other.
    fn neighbours(&mut self, kind: Kind, count: usize) -> Vec<String> {
        let list = match kind {
            Kind::Number => NUMBERS[self.below(NUMBERS.len())],
            Kind::Moment => MOMENTS[self.below(MOMENTS.len())],
            Kind::Bytes => &BYTES,
            Kind::Text => {
                let word: Vec<_> = (0..=self.below(3)).map(|_| LETTERS[self.below(LETTERS.len())]).collect();
                let spell = |_| format!("'{}'", word.iter().map(|it| self.one(it)).collect::<String>());
                return (0..count).map(spell).collect();
            }
        };
        (0..count).map(|_| self.one(list).into()).collect()
    }

    pub fn columns(&mut self) -> Vec<Column> {
        let collation = format!("COLLATE {}", self.one(&COLLATIONS));
        let column = |name| {
            let (declared, kind) = TYPES[self.below(TYPES.len())];
            let usual = [self.neighbours(kind, 5), self.neighbours(kind, 4)].concat();
            let expression = self.one(expressions(declared, kind));
            Column { name, kind, declared: declared.replace('#', &collation), expression, usual }
        };
        ["a", "b", "c"].map(column).into()
    }

    /// A literal to store in a column, or to compare with it.
    pub fn literal_for(&mut self, column: &Column) -> String {
        let kind = match self.below(16) {
            0 => return "NULL".into(),
            1 => column.kind,
            2 => [Kind::Number, Kind::Moment, Kind::Text, Kind::Bytes][self.below(4)],
            _ => return column.usual[self.below(column.usual.len())].clone(),
        };
        self.neighbours(kind, 1).remove(0)
    }

    fn key_part(&mut self, column: &Column) -> String {
        let is_long = ["TEXT", "BLOB"].iter().any(|name| column.declared.starts_with(name));
        let may_cut = ["CHAR(", "BINARY("].iter().any(|name| column.declared.contains(name));
        if is_long || (may_cut && self.below(3) > 0) {
            format!("{}({})", column.name, 1 + self.below(3))
        } else {
            format!("{}{}", column.name, self.one(&["", "", "", " DESC"]))
        }
    }

    /// The keys of a table that has `id` and `n` besides these columns.
    pub fn keys(&mut self, columns: &[Column]) -> String {
        let mut keys = Vec::new();
        for (at, column) in columns.iter().enumerate() {
            let first = self.key_part(column);
            let second = self.key_part(&columns[(at + 1) % columns.len()]);
            keys.push(match self.below(9) {
                0 | 1 => format!("KEY ({first})"),
                2 | 3 => format!("KEY ({first}, {second})"),
                4 => format!("KEY (n, {first})"),
                5 | 6 => format!("KEY ({first}, n), KEY (({}))", column.expression.replace('#', column.name)),
                7 if at == 0 => format!("UNIQUE ({first})"),
                _ => format!("UNIQUE ({first}, {second})"),
            });
        }

        let first = self.key_part(&columns[0]);
        keys.push(match self.below(8) {
            0 => format!("PRIMARY KEY ({first}, id)"),
            1 => format!("PRIMARY KEY ({first})"),
            2 => "UNIQUE (id)".into(),
            _ => "PRIMARY KEY (id)".into(),
        });
        keys.join(", ")
    }
}
