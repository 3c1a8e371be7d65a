//! Tests for splitting a request into statements, for naming select-list items, and for limits.

use super::*;

fn parse(sql: String) -> Result<crate::parse::syntax::Syntax, Error> {
    crate::parse::rows::statement(&mut statements(&sql, Modes::default()).unwrap()[0])
}

fn items(sql: &str) -> Vec<String> {
    parse(sql.into()).unwrap().texts.remove(0).1
}

#[test]
fn items_are_named_as_they_were_written() {
    assert_eq!(
        items("SELECT 1+1,  count( * ) , 'é', f(a, b) x FROM t"),
        ["1+1", "count( * )", "'é'", "f(a, b) x"]
    );
    assert_eq!(items("select distinct\n  a ,\n b\nfrom t"), ["a", "b"]);
    assert_eq!(items("SELECT @@version_comment limit 1"), ["@@version_comment"]);
    assert_eq!(items("SELECT 1"), ["1"]);
}

#[test]
fn statements_are_cut_at_semicolons_outside_of_texts() {
    let list = statements("SELECT ';'; ; BEGIN -- x ; y\n;/* ; */", Modes::default()).unwrap();
    assert_eq!(list.len(), 2);
    assert!(list[1].begins(&["begin"]));
}

#[test]
fn depth_is_bounded_before_the_stack_is() {
    let too_deep = |sql: String| matches!(parse(sql), Err(Error::TooLarge { .. }));
    assert!(too_deep(format!("SELECT 1{}", " = 1".repeat(TREE_DEPTH_MAX))));
    assert!(too_deep(format!("SELECT 1{}", " UNION SELECT 1 EXCEPT SELECT 1".repeat(TREE_DEPTH_MAX))));
    assert!(too_deep(format!("SELECT {}1{}", "(".repeat(500), ")".repeat(500))));
    assert!(too_deep(format!("SELECT {}1", "- ".repeat(500))));
    // Nested operator chains: each parenthesized chain is the first operand of the enclosing chain.
    parse(format!("SELECT {}1{}", "(".repeat(20), format!("{})", "+1".repeat(30)).repeat(20))).unwrap();
    // Here the parser's error does not say that the nesting is too deep, so accept any error.
    assert!(parse(format!("SELECT {}1", "NOT ".repeat(500))).is_err());
    // The parser must not take exponential time by parsing nested expressions twice at each level.
    let nests =
        [("(", ")"), ("NOT ", ""), ("f(", ")"), ("CASE WHEN 1 THEN ", " END"), ("-", ""), ("1 IN (", ")")];
    for (open, close) in nests {
        let depth = NESTING_MAX / 3;
        let _ = parse(format!("SELECT {}1{}", open.repeat(depth), close.repeat(depth)));
    }
    // Statements within the limits can be parsed, compared and dropped with a small stack.
    parse(format!("SELECT 1 WHERE 1=1{}", " OR 2=2".repeat(TREE_DEPTH_MAX / 2 - 1))).unwrap();
    parse(format!("SELECT 1{}", "+1".repeat(TREE_DEPTH_MAX))).unwrap();
    parse(format!("SELECT 1 IN (1{})", ",2".repeat(50_000))).unwrap();
    for chain in [
        "[1]",
        "::int",
        ".a",
        " IS NULL",
        " COLLATE x",
        " AND a BETWEEN 1 AND 2",
        " ILIKE a",
        " SOUNDS LIKE a",
        " AT TIME ZONE 'a'",
        " IS DISTINCT FROM a",
        " -> '$'",
    ] {
        let _ = parse(format!("SELECT a{}", chain.repeat(20_000)));
    }
}

#[test]
fn deep_nesting_is_refused_before_it_is_parsed() {
    let code =
        |sql: String| statements(&sql, Modes::default()).unwrap()[0].parser().err().map(|it| it.code().0);

    for open in ["(", "(SELECT ", "(SELECT * FROM ", "1 IN (SELECT ", "EXISTS (SELECT ", "f("] {
        assert_eq!(code(format!("SELECT {}", open.repeat(PARENTHESES_MAX + 1))), Some(1105), "{open}");
    }
    for join in
        ["JOIN t ", "LEFT JOIN t ", "STRAIGHT_JOIN t ", "JOIN select ", "JOIN (SELECT 1 UNION SELECT 1) t "]
    {
        assert_eq!(code(format!("SELECT * FROM t {}", join.repeat(JOINS_MAX + 1))), Some(1116), "{join}");
    }

    // The deepest joins fit on a small stack, and those of a UNION's queries do not add up.
    parse(format!("SELECT * FROM t {}{}", "JOIN t ".repeat(JOINS_MAX), "ON 1 ".repeat(JOINS_MAX))).unwrap();
    parse(vec!["SELECT * FROM t JOIN u JOIN v"; JOINS_MAX].join(" UNION ALL ")).unwrap();
}

#[test]
fn items_of_nested_queries_are_named_too() {
    let texts = parse("SELECT 'üüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüü', (SELECT 'é' + 1), t.select + 2".into())
        .unwrap()
        .texts;
    assert_eq!(texts.len(), 2);
    assert_eq!(texts[0].1[1..], ["(SELECT 'é' + 1)", "t.select + 2"]);
    assert_eq!(texts[1].1, ["'é' + 1"]);
}
