//! One page for the same trial on two stacks: their table, and the whole report of each.

use crate::page::{STYLE, html};

const OWN_STYLE: &str = "
.sides { border-collapse: collapse; width: auto; margin: 1.2rem 0; font-variant-numeric: tabular-nums; }
.sides :is(th, td) { padding: 0.3rem 1.6rem 0.3rem 0; text-align: left; border-bottom: 1px solid var(--line); position: static; overflow-wrap: anywhere; }
.sides tbody th { font-weight: 400; color: var(--soft); white-space: pre-wrap; }
.sides .valid { color: var(--good); font-weight: 700; }
.sides .invalid { color: var(--bad); font-weight: 700; }
summary { cursor: pointer; font-weight: 600; margin: 0.6rem 0; }
iframe { width: 100%; height: 90vh; border: 1px solid var(--line); border-radius: 10px; }";

/// One workload.
pub struct Part {
    /// The first row is the head. Each row has a name, and one cell for each side.
    pub table: Vec<Vec<String>>,
    /// The reports of the two sides.
    pub pages: [String; 2],
}

fn part(Part { table, pages }: &Part) -> String {
    let head: String = table[0].iter().map(|name| format!("<th scope=\"col\">{}</th>", html(name))).collect();
    let cell = |text: &String| {
        let class = ["valid", "invalid"].into_iter().find(|word| word == text).unwrap_or_default();
        format!("<td class=\"{class}\">{}</td>", html(text))
    };
    let row = |row: &Vec<String>| {
        format!(
            "<tr><th scope=\"row\">{}</th>{}</tr>\n",
            html(&row[0]),
            row[1..].iter().map(cell).collect::<String>()
        )
    };
    let report = |(side, page): (&str, &String)| {
        let title = format!("Every request on {side}");
        format!(
            "<details open><summary>{title}</summary><iframe title=\"{title}\" srcdoc=\"{}\"></iframe></details>\n",
            html(page)
        )
    };
    let rows: String = table[1..].iter().map(row).collect();
    let reports: String =
        ["Plait's services", "the real services"].into_iter().zip(pages).map(report).collect();
    format!(
        "<section><table class=\"sides\"><thead><tr>{head}</tr></thead>\n<tbody>{rows}</tbody></table>\n{reports}</section>\n"
    )
}

/// `command` is the trial that ran.
pub fn comparison(command: &str, parts: &[Part]) -> String {
    let (command, parts) = (html(command), parts.iter().map(part).collect::<String>());
    format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">
<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">
<meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'\">
<title>Plait and the real services: {command}</title><style>{STYLE}{OWN_STYLE}</style></head><body>
<h1>Plait and the real services</h1>
<p>Both ran <code>{command}</code>, one after the other, on one machine. One run shows what can happen, and not how often.</p>
{parts}</body></html>\n"
    )
}

#[test]
fn a_users_text_stays_text() {
    let odd = "\"><script>x</script>".to_owned();
    let page =
        comparison(&odd, &[Part { table: vec![vec![odd.clone(); 3]; 2], pages: [odd.clone(), odd.clone()] }]);
    assert!(!page.contains("<script") && page.matches("&quot;&gt;&lt;script").count() == 10, "{page}");
}
