//! Joins the nodes' trails into one list of writes, each with the times of its stages on every node.

use crate::text::counted;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The table and the statement for a write whose path is shown.
pub const PATH_TABLE: &str = "CREATE TABLE IF NOT EXISTS plait_path (id INT PRIMARY KEY, n BIGINT)";
pub const ONE_WRITE: &str = "INSERT INTO plait_path VALUES (1, 1) ON DUPLICATE KEY UPDATE n = n + 1";
/// Number of writes on a ribbon.
pub const RIBBON: usize = 32;
/// Number of writes that are shown for a node that is further behind than a ribbon is long.
const BEHIND: usize = 6;
const REFUSED: usize = 4;
const STAGES: [&str; 4] = ["logged", "durable", "committed", "applied"];

/// The copies of one write on the three nodes.
type Copies<'a> = [Option<&'a Value>; 3];

fn join<'a>(trails: &'a [Value; 3], list: &str) -> BTreeMap<u64, Copies<'a>> {
    let mut all: BTreeMap<u64, Copies<'a>> = BTreeMap::new();
    for (node, trail) in trails.iter().enumerate() {
        for write in trail[list].as_array().into_iter().flatten() {
            all.entry(write["seqno"].as_u64().unwrap_or_default()).or_default()[node] = Some(write);
        }
    }
    all
}

/// Returns whether Plait keeps this table for itself: for named locks, for the check at a start, or hidden.
pub fn is_own_table(stored_name: &str) -> bool {
    stored_name.starts_with('\0') || ["plait$locks", "plait_ready"].contains(&stored_name)
}

/// The stored name of the write's table, if a node still knows it.
fn table_of<'a>(copies: &Copies<'a>) -> Option<&'a str> {
    copies.iter().flatten().find_map(|copy| copy["table"].as_str())
}

/// Returns whether the write is a client's transaction. Only then does a refusal in the log mean a conflict.
///
/// The nodes race to propose their versions, and repeat their own writes when one loses. A refused definition or change of
/// the files is often a success for its client, as with `IF NOT EXISTS` or `mkdir -p`.
fn is_transaction(copies: &Copies<'_>) -> bool {
    let has_its_kind =
        |copy: &&Value| copy["room"] == "store" && (copy["kind"] == "rows" || copy["kind"] == "other");
    copies.iter().flatten().any(has_its_kind) && !table_of(copies).is_some_and(is_own_table)
}

/// The service of a write, and its content in words.
fn describe(first: &Value, stored_name: Option<&str>) -> (&'static str, String) {
    let table = stored_name.unwrap_or("a dropped table").replace('\0', ".");
    match (first["room"].as_str(), first["kind"].as_str()) {
        (Some("cache"), _) => ("cache", "a batch of the cache's changes".to_owned()),
        (Some("files"), _) => ("files", "a change of the files".to_owned()),
        _ if stored_name.is_some_and(is_own_table) => ("database", "a record of Plait's own".to_owned()),
        (_, Some("rows")) => {
            ("database", format!("{} of {table}", counted(first["rows"].as_u64().unwrap_or_default(), "row")))
        }
        (_, Some("ids")) => ("database", format!("a block of ids for {table}")),
        (_, Some("definition")) => ("database", "a definition, or the nodes' versions".to_owned()),
        _ => ("database", "a transaction that changes no row".to_owned()),
    }
}

/// One write for the page. Its times are microseconds after the earliest of them.
fn write(copies: &Copies<'_>) -> Value {
    let known = || copies.iter().flatten();
    let first = known().next().expect("some node has it");
    let of_origin = |name: &str| known().find_map(|copy| copy[name].as_u64());
    let times = known().flat_map(|copy| STAGES.map(|stage| copy[stage].as_u64())).chain([of_origin("asked")]);
    let zero = times.flatten().min().unwrap_or_default();
    let since = |time: Option<u64>| time.map(|time| time.saturating_sub(zero));

    let (service, mut what) = describe(first, table_of(copies));
    let mut refusal = first["refusal"].as_str();
    if refusal.is_some() && !is_transaction(copies) {
        what += ". It changed nothing";
        refusal = None;
    }

    json!({
        "seqno": first["seqno"], "entry": first["index"], "origin": first["origin"], "service": service, "what": what,
        "refusal": refusal, "asked": since(of_origin("asked")), "answered": since(of_origin("answered")),
        "stages": copies.map(|copy| copy.map(|copy| STAGES.map(|stage| since(copy[stage].as_u64())))),
    })
}

/// The write with this seqno, if a node still has it in its trail.
pub fn one(trails: &[Value; 3], seqno: u64) -> Option<Value> {
    join(trails, "operations").get(&seqno).map(write)
}

/// The newest writes; the last writes of each node that has none of those; and the newest refused transactions.
pub fn log(trails: &[Value; 3]) -> Value {
    let all = join(trails, "operations");
    let newest: Vec<&Copies<'_>> = all.values().skip(all.len().saturating_sub(RIBBON)).collect();
    let behind = [0, 1, 2].map(|node| {
        let own: Vec<&Copies<'_>> = all.values().filter(|copies| copies[node].is_some()).collect();
        let is_behind = newest.iter().all(|copies| copies[node].is_none());
        own[own.len().saturating_sub(if is_behind { BEHIND } else { 0 })..]
            .iter()
            .map(|copies| write(copies))
            .collect::<Value>()
    });
    let refused = join(trails, "refused").into_values().rev().filter(is_transaction);
    let refused: Value = refused.take(REFUSED).map(|copies| write(&copies)).collect();
    json!({ "writes": newest.into_iter().map(write).collect::<Value>(), "behind": behind, "refused": refused })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trail(seqnos: std::ops::Range<u64>, asked: Option<u64>) -> Value {
        let one = |n| json!({ "seqno": n, "room": "store", "kind": "rows", "table": "t", "rows": 2, "asked": asked, "applied": 900 });
        json!({ "operations": seqnos.map(one).collect::<Value>() })
    }

    #[test]
    fn the_ribbons_share_their_writes_and_a_node_that_is_behind_keeps_its_own() {
        let log = log(&[trail(100..132, Some(700)), trail(98..130, None), trail(0..32, None)]);
        let newest = &log["writes"][RIBBON - 1];
        assert_eq!(
            (&newest["seqno"], &newest["what"], &newest["asked"]),
            (&json!(131), &json!("2 rows of t"), &json!(0))
        );
        assert_eq!(newest["stages"], json!([[null, null, null, 200], null, null]));
        assert_eq!((&log["behind"][1], &log["behind"][2][BEHIND - 1]["seqno"]), (&json!([]), &json!(31)));
    }

    #[test]
    fn only_a_transaction_of_a_client_is_shown_as_refused() {
        for (room, kind, table, is_shown) in [
            ("store", "rows", Some("t"), true),
            ("store", "rows", None, true),
            ("store", "other", None, true),
            ("store", "definition", None, false),
            ("store", "ids", Some("t"), false),
            ("store", "rows", Some("plait_ready"), false),
            ("store", "rows", Some("plait$locks"), false),
            ("store", "rows", Some("\0marks"), false),
            ("files", "other", None, false),
        ] {
            let write = json!({ "seqno": 1, "room": room, "kind": kind, "table": table, "refusal": "why" });
            let log = log(&[json!({ "operations": [write], "refused": [write] }), Value::Null, Value::Null]);

            assert_eq!(log["writes"][0]["refusal"] == "why", is_shown, "{write}");
            assert_eq!(log["refused"] != json!([]), is_shown, "{write}");
        }
    }
}
