//! The page of a sweep: its verdict, each finding with a sequence diagram, and the grid of requests and failures.
//!
//! It is made from the sweep's `verdict.json`, and has no script.

use crate::page::{STYLE, html};
use serde_json::Value;
use std::collections::BTreeMap;

const OWN_STYLE: &str = include_str!("page/sweep.css");
const REQUEST_CHARS_MAX: usize = 90;

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> String {
    html(value.as_str().unwrap_or_default())
}

/// A sentence in which backticks enclose code.
fn prose(value: &Value) -> String {
    let part = |(at, part): (usize, &str)| {
        if at % 2 == 1 { format!("<code>{part}</code>") } else { part.to_owned() }
    };
    text(value).split('`').enumerate().map(part).collect()
}

/// The beginning of a request. The whole text is its title.
fn statement(shape: &Value) -> String {
    let whole = shape.as_str().unwrap_or_default();
    match whole.char_indices().nth(REQUEST_CHARS_MAX) {
        Some((end, _)) => format!("<span title=\"{}\">{}…</span>", html(whole), html(&whole[..end])),
        None => html(whole),
    }
}

/// A clause as the beginning of a sentence.
fn capital(clause: &Value) -> String {
    let mut sentence = prose(clause);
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
    let event = message["event"]
        .as_str()
        .map(|it| format!("<li class=\"event\">✘ {}</li>", html(it)))
        .unwrap_or_default();
    let lost = if message["is_answered"] == false { " lost" } else { "" };
    let (class, run) = if message["run"] == 2 { ("second", "second order, ") } else { ("", "") };
    let (failure, sign) = if message["is_failure"] == true { ("failure", "✘ ") } else { ("", "") };
    let (service, request, answer) =
        (text(&message["service"]), statement(&message["request"]), prose(&message["answer"]));
    let asked = format!("<small>{run}{service}</small> <code>{request}</code>");
    let lane = message["lane"].as_u64().unwrap_or(1);

    let arrows = if message["has_arrived"] == false {
        format!("<div class=\"arrow failure lost\">{asked}</div><div class=\"remark\">{sign}{answer}</div>")
    } else {
        format!(
            "<div class=\"arrow\">{asked}</div><div class=\"arrow back {failure}{lost}\">{sign}{answer}</div>"
        )
    };
    format!("{skipped}{event}<li class=\"{class}\" style=\"--lane: {lane}\">{arrows}</li>\n")
}

/// A sequence diagram, with a lane for each connection.
fn diagram(sequence: &[Value]) -> String {
    let lanes: BTreeMap<u64, &Value> =
        sequence.iter().map(|it| (it["lane"].as_u64().unwrap_or(1), it)).collect();
    let lane = |(number, message): (&u64, &&Value)| {
        format!(
            "<span class=\"lane\" style=\"--lane: {number}\">{}<br><small>{} {number}</small></span>",
            text(&message["client"]),
            text(&message["service"])
        )
    };
    format!(
        "<div class=\"wide\"><figure class=\"sequence\" style=\"--lanes: {}\">{}<span class=\"server\">server</span><ol class=\"messages\">\n{}</ol></figure></div>",
        lanes.len(),
        lanes.iter().map(lane).collect::<String>(),
        sequence.iter().map(message).collect::<String>()
    )
}

/// The requests of a finding or a group: the two columns of a race, or else a sequence diagram.
fn requests(of: &Value) -> String {
    match (text(&of["table"]), list(&of["sequence"])) {
        (table, []) if table.is_empty() => table,
        (table, []) => format!("<pre class=\"wide\">{table}</pre>"),
        (_, sequence) => diagram(sequence),
    }
}

/// It is left out if it has no text.
fn paragraph(title: &str, text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("<p><b>{title}.</b> {text}</p>\n") }
}

fn measures(all: &Value) -> String {
    list(all).iter().map(prose).collect::<Vec<_>>().join("; ")
}

fn harmless(situations: &[Value]) -> String {
    let one = |it: &Value| {
        let faults: Vec<String> = list(&it["faults"]).iter().map(text).collect();
        format!("{}: {}.", capital(&it["situation"]), faults.join(", "))
    };
    situations.iter().map(one).collect::<Vec<_>>().join(" ")
}

fn differences(groups: &[Value]) -> String {
    let group = |group: &Value| {
        let example = match list(&group["cases"]).len() {
            0 => String::new(),
            count => format!(
                "<br>Cases: {count}, such as if {}.<code class=\"repeat\">{}</code>",
                prose(&group["failure"]),
                text(&group["repeat"])
            ),
        };
        let cause = match prose(&group["cause"]) {
            cause if cause.is_empty() => cause,
            cause => format!("The cause: {cause}. "),
        };

        let diagram = if group["state"] == "to-review" { requests(group) } else { String::new() };
        paragraph(
            &capital(&group["state"]).replace('-', " "),
            &format!("{}. {cause}{}{example}", prose(&group["effect"]), prose(&group["advice"])),
        ) + &diagram
    };
    let all: String = groups.iter().map(group).collect();
    if all.is_empty() {
        all
    } else {
        format!("<section id=\"effects\"><h2>Unusual effects</h2>{all}</section>\n")
    }
}

