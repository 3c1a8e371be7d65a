//! `EXPLAIN FORMAT=JSON`: the facts of the table, nested as in version 1 of MySQL's format. It has no costs.

use crate::plan::explain::{FILESORT, Line, Select, TEMPORARY};
use serde_json::{Map, Value, json};

pub fn text(select: &Select, subqueries: &[Select]) -> String {
    let mut block = query_block(select);
    if !subqueries.is_empty() {
        block["attached_subqueries"] = subqueries.iter().map(nested).collect();
    }
    format!("{:#}", json!({ "query_block": block }))
}

fn nested(select: &Select) -> Value {
    json!({ "dependent": select.kind.starts_with("DEPENDENT"), "query_block": query_block(select) })
}

fn query_block(select: &Select) -> Value {
    let has = |remark| select.lines.iter().any(|line| line.extra.contains(&remark));
    let tables: Vec<_> =
        select.lines.iter().filter(|it| it.table.is_some()).map(|it| json!({ "table": table(it) })).collect();
    let mut body = match &tables[..] {
        [] => json!({ "message": select.lines[0].extra.join("; ") }),
        [table] => table.clone(),
        _ => json!({ "nested_loop": tables }),
    };
    for (remark, operation, flag) in [
        (TEMPORARY, "grouping_operation", "using_temporary_table"),
        (FILESORT, "ordering_operation", "using_filesort"),
    ] {
        if has(remark) {
            body = json!({ operation: behind(flag, true.into(), body) });
        }
    }
    behind("select_id", select.id.into(), body)
}

/// Puts a member in front of those of an object.
fn behind(name: &str, value: Value, object: Value) -> Value {
    let Value::Object(members) = object else { unreachable!("the caller has made an object") };
    Value::Object([(name.to_owned(), value)].into_iter().chain(members).collect())
}

fn table(line: &Line) -> Value {
    let list = |names: &[String]| (!names.is_empty()).then(|| json!(names));
    let joined = |names: &[String]| (!names.is_empty()).then(|| json!(names.join(",")));
    let flag = |remark| line.extra.contains(&remark).then_some(Value::Bool(true));
    let inner = match &line.derived[..] {
        [] => None,
        [select] => Some(nested(select)),
        all => {
            let each: Vec<_> = all.iter().map(nested).collect();
            Some(json!({ "query_block": { "union_result": { "query_specifications": each } } }))
        }
    };
    let members = [
        ("table_name", line.table.clone().map(Value::from)),
        ("access_type", line.access.map(Value::from)),
        ("possible_keys", list(&line.possible)),
        ("key", joined(&line.keys)),
        ("used_key_parts", list(&line.parts)),
        ("key_length", joined(&line.lengths)),
        ("ref", list(&line.compared)),
        ("rows_examined_per_scan", line.rows.map(|(rows, _)| json!(rows.ceil() as u64))),
        ("filtered", line.rows.map(|(_, share)| json!(format!("{:.2}", share * 100.0)))),
        ("backward_index_scan", flag("Backward index scan")),
        ("using_index", flag("Using index")),
        ("using_index_for_group_by", flag("Using index for group-by")),
        ("using_index_for_skip_scan", flag("Using index for skip scan")),
        ("using_join_buffer", flag("Using join buffer (hash join)").map(|_| "hash join".into())),
        ("not_exists", flag("Not exists")),
        ("materialized_from_subquery", inner),
    ];
    Value::Object(
        members
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)))
            .collect::<Map<_, _>>(),
    )
}
