//! The checker on the changes of a small shop, and its two laws.

mod recorded;

use super::*;
use crate::accepted::Accepted;
use plait_control::aim::Branch;
use recording::Run;

const NOW: i64 = 1_800_000_000;
const DAY: i64 = 86_400;

/// The table, the key, and the old and the new row of each change, with cells as `name=value`.
fn recorded(text: &str) -> Vec<RowChange> {
    let row = |cells: &str| {
        let cells = cells.split_whitespace().map(|cell| cell.split_once('=').unwrap());
        let row: Row =
            cells.map(|(name, value)| (name.into(), (value != "NULL").then(|| value.into()))).collect();
        Some(row).filter(|it| !it.is_empty())
    };
    let change = |line: &str| {
        let [table, key, old, new] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        RowChange {
            store: Store { area: Area::Table, name: table.into() },
            key: key.into(),
            old: row(old),
            new: row(new),
        }
    };
    text.lines().filter(|line| !line.trim().is_empty()).map(change).collect()
}

/// Order 7 buys 3 pieces of product 207, and has the id 22.
fn order(number: u64) -> String {
    let n = number as i64;
    let (id, qty, sku, at) = (3 * n + 1, n % 5 + 1, 200 + n, NOW + 10 * n);
    let (item, invoice, left, due) = (id * id, 5000 + n, 900 - qty, at + 3600);
    let earlier = at - 10;
    let later = at + 30 * DAY;
    format!(
        r#"sales | {id} | | id={id} name=m{n}x@a status=paid invoice={invoice} at={at} due={due} doc={{"fee":0.00001,"tags":["a"]}}
        items | {item} | | id={item} sale={id} sku={sku} qty={qty} gift=NULL
        stock | {sku} | qty=900 seen={earlier} | qty={left} seen={at}
        wallets | w{n} | points=1790000000 notes=n{n}; | points=1790000010 notes=n{n};gift;
        lines | {n}a | | kind=tv count=5 doc=[{{"sku":"a","n":3}},{{"sku":"b","n":4}}] until={due}
        lines | {n}b | | kind=cable count=2 doc=[] until={later}
        carts | c{n} | owner=m{n}x state=open |
        "#
    )
}

fn effect(changes: &[RowChange], orders: &[u64], acknowledged: usize) -> Effect {
    let [began, ended] = [orders[0], orders[orders.len() - 1]].map(|order| NOW + 10 * order as i64);
    let setting = Setting {
        mark: "m".into(),
        orders: orders.into(),
        branch: Branch::Usual,
        acknowledged,
        clock: (began, ended),
        counters: ["sales", "items", "prices"].map(|table| (table.into(), "id".into())).into(),
    };
    Effect::of(Run { setting, changes: changes.into() })
}

/// Gives a cell another name or another value.
type Spelling = fn(&str, &str) -> (String, String);

const AS_IS: Spelling = |name, value| (name.into(), value.into());

fn spelt(text: &str, spelling: Spelling) -> Vec<RowChange> {
    let mut changes = recorded(text);
    for row in changes.iter_mut().flat_map(|it| [&mut it.old, &mut it.new]).flatten() {
        for (name, value) in std::mem::take(row) {
            let (name, text) = spelling(&name, value.as_deref().unwrap_or_default());
            row.insert(name, value.and(Some(text)));
        }
    }
    changes
}

fn trained(spelling: Spelling) -> Checker {
    let mut checker = Checker::default();
    for orders in [&[1][..], &[2], &[3], &[4], &[5], &[10, 11], &[13, 14]] {
        let text: String = orders.iter().copied().map(order).collect();
        checker.add(effect(&spelt(&text, spelling), orders, orders.len()));
    }
    checker
}

