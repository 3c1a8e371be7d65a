//! Joins the page's markup, style and scripts into one HTML document that asks nothing of other hosts.
//!
//! The scripts are modules, so that the linter and the type checker can follow their imports. Here they become one
//! module: each `import` is one line and is dropped, and the files stand in the order of their dependencies.

use crate::feed::Cursor;
use crate::watch::Watch;
use base64::Engine;
use plait_project::environment::Project;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const MARKUP: &str = include_str!("../page/index.html");
const STYLES: [&str; 2] = [include_str!("../page/style.css"), include_str!("../page/picture.css")];
const SCRIPTS: [&str; 24] = [
    include_str!("../page/dom.js"),
    include_str!("../page/source.js"),
    include_str!("../page/commands.js"),
    include_str!("../page/views.js"),
    include_str!("../page/timeline.js"),
    include_str!("../page/banner.js"),
    include_str!("../page/units.js"),
    include_str!("../page/machine.js"),
    include_str!("../page/picture.js"),
    include_str!("../page/wires.js"),
    include_str!("../page/dots.js"),
    include_str!("../page/request.js"),
    include_str!("../page/seen.js"),
    include_str!("../page/shop.js"),
    include_str!("../page/site.js"),
    include_str!("../page/environments.js"),
    include_str!("../page/path.js"),
    include_str!("../page/ribbons.js"),
    include_str!("../page/stories.js"),
    include_str!("../page/load.js"),
    include_str!("../page/sql.js"),
    include_str!("../page/risks.js"),
    include_str!("../page/labs.js"),
    include_str!("../page/main.js"),
];

/// True for an import, and for a line that is one comment. The types in those are a fifth of the scripts.
fn is_left_out(line: &str) -> bool {
    let text = line.trim_start();
    let is_block_comment = text.starts_with("/**") && text.find("*/") == Some(text.len() - 2);
    line.starts_with("import ") || text.starts_with("//") || is_block_comment
}

fn document(connect: &str, recording: &str) -> String {
    let lines = SCRIPTS.iter().flat_map(|script| script.lines()).filter(|line| !is_left_out(line));
    let script: String =
        lines.flat_map(|line| [line.strip_prefix("export ").unwrap_or(line), "\n"]).collect();
    let style = STYLES.concat().replace('\r', "");
    let hash = |text: &str| base64::engine::general_purpose::STANDARD.encode(Sha256::digest(text));
    let policy = format!(
        "default-src 'none'; script-src 'sha256-{}'; style-src 'sha256-{}'; img-src data:; connect-src {connect}; base-uri 'none'; form-action 'none'",
        hash(&script),
        hash(&style)
    );
    // The recording comes last, so that its text is not searched for places. It can't close its element.
    let parts = [
        ("[[policy]]", policy),
        ("[[style]]", style),
        ("[[script]]", script),
        ("[[recording]]", recording.replace('<', "\\u003c")),
    ];
    parts.iter().fold(MARKUP.to_owned(), |page, (place, text)| page.replacen(place, text, 1))
}

pub fn live() -> String {
    document("'self'", "null")
}

/// The facts that a page needs before its first frame.
pub fn hello(watch: &Watch) -> Value {
    let (place, is_deployed) = (&watch.ctx.place, Project::of(&watch.ctx).is_some());
    let nodes = plait_control::cluster::slots(place).len();
    json!({ "name": place.name, "is_lab": place.lab().exists(), "is_environment": is_deployed, "nodes": nodes, "buttons": {}, "points": [] })
}

/// A page that plays all frames of the history. It has no token, and can send no request.
pub fn recording(watch: &Watch) -> String {
    let seen = watch.seen();
    let all = seen.history.frames();
    let frames: Vec<String> = all
        .iter()
        .enumerate()
        .map(|(at, frame)| frame.json(at.checked_sub(1).map(|before| &all[before])))
        .collect();
    let (hello, events) = (hello(watch), json!(seen.feed.after(&mut Cursor::default())));
    let (stories, job) = (seen.feed.stories(), seen.job.as_deref().unwrap_or("null"));
    let requests = seen.shop.after(&mut 0).unwrap_or_else(|| "[]".to_owned());
    let data = format!(
        "{{\"hello\":{hello},\"events\":{events},\"stories\":{stories},\"job\":{job},\"requests\":{requests},\"frames\":[{}]}}",
        frames.join(",")
    );
    document("'none'", &data)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_names_no_other_host_and_never_turns_text_into_markup() {
        let page = live().replace("http://www.w3.org/2000/svg", "");
        for word in
            ["http://", "https://", "innerHTML", "outerHTML", "insertAdjacentHTML", "@import", "[[script]]"]
        {
            assert!(!page.contains(word), "{word}");
        }
        assert_eq!(document("'none'", "\"</script><!--[[script]]\"").matches("</script>").count(), 2);
    }
}
