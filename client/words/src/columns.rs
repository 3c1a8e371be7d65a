//! Lays out a run as a table with a column for each session or operation, and a number before each step.

use crate::text::wrap;

/// The width of the table's rules.
pub const RULE_CHARS: usize = TABLE_CHARS - GAP_CHARS;
const TABLE_CHARS: usize = 102;
const NUMBER_CHARS: usize = 6;
const GAP_CHARS: usize = 3;
const INDENT_CHARS: usize = 2;

pub fn wrapped(text: &str, width: usize) -> Vec<String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    wrap(&words.join(" "), width).lines().map(str::to_owned).collect()
}

/// The number of columns.
#[derive(Debug, Clone, Copy)]
pub struct Columns(pub usize);

impl Columns {
    fn width(self) -> usize {
        (TABLE_CHARS - NUMBER_CHARS) / self.0
    }

    /// The first two lines. `numbers` stands above the steps' numbers, and has four letters.
    pub fn head(self, numbers: &str, headings: impl IntoIterator<Item = String>) -> Vec<String> {
        let width = self.width();
        let headings: String = headings.into_iter().map(|heading| format!("{heading:width$}")).collect();
        let rules = vec!["-".repeat(width - GAP_CHARS); self.0].join(&" ".repeat(GAP_CHARS));
        vec![format!("{numbers}  {}", headings.trim_end()), format!("----  {rules}")]
    }

    /// The lines of one cell. Only the first has the number.
    pub fn cell(self, number: Option<usize>, column: usize, text: &str) -> Vec<String> {
        let width = self.width();
        let line = |(at, words): (usize, String)| {
            let number = number.filter(|_| at == 0).map(|it| it.to_string()).unwrap_or_default();
            let indent = column * width + INDENT_CHARS * at.min(1);
            format!("{number:>0$}  {1:indent$}{words}", NUMBER_CHARS - 2, "")
        };
        wrapped(text, width - GAP_CHARS - INDENT_CHARS).into_iter().enumerate().map(line).collect()
    }
}
