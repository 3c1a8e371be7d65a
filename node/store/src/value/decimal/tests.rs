//! Tests of decimal arithmetic, against MySQL's results and against floating point.

use super::*;
use proptest::prelude::*;

fn decimal() -> impl Strategy<Value = Decimal> {
    (-1_000_000_i64..1_000_000, 0_u8..6).prop_map(|(units, scale)| Decimal::new(units.into(), scale))
}

fn wide() -> impl Strategy<Value = Decimal> {
    let texts = prop_oneof![
        "-?[0-9]{1,35}\\.[0-9]{30}",
        "-?[0-9]{36,60}\\.[0-9]{0,5}",
        "-?17014118346046923173168730371588410572[6-9]\\.[05]?",
    ];
    texts.prop_map(|text| dec(&text))
}

fn sortable(n: Decimal) -> Vec<u8> {
    let mut out = Vec::new();
    n.push_sortable(&mut out);
    out
}

fn dec(text: &str) -> Decimal {
    Decimal::parse(text).expect("a decimal")
}

#[test]
fn it_calculates_as_mysql_does() {
    assert_eq!(dec("1.0").div(dec("3")).unwrap().to_string(), "0.33333");
    assert_eq!(dec("1").div(dec("7.000")).unwrap().to_string(), "0.1429");
    assert_eq!(dec("2").div(dec("-3")).unwrap().to_string(), "-0.6667");
    assert_eq!(dec("1.10").mul(dec("2.255")).unwrap().to_string(), "2.48050");
    assert_eq!(dec("7.5").rem(dec("2")).unwrap().to_string(), "1.5");
    assert_eq!(dec("-7").div_whole(dec("2")), Some(-3));
    assert_eq!(dec("2.5").round(0).to_string(), "3");
    assert_eq!(dec("-2.5").round(0).to_string(), "-3");
    assert_eq!(dec("1234").round_left(2).to_string(), "1200");
    assert_eq!(dec("-1.5").floor(), -2);
    assert_eq!(dec("-.5").to_string(), "-0.5");
    assert_eq!((dec("0.05").digits(), dec("123.4").digits()), (3, 4));
}

#[test]
fn a_quotient_is_calculated_with_more_digits_than_it_shows() {
    let third = dec("1").div(dec("3")).unwrap();
    assert_eq!((third.to_string(), third.whole_shown().to_string()), ("0.3333".into(), "0.333333333".into()));
    assert_eq!(third.mul(dec("3")).unwrap().to_string(), "1.0000");
    assert_eq!(third.add(third).unwrap().add(third).unwrap().to_string(), "1.0000");
    assert_eq!(third.div(dec("3")).unwrap().to_string(), "0.11111111");
    // MySQL truncates the quotient. This quotient has no hidden digits to round, so it ends in 6, not 7.
    assert_eq!(dec("2.00000").div(dec("3")).unwrap().to_string(), "0.666666666");
    let large = dec(&"9".repeat(33)).div(dec("7")).unwrap();
    assert_eq!(large.to_string(), "142857142857142857142857142857142.7143");
    let product = large.mul(dec("1.5")).unwrap();
    assert_eq!(product.to_string(), "214285714285714285714285714285714.07143");
}

#[test]
fn a_double_is_the_shortest_decimal_that_reads_as_it() {
    let cases = [
        (4e8, 2, "400000000.00"),
        (1.005, 2, "1.01"),
        (-2.675, 2, "-2.68"),
        (1e-300, 2, "0.00"),
        (0.0, 0, "0"),
        (1e35, 2, "100000000000000000000000000000000000.00"),
        (123.456, 30, "123.456000000000000000000000000000"),
    ];
    for (n, scale, want) in cases {
        assert_eq!(Decimal::of_double(n, scale).map(|n| n.to_string()), Some(want.into()), "{n:e}");
    }
    assert!(Decimal::of_double(1e300, 0).is_none());
    assert!(Decimal::of_double(1e40, 30).is_none());
}

#[test]
fn what_does_not_fit_is_nothing() {
    let most = Decimal::largest(65, 0);
    assert!(most.add(Decimal::from(1_i64)).is_none());
    assert!(most.mul(Decimal::from(2_i64)).is_none());
    assert!(Decimal::parse(&"9".repeat(66)).is_none());
    for text in ["", "-", ".", "1e3", "1 ", "a", "1.2.3", "--1"] {
        assert!(Decimal::parse(text).is_none(), "{text:?}");
    }
}

proptest! {
    #[test]
    fn its_text_reads_as_itself(n in decimal()) {
        let again = dec(&n.to_string());
        prop_assert_eq!(again, n);
        prop_assert_eq!(again.scale(), n.scale());
    }

    #[test]
    fn its_order_is_that_of_the_numbers(a in decimal(), b in decimal()) {
        let want = a.to_f64().partial_cmp(&b.to_f64()).expect("no NaN");
        prop_assert_eq!(a.cmp(&b), want);
        prop_assert_eq!(sortable(a).cmp(&sortable(b)), want);
    }

    #[test]
    fn wide_numbers_keep_their_digits_and_their_order(a in wide(), b in wide()) {
        prop_assert_eq!(dec(&a.to_string()).to_string(), a.to_string());
        prop_assert_eq!(sortable(a).cmp(&sortable(b)), a.cmp(&b));
        prop_assert_eq!(Decimal::sortable_length(&sortable(a)), sortable(a).len());
        prop_assert_eq!(Decimal::sorted(&sortable(a), a.scale()), Some(a));
        let cell = crate::Value::Dec(a);
        prop_assert_eq!(crate::row::cell(&crate::row::encode(&[cell.clone(), cell.clone()]), 1), cell);
        if let Some(difference) = a.sub(b).filter(|n| n.scale() == a.scale().max(b.scale())) {
            prop_assert_eq!(difference.add(b), Some(a));
            prop_assert_eq!(difference.is_negative(), a < b);
        }
    }

    #[test]
    fn sums_and_quotients_are_near(a in decimal(), b in decimal()) {
        prop_assert!((a.add(b).unwrap().to_f64() - (a.to_f64() + b.to_f64())).abs() < 1e-6);
        if !b.is_zero() {
            let want = a.to_f64() / b.to_f64();
            prop_assert!((a.div(b).unwrap().to_f64() - want).abs() <= 1e-4 + want.abs() * 1e-9);
        }
    }
}