fn finding((at, finding): (usize, &Value)) -> String {
    let (diagram, repeat) = (requests(finding), text(&finding["repeat"]));
    let [failure, outcome, reaction] = ["failure", "outcome", "reaction"].map(|name| prose(&finding[name]));
    let accept = text(&finding["accept"]);
    let effect = paragraph("The effect", &measures(&finding["effect"]));
    let remedy = paragraph("The usual remedy", &text(&finding["remedy"]));
    let rows: String = list(&finding["rows"]).iter().map(|run| format!("<li>{}</li>", prose(run))).collect();
    let rows =
        if rows.is_empty() { rows } else { format!("<p><b>The rows that differ.</b></p><ul>{rows}</ul>") };
    let (number, cases) = (at + 1, list(&finding["cases"]).len());
    let others =
        if cases > 1 { format!(" {cases} cases end in this way; this is the first.") } else { String::new() };
    let application = paragraph("The application", &(reaction + &others));
    format!(
        "<section id=\"finding-{number}\"><h2>Finding {number}</h2>
<p><b>The harm.</b> If {failure}, {outcome}.</p>
{effect}{application}{diagram}{rows}
{remedy}<p>This repeats the case:</p><code class=\"repeat\">{repeat}</code>
<p>To live with it, add this line to the accepted file:</p><code class=\"repeat\">{accept}</code></section>\n"
    )
}

fn cell(case: Option<&Value>, findings: &[Value]) -> String {
    let Some(case) = case else { return "<td></td>".to_owned() };
    let number =
        findings.iter().position(|finding| list(&finding["cases"]).contains(&case["case"])).map(|at| at + 1);
    let shown = match (case["fate"].as_str().unwrap_or_default(), number) {
        (_, Some(number)) => format!("<a href=\"#finding-{number}\">✘ finding {number}</a>"),
        ("sound", _) => "✔".to_owned(),
        ("unconfirmed", _) => "✔ stored".to_owned(),
        ("differs", _) => "<a href=\"#effects\">≠ differs</a>".to_owned(),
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
    if rows.is_empty() {
        return String::new();
    }

    let (mut failures, findings) = (list(&sweep["failures"]).to_vec(), list(&sweep["findings"]));
    failures.retain(|failure| rows.values().flatten().any(|case| case["failure"] == *failure));
    let row = |(at, cases): (&u64, &Vec<&Value>)| {
        let request = &sweep["recorded"][*at as usize];
        let case = |failure: &Value| cases.iter().copied().find(|case| case["failure"] == *failure);
        let cells: String = failures.iter().map(|failure| cell(case(failure), findings)).collect();
        let (service, shape) = (text(&request["service"]), statement(&request["shape"]));
        let subject = request["commits"]
            .as_str()
            .map(|_| format!(" of <code>{}</code>", statement(&request["commits"])))
            .unwrap_or_default();
        let branch = match cases[0]["branch"].as_str() {
            Some("first") => ", first order",
            Some("next") => ", order after another",
            _ => "",
        };
        format!(
            "<tr><th scope=\"row\"><small>{} {service}{branch}</small> <code>{shape}</code>{subject}</th>{cells}</tr>\n",
            at + 1
        )
    };
    let head: String =
        failures.iter().map(|it| format!("<th scope=\"col\">{}</th>", text(it).replace('-', " "))).collect();
    format!(
        "<section><h2>Each request, and each failure</h2>
<p class=\"note\">✔ the data is sound. – the case is left out. An empty cell is a fault that a sweep does not make at this request.</p>
<div class=\"wide\"><table class=\"sweep\"><thead><tr><th scope=\"col\">request</th>{head}</tr></thead><tbody>\n{}</tbody></table></div></section>",
        rows.iter().map(row).collect::<String>()
    )
}

/// It has a row for each race of two operations that was not left out, and a line for each error that only races cause.
fn races(sweep: &Value) -> String {
    let findings = list(&sweep["findings"]);
    let tried =
        list(&sweep["cases"]).iter().filter(|case| case["race"].is_string() && case["fate"] != "left-out");
    let rows: String = tried
        .map(|case| {
            format!(
                "<tr><th scope=\"row\">{}</th>{}</tr>\n",
                capital(&case["race"]),
                cell(Some(case), findings)
            )
        })
        .collect();
    if rows.is_empty() {
        return rows;
    }

    let error = |it: &Value| {
        paragraph(
            &format!("Error: {}", text(&it["error"])),
            &format!("Races: {}. {}.", it["races"], capital(&it["example"])),
        )
    };
    let errors: String = list(&sweep["errors"]).iter().map(error).collect();
    format!(
        "<section><h2>Each race</h2>{errors}<div class=\"wide\"><table class=\"sweep\"><tbody>\n{rows}</tbody></table></div></section>\n"
    )
}

pub(crate) fn page(sweep: &Value) -> String {
    let count = |name: &str| sweep["counts"][name].as_u64().unwrap_or_default();
    let [tried, harmful, left_out, not_reached, not_tried] =
        ["tried", "harmful", "left_out", "not_reached", "not_tried"].map(count);
    let [verdict, sentence, covers] =
        ["verdict", "sentence", "services_title"].map(|name| prose(&sweep[name]));
    let (word, grid) = (capital(&sweep["verdict"]), races(sweep) + &grid(sweep));
    let sentence = if harmful > 0 { format!("harm in {harmful} of {tried} cases") } else { sentence };

    let findings: String = list(&sweep["findings"]).iter().enumerate().map(finding).collect();
    let (usual, differences) =
        (paragraph("The usual effect", &measures(&sweep["usual"])), differences(list(&sweep["differences"])));
    let varying = paragraph("Values that vary without a fault", &measures(&sweep["varying"]));
    let harmless = paragraph("Tried without harm", &harmless(list(&sweep["harmless"])));
    let outside = paragraph("Not tried", &capital(&sweep["outside"]));
    let late = items("The order is stored only after its run", &sweep["stored_late"]);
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
<p>Cases: {tried} tried, {harmful} of them harmful; {left_out} left out, {not_reached} not reached, {not_tried} not tried.</p>
{harmless}{outside}{usual}{varying}{findings}{differences}{doubts}{grid}
{unconfirmed}{late}</body></html>\n"
    )
}
