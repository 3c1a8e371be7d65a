//! `LOAD DATA LOCAL INFILE`: its grammar, and the INSERT that it stands for.
//!
//! The statement ends with a reply that asks for the file, and the next request brings it. Its records then become the
//! rows of a long `INSERT IGNORE` or `REPLACE`, a few at a time.

use crate::ddl::refuse;
use crate::ddl::written::text;
use crate::parse::bulk::Bulk;
use crate::parse::cursor::{Cursor, unsupported};
use crate::parse::delimited::{File, Record, WantedFile};
use crate::parse::expression::expression;
use crate::parse::name::TableRef;
use crate::parse::set::user_variable;
use crate::parse::syntax::{Insert, Rows, Syntax, What};
use crate::parse::text::Tokens;
use crate::session::collations::charset_named;
use plait_base::lexer::{Backslash, Kind, Lexer};
use plait_store::{Charset, Error};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use std::fmt::Write as _;
use std::sync::Arc;

/// A statement that waits for its file.
#[derive(Debug)]
pub struct Load {
    table: TableRef,
    replace: bool,
    /// `None` means all columns, in the table's order.
    columns: Option<Vec<String>>,
    mapping: Mapping,
}

/// How the fields of a record become the values of a row.
#[derive(Debug)]
pub struct Mapping {
    charset: Charset,
    /// The number of fields, and the parts of each value; `None` if each column has one field.
    values: Option<(usize, Vec<Vec<Part>>)>,
}

#[derive(Debug)]
enum Part {
    Sql(String),
    /// The field with this number, and what stands for it if the record is too short.
    Field(usize, &'static str),
}

/// Reads the statement. `charset` is that of a file for which it names none.
pub fn parse(
    tokens: &mut Tokens,
    mut charset: Charset,
    backslash: Backslash,
) -> Result<(Load, WantedFile), Error> {
    let p = &mut tokens.parser()?;
    p.want("LOAD DATA")?;
    p.eat_one(&["LOW_PRIORITY", "CONCURRENT"]);
    if !p.eat("LOCAL") {
        return unsupported("LOAD DATA without LOCAL, from a file of the server");
    }
    p.want("INFILE")?;
    let (name, replace) = (p.text()?, p.eat_one(&["REPLACE", "IGNORE"]) == Some("REPLACE"));
    p.want("INTO TABLE")?;
    let table = p.table()?;
    if p.at("PARTITION") {
        return unsupported("PARTITION");
    }
    if p.eat_one(&["CHARACTER SET", "CHARSET"]).is_some() {
        charset = charset_named(&p.name_or_text()?)?;
    }
    let file = format(p, name, charset.bytes_max() > 1, backslash)?;
    let (columns, values) = targets(p)?.unzip();
    p.end().map(|()| (Load { table, replace, columns, mapping: Mapping { charset, values } }, file))
}

fn format(
    p: &mut Parser<'_>,
    name: String,
    unicode: bool,
    backslash: Backslash,
) -> Result<WantedFile, Error> {
    let (field_end, line_end, line_start) = ("\t".into(), "\n".into(), Vec::new());
    let mut it = WantedFile {
        name,
        field_end,
        line_end,
        line_start,
        quote: None,
        escape: (backslash == Backslash::Escape).then_some(b'\\'),
        skipped: 0,
        unicode,
    };
    if p.eat_one(&["FIELDS", "COLUMNS"]).is_some() {
        while let Some(words) =
            p.eat_one(&["TERMINATED BY", "OPTIONALLY ENCLOSED BY", "ENCLOSED BY", "ESCAPED BY"])
        {
            match (words, bytes(p)?) {
                ("TERMINATED BY", bytes) => it.field_end = bytes,
                (_, bytes) if bytes.len() > 1 => {
                    return Err(refuse(
                        1083,
                        "42000",
                        "Field separator argument is not what is expected; check the manual",
                    ));
                }
                ("ESCAPED BY", bytes) => it.escape = bytes.first().copied(),
                (_, bytes) => it.quote = bytes.first().copied(),
            }
        }
    }
    if p.eat("LINES") {
        while let Some(words) = p.eat_one(&["TERMINATED BY", "STARTING BY"]) {
            *(if words == "STARTING BY" { &mut it.line_start } else { &mut it.line_end }) = bytes(p)?;
        }
    }
    if p.eat("IGNORE") {
        it.skipped = p.number()?;
        p.eat_one(&["LINES", "ROWS"]).ok_or_else(|| p.unexpected("LINES"))?;
    }
    if it.field_end.is_empty() || it.line_end.is_empty() || it.field_end == it.line_end {
        return unsupported("LOAD DATA with terminators that are empty or the same");
    }
    Ok(it)
}

fn bytes(p: &mut Parser<'_>) -> Result<Vec<u8>, Error> {
    let Token::HexStringLiteral(digits) = &p.peek_token_ref().token else { return Ok(p.text()?.into()) };
    let bytes = super::column::packed(digits, 16).ok_or_else(|| p.unexpected("hexadecimal digits"))?;
    p.advance_token();
    Ok(bytes)
}

type Targets = (Vec<String>, (usize, Vec<Vec<Part>>));

/// Reads the list of columns and variables, and the SET clause. Returns the columns that get values, and those values.
fn targets(p: &mut Parser<'_>) -> Result<Option<Targets>, Error> {
    if !p.sign_at(0, '(') {
        return if p.at("SET") {
            unsupported("SET in LOAD DATA without a list of columns")
        } else {
            Ok(None)
        };
    }
    let fields =
        p.group(|p| user_variable(p)?.map_or_else(|| p.name().map(Ok), |variable| Ok(Err(variable))))?;
    let named = fields
        .iter()
        .enumerate()
        .filter_map(|(at, field)| Some((field.clone().ok()?, vec![Part::Field(at, "DEFAULT")])));
    let mut values: Vec<(String, Vec<Part>)> = named.collect();
    let assignment = |p: &mut Parser<'_>| {
        let column = p.name()?;
        p.want_sign('=')?;
        Ok((column, parts(&expression(p)?.stored(&[]), &fields)?))
    };
    for (column, value) in if p.eat("SET") { p.list(assignment)? } else { Vec::new() } {
        values.retain(|(known, _)| !known.eq_ignore_ascii_case(&column));
        values.push((column, value));
    }
    let (columns, values) = values.into_iter().unzip();
    Ok(Some((columns, (fields.len(), values))))
}