/// Each case has its changes, its orders, the number of acknowledged ones, and its line.
fn cases() -> Vec<(String, &'static [u64], usize, &'static str)> {
    let damaged = |old, new, line| (order(7).replace(old, new), &[7][..], 1, line);
    let both = order(7) + &order(8);
    vec![
        (order(7), &[7], 1, ""),
        (order(7), &[7], 0, ""),
        (String::new(), &[7], 0, ""),
        (both.clone(), &[7, 8], 2, ""),
        (order(8), &[7, 8], 1, ""),
        damaged("paid", "new", "sales.status: 'new', usually 'paid'"),
        damaged("0.00001", "0.00002", "sales.doc.fee: 0.00002, usually 0.00001"),
        damaged(r#"["a"]"#, "[]", "sales.doc.tags[]: missing, usually 'a'"),
        damaged("gift;", "gift;gift;", "wallets.notes: '+gift;gift;', usually '+gift;'"),
        damaged("1790000010", "1790000020", "wallets.points +20, usually +10"),
        damaged("sale=22", "sale=0", "sales.id does not match items.sale"),
        damaged("qty=897", "qty=896", "stock.qty does not balance items.qty"),
        damaged("stock | 207", "stock | 1", "changed rows of stock does not match items.sku"),
        damaged("due=1800003670", "due=1800007270", "sales.due: '<time +2 h>', usually '<time +1 h>'"),
        damaged(
            r#""n":3},{"sku":"b","n":4"#,
            r#""n":4},{"sku":"b","n":3"#,
            "lines.doc[].sku and lines.doc[].n do not stand together as usual",
        ),
        damaged("invoice=5007", "invoice=NULL", "sales.invoice: NULL, usually not empty"),
        (order(7) + "mails | 1 | | id=1", &[7], 1, "mails +1, usually +0"),
        (
            "stock | 207 | qty=900 | qty=897".into(),
            &[7],
            0,
            "the command fails, and leaves stock.qty changed",
        ),
        (
            both.replace("5008", "5007"),
            &[7, 8],
            2,
            "two orders: sales.invoice repeats a value, usually new each time",
        ),
    ]
}

#[test]
fn ids_that_are_equal_by_chance_may_part_but_a_row_still_needs_its_parent() {
    let run = |[sale, item, price, of_item, of_price]: [u64; 5]| {
        let text = format!(
            "sales | {sale} | | id={sale}
            items | {item} | | id={item} sale={of_item}
            prices | {price} | | id={price} item={of_price}"
        );
        effect(&recorded(&text), &[1], 1)
    };
    let mut checker = Checker::default();
    [1, 4, 7].into_iter().for_each(|id| checker.add(run([id; 5])));

    for (ids, is_sound) in [
        ([10, 10, 13, 10, 10], true),
        ([10, 13, 10, 10, 13], true),
        ([10, 13, 16, 10, 13], true),
        ([10, 10, 10, 7, 10], false),
        ([10, 13, 16, 10, 7], false),
        ([10, 13, 16, 13, 13], false),
    ] {
        let line = checker.check(&run(ids), &|_| false).map(|it| it.line(true));
        assert_eq!(line.is_none(), is_sound, "{ids:?}: {line:?}");
    }
}

#[test]
fn each_kind_of_damage_has_its_line() {
    let checker = trained(AS_IS);
    assert_eq!(checker.unexplained(), []);

    for (text, orders, acknowledged, line) in cases() {
        let found = effect(&recorded(&text), orders, acknowledged);
        let mismatch = checker.check(&found, &|_| false);
        assert_eq!(mismatch.as_ref().map(|it| it.line(true)).unwrap_or_default(), line);
        assert!(mismatch.is_none_or(|it| !it.line(false).contains('\'')));
    }
}

#[test]
fn no_name_type_or_sign_changes_a_verdict() {
    fn with_number(name: &str, value: &str, form: &str) -> (String, String) {
        let is_quantity = ["qty", "points", "invoice"].contains(&name);
        (name.into(), if is_quantity { form.replace('#', value) } else { value.into() })
    }
    let spellings: [Spelling; 7] = [
        |name, value| (format!("{name}_id"), value.into()),
        |name, value| (format!("session_{name}_at"), value.into()),
        |name, value| with_number(name, value, "-#"),
        |name, value| with_number(name, value, "#.000"),
        |name, value| with_number(name, value, "#000"),
        |name, value| with_number(name, value, r#"{"n":#}"#),
        |name, value| with_number(name, value, r##"{"n":"#"}"##),
    ];

    for (number, spelling) in spellings.into_iter().enumerate() {
        let checker = trained(spelling);
        assert_eq!(checker.unexplained(), [], "spelling {number}");
        for (text, orders, acknowledged, line) in cases() {
            let found = effect(&spelt(&text, spelling), orders, acknowledged);
            let mismatch = checker.check(&found, &|_| false);
            assert_eq!(mismatch.is_none(), line.is_empty(), "spelling {number}: {line}");
        }
    }
}

#[test]
fn a_damaged_cell_is_found_unless_it_is_listed_as_varying() {
    let checker = trained(AS_IS);
    let sound = recorded(&order(7));
    let now = (NOW + 70).to_string();
    let mut unnoticed = std::collections::BTreeSet::new();

    for (at, change) in sound.iter().enumerate() {
        for (name, value) in change.new.iter().flatten() {
            let old = change.old.as_ref().and_then(|row| row[name].clone());
            let longer = value.clone().map(|it| it + "0");
            let texts = ["", "0", "-1", "x", "{}", "m6x@a", &now].map(|it| Some(it.to_owned()));

            for damage in texts.into_iter().chain([None, old, longer]).filter(|it| it != value) {
                let mut changes = sound.clone();
                changes[at].new.as_mut().unwrap().insert(name.clone(), damage);
                if [0, 1].iter().any(|it| checker.check(&effect(&changes, &[7], *it), &|_| false).is_none()) {
                    unnoticed.insert(change.store.column(name));
                }
            }
        }
    }

    assert!(unnoticed.iter().all(|column| checker.varying().contains(column)), "{unnoticed:?}");
    let names: Vec<String> = unnoticed.iter().map(ToString::to_string).collect();
    assert_eq!(names, ["items.id", "sales.invoice", "stock.seen"]);
}

/// Fails if a damaged run is valid, whether or not it is acknowledged.
#[track_caller]
fn assert_found(checker: &Checker, changes: &[RowChange], what: &str) {
    for acknowledged in [0, 1] {
        assert!(checker.check(&effect(changes, &[7], acknowledged), &|_| false).is_some(), "{what}");
    }
}

#[test]
fn swapping_two_cells_between_rows_is_found() {
    let checker = trained(AS_IS);
    let sound = recorded(&order(7));
    let [first, second] = ["7a", "7b"].map(|key| sound.iter().position(|it| it.key == key).unwrap());

    for name in sound[first].new.as_ref().unwrap().keys().filter(|name| *name != "doc") {
        let mut changes = sound.clone();
        for (to, from) in [(first, second), (second, first)] {
            changes[to]
                .new
                .as_mut()
                .unwrap()
                .insert(name.clone(), sound[from].new.as_ref().unwrap()[name].clone());
        }
        assert_found(&checker, &changes, name);
    }
}

#[test]
fn moving_a_time_by_a_day_is_found() {
    let checker = trained(AS_IS);
    let sound = recorded(&order(7));
    let mut moved = 0;

    for (at, change) in sound.iter().enumerate() {
        for (name, value) in change.new.iter().flatten() {
            let time = value.as_deref().and_then(|it| it.parse::<i64>().ok()).filter(|it| *it >= NOW);
            for other in time.into_iter().flat_map(|time| [time - DAY, time + DAY]) {
                let mut changes = sound.clone();
                changes[at].new.as_mut().unwrap().insert(name.clone(), Some(other.to_string()));
                assert_found(&checker, &changes, name);
                moved += 1;
            }
        }
    }
    assert_eq!(moved, 10);
}

#[test]
fn only_a_whole_repeat_or_a_missing_row_proves_a_harm() {
    let text =
        |order: u64| format!("stock | 1 | qty=900 | qty=897\n log | {order} | | tries=1 days=30 note=gift;");
    let mut checker = Checker::default();
    (1..4).for_each(|order| checker.add(effect(&recorded(&text(order)), &[order], 1)));

    for (old, new, wanted) in [
        ("qty=897", "qty=894", "stock.qty × 2"),
        ("days=30", "days=90", "log.days × 3"),
        ("note=gift;", "note=gift;gift;", "log.note × 2"),
        ("note=gift;", "note=gift;\n log | 8 | | tries=1 days=30 note=gift;", "log × 2"),
        ("stock | 1 | qty=900 | qty=897", "", "no stock"),
        ("qty=897", "qty=896", ""),
        ("tries=1", "tries=2", ""),
        ("note=gift;", "note=gift;wrap;gift;", ""),
        ("stock | 1 | qty=900 | qty=897", "stock | 2 | | qty=-3", ""),
    ] {
        let found = effect(&recorded(&text(7).replace(old, new)), &[7], 1);
        let proved = match checker.check(&found, &|_| false).unwrap().multiple(|_| true, false) {
            Some(Multiple::Repeated(column, times)) => format!("{column} × {times}"),
            Some(Multiple::Missing(store)) => format!("no {}", store.name),
            None => String::new(),
        };
        assert_eq!(proved, wanted, "{new}");
    }
}

#[test]
fn a_change_without_a_rule_is_unexplained() {
    for start in [900, NOW + 5000] {
        let mut checker = Checker::default();
        for (order, step) in [(1, 3), (2, 1), (3, 2)] {
            checker.add(effect(&recorded(&format!("t | 1 | n={start} | n={}", start - step)), &[order], 1));
        }
        assert_eq!(checker.unexplained().iter().map(ToString::to_string).collect::<Vec<_>>(), ["t.n"]);
    }
}

#[test]
fn a_count_in_one_of_several_columns_has_a_total() {
    let vote =
        |order, counts: &str| effect(&recorded(&format!("t | 1 | yes=0 no=0 | {counts}")), &[order], 1);
    let mut checker = Checker::default();
    checker.add(vote(1, "yes=1 no=0"));
    checker.add(vote(2, "yes=0 no=1"));

    assert_eq!(checker.unexplained(), []);
    assert_eq!(
        checker.check(&vote(3, "yes=1 no=1"), &|_| false).unwrap().line(true),
        "all steps in t +2, usually +1"
    );
}

#[test]
fn an_accepted_line_hides_no_other_case() {
    let checker = trained(AS_IS);
    let effects: Vec<Effect> = cases()
        .iter()
        .map(|(text, orders, acknowledged, _)| effect(&recorded(text), orders, *acknowledged))
        .collect();
    let mismatches: Vec<Mismatch> = effects.iter().filter_map(|it| checker.check(it, &|_| false)).collect();

    for line in mismatches.iter().flat_map(|it| [it.line(true), it.line(false)]) {
        for (form, allowed) in [
            ("# a note\r\n LINE \r\n", 1),
            ("To review: LINE.", 1),
            ("LINE  # it does no harm", 1),
            ("LINE (cause: a request fails)", 1),
            ("LINE (cause: two orders meet)", 0),
            ("# LINE", 0),
        ] {
            let accepted = Accepted::parse(&form.replace("LINE", &line.replace('\'', "’")), "shop").unwrap();
            let count = mismatches.iter().filter(|it| accepted.allows(it, "a request fails")).count();
            assert_eq!(count, allowed, "{line} as {form}");
        }
    }
}

#[test]
fn a_difference_that_comes_alone_has_one_line_and_a_pair_stays_together() {
    let checker = trained(AS_IS);
    let unpaid = order(7).replace("paid", "new");
    let texts = [
        unpaid.clone() + "charges | 1 | | id=1\n refunds | 1 | | id=1",
        unpaid,
        order(7) + "charges | 1 | | id=1",
    ];
    let effects = texts.map(|text| effect(&recorded(&text), &[7], 1));
    let [all, status, charge] = effects.each_ref().map(|it| checker.check(it, &|_| false).unwrap());

    let lines: Vec<String> =
        lines::summary(&[&all, &status], &[], |_| true).into_iter().map(|it| it.0).collect();
    assert_eq!(
        lines,
        ["sales.status: 'new', usually 'paid'", "charges +1, usually +0; refunds +1, usually +0"]
    );

    let accepted = Accepted::parse(&lines.join("\n"), "shop").unwrap();
    assert_eq!([all, status, charge].map(|it| accepted.allows(&it, "")), [true, true, false]);
}

#[test]
fn unfinished_rows_share_a_line_that_hides_no_other_leftover() {
    let cart = |value: &str| {
        "abcdefghi".chars().fold("carts | 1 | |".to_owned(), |row, it| format!("{row} {it}={value}"))
    };
    let [item, sale, stock] = ["\n items | 1 | | n=1", "\n sales | 1 | | n=1", "\n stock | 1 | n=2 | n=1"];
    let mut checker = Checker::default();
    checker.add(effect(&recorded(&(cart("x") + item + sale + stock + "\n a|1||n=1 \n b|1||n=1")), &[1], 1));

    let effects = ["", item, sale, stock].map(|rest| effect(&recorded(&(cart("NULL") + rest)), &[2], 0));
    let mismatches = effects.each_ref().map(|it| checker.check(it, &|_| false).unwrap());
    let line = format!("{UNFINISHED}carts +1; items +1");
    assert_eq!(
        lines::summary(&[&mismatches[0], &mismatches[1]], &[], |_| true),
        [(line.clone(), [0, 1].into())]
    );

    let accepted = Accepted::parse(&line, "shop").unwrap();
    assert_eq!(mismatches.map(|it| accepted.allows(&it, "")), [true, true, false, false]);
}

#[test]
fn a_line_leaves_out_only_what_it_names() {
    let column = Store { area: Area::Table, name: "sales".into() }.column("doc.tags[]");
    for (line, is_ignored) in [
        ("ignore table sales", Ok(true)),
        ("Ignore\tTABLE\u{a0}s*l*s ", Ok(true)),
        ("ignore column *.doc", Ok(true)),
        ("ignore column sales.do", Ok(false)),
        ("ignore table sale", Ok(false)),
        ("ignore keys *", Ok(false)),
        ("# ignore table sales", Ok(false)),
        ("ignore table sales  # a log", Ok(true)),
        ("ignore table shop.sales", Ok(true)),
        ("ignore table `shop`.`sales`", Ok(true)),
        ("ignore column shop.sales.doc", Ok(true)),
        ("To review: ignore table sales.", Ok(true)),
        ("ignore table other.sales", Ok(false)),
        ("ignore fault race # we have one buyer", Ok(false)),
        ("ignore case race:5c1e09af:1, outage:1f:2:first", Ok(false)),
        ("ignore case race", Err(())),
        ("ignore table # sales", Err(())),
        ("ignore sales", Err(())),
        ("ignore fault readonly", Err(())),
    ] {
        assert_eq!(
            Accepted::parse(line, "shop").map(|it| it.ignores(&column)).map_err(drop),
            is_ignored,
            "{line}"
        );
    }
}
