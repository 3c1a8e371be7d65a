//! The rows that a write stores, and the templates that put their values into SQL.
//!
//! In a template, `:id2`, `:n2` and `:size2` stand for the values of the second row. `:added2` is the difference
//! between its new `n` and its initial one. `:row2` stands for all its columns, `:values` for a VALUES list of all
//! rows, and `:query` for a query that returns them.

/// A row of the table `t`. Its column `body` has `size` bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Row {
    pub id: i64,
    /// `None` is NULL.
    pub n: Option<i64>,
    pub size: i64,
}

/// Replaces the placeholders by literals.
pub fn with_literals(template: &str, rows: &[Row]) -> String {
    replace(template, rows, literal)
}

/// Replaces the placeholders by `?`, and also returns their values.
pub fn with_parameters(template: &str, rows: &[Row]) -> (String, Vec<Option<i64>>) {
    let mut parameters = Vec::new();
    let text = replace(template, rows, |value| {
        parameters.push(value);
        "?".to_owned()
    });
    (text, parameters)
}

/// The rows as a file for LOAD DATA, with the size in place of the body.
pub fn as_file(rows: &[Row]) -> String {
    let line = |row: &Row| format!("{}\t{}\t{}\n", row.id, literal(row.n).replace("NULL", "\\N"), row.size);
    rows.iter().map(line).collect()
}

fn literal(value: Option<i64>) -> String {
    value.map_or("NULL".to_owned(), |value| value.to_string())
}

fn replace(template: &str, rows: &[Row], mut spell: impl FnMut(Option<i64>) -> String) -> String {
    let template = expand_lists(template);
    let mut parts = template.split(':');
    let mut text = parts.next().unwrap_or_default().to_owned();

    for part in parts {
        let digit_at = part.find(['1', '2', '3']).expect("a placeholder names its row");
        let row = rows[usize::from(part.as_bytes()[digit_at] - b'1')];
        let value = match &part[..digit_at] {
            "id" => Some(row.id),
            "n" => row.n,
            "added" => row.n.map(|n| n - row.id),
            "size" => Some(row.size),
            other => panic!("there is no placeholder :{other}"),
        };
        text += &spell(value);
        text += &part[digit_at + 1..];
    }
    text
}

fn expand_lists(template: &str) -> String {
    let query = "SELECT :id1 AS id, :n1 AS n, REPEAT('x', :size1) AS body \
                 UNION ALL SELECT :row2 UNION ALL SELECT :row3";
    let mut text = template.replace(":query", query).replace(":values", "(:row1), (:row2), (:row3)");

    for row in 1..=3 {
        text = text.replace(&format!(":row{row}"), &format!(":id{row}, :n{row}, REPEAT('x', :size{row})"));
    }
    text
}