/// Splits an expression at the variables that stand for fields. In `fields`, a column is `Ok` and a variable is `Err`.
fn parts(sql: &str, fields: &[Result<String, String>]) -> Result<Vec<Part>, Error> {
    let (mut parts, mut copied) = (Vec::new(), 0);
    for token in Lexer::new(sql).filter(|token| matches!(token.kind, Kind::Word | Kind::Name | Kind::Number))
    {
        let (word, before) = (sql[token.start..token.end].trim_matches('`'), &sql[..token.start]);
        let is_variable = before.ends_with('@') && !before.ends_with("@@");
        let is = |field: &Result<String, String>| match field {
            Ok(column) => {
                !is_variable && !sql[token.end..].starts_with('(') && column.eq_ignore_ascii_case(word)
            }
            Err(variable) => is_variable && variable.eq_ignore_ascii_case(word),
        };
        match fields.iter().rposition(is) {
            None => {}
            Some(_) if !is_variable => {
                return unsupported("a column in the SET of LOAD DATA; read its field into a variable");
            }
            Some(at) => {
                parts.extend([Part::Sql(sql[copied..token.start - 1].into()), Part::Field(at, "NULL")]);
                copied = token.end;
            }
        }
    }
    parts.push(Part::Sql(sql[copied..].into()));
    Ok(parts)
}

impl Load {
    /// The statement that inserts the file's records. A client's file cannot be stopped halfway, so as in MySQL bad values
    /// and duplicates are warnings.
    pub fn with(self, file: Arc<File>) -> Syntax {
        let Load { table, replace, columns, mapping } = self;
        let (rows, on_duplicate) = (Rows::Bulk(Bulk::File(file, mapping)), Vec::new());
        let insert =
            Insert { table, columns, by_name: false, rows, alias: None, replace, ignore: true, on_duplicate };
        Syntax::of(What::Insert(Box::new(insert)))
    }
}

impl Mapping {
    /// The number of fields that a record should have, if a row has `width` values.
    pub fn fields(&self, width: usize) -> usize {
        self.values.as_ref().map_or(width, |(fields, _)| *fields)
    }

    /// Writes a record as a row of VALUES.
    pub fn row(&self, record: &Record, width: usize) -> String {
        let field = |at: usize, missing: &str| {
            record.get(at).map_or_else(|| missing.to_owned(), |field| self.literal(field.as_deref()))
        };
        let part = |part: &Part| match part {
            Part::Sql(sql) => sql.clone(),
            Part::Field(at, missing) => format!(" {} ", field(*at, missing)),
        };
        let values: Vec<String> = match &self.values {
            None => (0..width).map(|at| field(at, "DEFAULT")).collect(),
            Some((_, values)) => values.iter().map(|parts| parts.iter().map(part).collect()).collect(),
        };
        format!("({})", values.join(","))
    }

    fn literal(&self, field: Option<&[u8]>) -> String {
        let Some(bytes) = field else { return "NULL".into() };
        let hex = |prefix: &str| {
            bytes.iter().fold(format!("{prefix}x'"), |mut out, byte| {
                let _ = write!(out, "{byte:02x}");
                out
            }) + "'"
        };
        match (std::str::from_utf8(bytes), self.charset) {
            (Ok(plain), _) if plain.is_ascii() => text(plain),
            (_, Charset::Latin1) => hex("_latin1 "),
            (Err(_), _) | (_, Charset::Binary) => hex("_binary "),
            (Ok(plain), _) => format!("_utf8mb4 {}", text(plain)),
        }
    }
}
