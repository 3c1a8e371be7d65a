//! The page of a sweep: its verdict, each finding with a sequence diagram, and the grid of requests and failures.
//!
//! It is made from the sweep's `verdict.json`, and has no script.

use crate::page::{STYLE, html};
use serde_json::Value;
use std::collections::BTreeMap;

const OWN_STYLE: &str = include_str!("page/sweep.css");

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> String {
    html(value.as_str().unwrap_or_default())
}

/// A clause as the beginning of a sentence.
fn capital(clause: &Value) -> String {
    let mut sentence = text(clause);
    sentence.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    sentence
}

fn items(title: &str, all: &Value) -> String {
    let items: String = list(all).iter().map(|item| format!("<li>{}.</li>", capital(item))).collect();
    if items.is_empty() { items } else { format!("<section><h2>{title}</h2><ul>{items}</ul></section>\n") }
}

fn message(message: &Value) -> String {
    let skipped = match message["skipped"].as_u64() {
        Some(1) => "<li class=\"note\">1 other request</li>".to_owned(),
        Some(count @ 2..) => format!("<li class=\"note\">{count} other requests</li>"),
        _ => String::new(),
    };
    let (class, run) = if message["run"] == 2 { ("second", "second order, ") } else { ("", "") };
    let (failure, sign) = if message["is_failure"] == true { ("failure", "✘ ") } else { ("", "") };
    let (service, request, answer) =
        (text(&message["service"]), text(&message["request"]), text(&message["answer"]));
    format!(
        "{skipped}<li class=\"{class}\"><div class=\"arrow\"><small>{run}{service}</small> <code>{request}</code></div>\
         <div class=\"arrow back {failure}\">{sign}{answer}</div></li>\n"
    )
}

fn finding((at, finding): (usize, &Value)) -> String {
    let messages: String = list(&finding["sequence"]).iter().map(message).collect();
    let [failure, outcome, reaction, remedy, repeat] =
        ["failure", "outcome", "reaction", "remedy", "repeat"].map(|name| text(&finding[name]));
    let (number, cases) = (at + 1, list(&finding["cases"]).len());
    let others =
        if cases > 1 { format!(" {cases} cases end in this way; this is the first.") } else { String::new() };
    format!(
        "<section id=\"finding-{number}\"><h2>Finding {number}</h2>
<p><b>The harm.</b> If {failure}, {outcome}.</p>
<p><b>The application.</b> {reaction}{others}</p>
<figure class=\"sequence\"><div class=\"lanes\"><span>application</span><span>server</span></div><ol class=\"messages\">
{messages}</ol></figure>
<p><b>The usual remedy.</b> {remedy}</p>
<p>This repeats the case:</p><code class=\"repeat\">{repeat}</code></section>\n"
    )
}

fn cell(case: Option<&Value>, findings: &[Value]) -> String {
    let Some(case) = case else { return "<td></td>".to_owned() };
    let number =
        findings.iter().position(|finding| list(&finding["cases"]).contains(&case["case"])).map(|at| at + 1);
    let shown = match (case["fate"].as_str().unwrap_or_default(), number) {
        (_, Some(number)) => format!("<a href=\"#finding-{number}\">✘ finding {number}</a>"),
        ("sound", _) => "✔".to_owned(),
        ("unconfirmed", _) => "✔ unconfirmed".to_owned(),
        ("not-reached", _) => "? not reached".to_owned(),
        ("left-out", _) => "–".to_owned(),
        _ => "? not tried".to_owned(),
    };
    format!(
        "<td class=\"{}\" title=\"{} {}\">{shown}</td>",
        text(&case["fate"]),
        text(&case["case"]),
        text(&case["why"])
    )
}

/// It has a row for each request of which a case was not left out.
fn grid(sweep: &Value) -> String {
    let mut rows: BTreeMap<u64, Vec<&Value>> = BTreeMap::new();
    for case in list(&sweep["cases"]) {
        case["request"].as_u64().into_iter().for_each(|request| rows.entry(request).or_default().push(case));
    }
    rows.retain(|_, cases| cases.iter().any(|case| case["fate"] != "left-out"));

    let (failures, findings) = (list(&sweep["failures"]), list(&sweep["findings"]));
    let row = |(at, cases): (&u64, &Vec<&Value>)| {
        let request = &sweep["recorded"][*at as usize];
        let case = |failure: &Value| cases.iter().copied().find(|case| case["failure"] == *failure);
        let cells: String = failures.iter().map(|failure| cell(case(failure), findings)).collect();
        let (service, shape) = (text(&request["service"]), text(&request["shape"]));
        format!(
            "<tr><th scope=\"row\"><small>{} {service}</small> <code>{shape}</code></th>{cells}</tr>\n",
            at + 1
        )
    };
    let head: String =
        failures.iter().map(|it| format!("<th scope=\"col\">{}</th>", text(it).replace('-', " "))).collect();
    format!(
        "<div class=\"wide\"><table class=\"sweep\"><thead><tr><th scope=\"col\">request</th>{head}</tr></thead><tbody>\n{}</tbody></table></div>",
        rows.iter().map(row).collect::<String>()
    )
}

pub(crate) fn page(sweep: &Value) -> String {
    let count = |name: &str| sweep["counts"][name].as_u64().unwrap_or_default();
    let [tried, harmful, left_out, not_reached, not_tried] =
        ["tried", "harmful", "left_out", "not_reached", "not_tried"].map(count);
    let [verdict, sentence, covers, outside] =
        ["verdict", "sentence", "services_title", "outside"].map(|name| text(&sweep[name]));
    let (word, grid) = (capital(&sweep["verdict"]), grid(sweep));
    let sentence = if harmful > 0 { format!("harm in {harmful} of {tried} cases") } else { sentence };

    let findings: String = list(&sweep["findings"]).iter().enumerate().map(finding).collect();
    let doubts = items("What the sweep could not see", &sweep["doubts"]);
    let unconfirmed = items(
        "The command fails although its order is stored, so a buyer would order again",
        &sweep["unconfirmed"],
    );
    format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">
<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">
<meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">
<title>A sweep: {word}</title><style>{STYLE}{OWN_STYLE}</style></head><body>
<p class=\"kicker\">A sweep on {covers}</p>
<h1><span class=\"verdict-{verdict}\">{word}:</span> {sentence}.</h1>
<p>Cases: {tried} tried, {harmful} of them harmful; {left_out} left out, {not_reached} not reached, {not_tried} not tried.
Outside this sweep: {outside}.</p>
{findings}{doubts}<section><h2>Each request, and each failure</h2>
<p class=\"note\">✔ the data is sound. – the case is left out. An empty cell is a failure that the request can't have.</p>
{grid}</section>
{unconfirmed}</body></html>\n"
    )
}
