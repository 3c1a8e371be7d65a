//! Joins that are planned after their statement has used up its tries still follow their conditions.

use super::{Draw, answer, seeds};
use crate::scripts::{Node, rows};

/// A node whose table `t` has this many rows `(i, i, i, i)`. Only its last column has no key.
fn node(count: usize) -> Node {
    let mut node = Node::new(1000);
    rows(&mut node, "CREATE TABLE t (id INT PRIMARY KEY, p INT, q INT, r INT, KEY (p, q))");
    let values: Vec<_> = (0..count).map(|i| format!("({i}, {i}, {i}, {i})")).collect();
    rows(&mut node, &format!("INSERT INTO t VALUES {}", values.join(", ")));
    node
}

/// The rows of a query, which must take at most this many slices of work.
fn within(node: &mut Node, query: &str, slices: u64) -> Vec<String> {
    // A cross product would not end, so the plan is looked at first. Two joins may each begin with a whole table.
    let plan = node.told("s", &format!("EXPLAIN FORMAT=TREE {query}"));
    let lines: Vec<_> = plan.split("->").collect();
    let is_whole = |line: &str| line.contains("Table scan") && !line.contains("with filter");
    let crossed = lines.windows(2).filter(|pair| is_whole(pair[1]) && !pair[0].contains("Hash lookup"));
    assert!(crossed.count() <= 2, "{query}\n{plan}");

    let before = node.slices;
    let found = answer(node, query, "on");
    assert!(node.slices - before <= slices, "{} slices: {query}", node.slices - before);
    found
}

#[test]
fn each_part_of_a_long_union_uses_its_keys() {
    let part = |n| {
        format!(
            "SELECT a.id FROM t a, t b, t c, t d, t f \
             WHERE f.id = {n} AND a.id = f.p AND b.id = f.q AND c.id = f.p + 1 AND d.id = f.q + 1"
        )
    };
    let query = (0..150).map(part).collect::<Vec<_>>().join(" UNION ALL ");
    let mut node = node(5000);

    assert_eq!(within(&mut node, &query, 10), (0..150).map(|n| n.to_string()).collect::<Vec<_>>());
}

/// Each table equals an earlier one, so the join has as many rows as one table. They are written in a random order.
#[test]
fn a_join_of_many_tables_makes_no_cross_product() {
    let mut node = node(10);
    for seed in seeds(4) {
        let mut draw = Draw { state: seed, aliases: 0 };
        let mut tables = vec!["t x0".to_owned()];
        let mut conditions =
            vec![draw.one(&["x0.id = 3", "x0.p = 3", "x0.r = 3", "x0.r + 1 = 4"]).to_owned()];
        for at in 1..50 + draw.below(9) {
            let [own, other] = [0; 2].map(|_| draw.one(&["id", "p", "q", "r", "r + 0"]));
            let condition = format!("x{at}.{own} = x{}.{other}", at - 1 - draw.below(at.min(3)));
            tables.insert(draw.below(tables.len() + 1), format!("t x{at}"));
            conditions.insert(draw.below(conditions.len() + 1), condition);
        }

        let query = format!(
            "SELECT x40.id, o.id FROM {} LEFT JOIN t o ON o.id = x7.r + 1 \
             WHERE {} AND x9.r IN (SELECT p FROM t) AND NOT EXISTS (SELECT 1 FROM t WHERE id = x20.r + 7)",
            tables.join(" JOIN "),
            conditions.join(" AND ")
        );
        // The first part runs out of tries on its way, and the second has none.
        let query = format!("{query} UNION ALL {query}");
        assert_eq!(within(&mut node, &query, 10), ["3|4"; 2], "seed {seed}: {query}");
    }
}
