//! Values survive a dump and restore, and damaged dumps do no harm. `scripts/dump.txt` shows what dumps of
//! real servers contain.

use super::*;
use crate::sorted::Sorted;
use crate::value::Blob;
use plait_base::Writer;
use proptest::prelude::*;

/// Dumps from real servers, without version and checksum. Together they cover every encoding.
const REAL: &[&[u8]] = &[
    b"\x09\x10\x02\x02f1\x02\x00v1\x02f2\x02\x00v2\xff",
    b"\x0d\x1b\x1b\x00\x00\x00\x16\x00\x00\x00\x04\x00\x00\x02f1\x04\x02v1\x04\x02f2\x04\x02v2\xff",
    b"\x0a00\x00\x00\x00%\x00\x00\x00\x08\x00\x00\xc0\x01\x00\x04\xc0\x02\x00\x04\xc0\x03\x00\x04\x01a\x03\x01b\x03\x01c\x03\xd0\xa0\x86\x01\x00\x06\xe0\x00\xbc\xa0e\x01\x00\x00\x00\xff",
    b"\x0e\x01\x0d\x0d\x00\x00\x00\x0a\x00\x00\x00\x01\x00\x00\xf8\xff",
    b"\x0c\x19\x19\x00\x00\x00\x16\x00\x00\x00\x04\x00\x00\x03one\x05\xf2\x02\x03two\x05\xf3\xff",
    b"\x03\x0c\x02bb\x0220\x02cc\x0230\x03bbb\x03200\x04bbbb\x0a5000000000\x03ccc\x03300\x04cccc\x09123456789\x01a\x011\x02aa\x0210\x01b\x012\x03aaa\x03100\x01c\x013\x04aaaa\x041000",
    b"\x0b8\x08\x00\x00\x00\x06\x00\x00\x00\x00\xca\x9a;\x00\x00\x00\x00\x00\x945w\x00\x00\x00\x00\x00^\xd0\xb2\x00\x00\x00\x00\x00(k\xee\x00\x00\x00\x00\x00\xf2\x05*\x01\x00\x00\x00\x00\xbc\xa0e\x01\x00\x00\x00",
    b"\x00\xc3\x0a@P\x02aba\xe0B\x01\x01ab",
    b"\x00\xc1\x18\xfc",
    b"\x0b\x0e\x02\x00\x00\x00\x03\x00\x00\x00\x01\x00\x02\x00,\x01",
    b"\x12\x03\x02\x0a\x0a\x00\x00\x00\x01\x00\x81a\x02\xff\x01\x06bcdefg\x02\x09\x09\x00\x00\x00\x01\x00\x07\x01\xff",
    b"\x1055\x00\x00\x00\x0c\x00\x81a\x02\x01\x01\x81b\x02\xc1,\x02\x81c\x02\xdf\xfb\x02\x81d\x02\xf2p\x11\x01\x04\x81e\x02\xf2\x00\xee\x85\x04\x81f\x02\xf4\xff\xe7vH\x17\x00\x00\x00\x09\xff",
    b"\x11\x1e\x1e\x00\x00\x00\x06\x00\x81a\x02\x84-1.5\x05\x81b\x02\xc0\xc8\x02\x81c\x02\x83inf\x04\xff",
    b"\x13\x01\x10\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\xc37<\x12<\x00\x00\x00\x19\x00\x02\x01\x01\x01\x02\x01\x81a\x02\x81b\x02\x00 \x09\x00\x00 \x01@\x11\x02\x05\x01\x03 \x07\x00\x00 \x05\x00\x04 \x0b@\x13@\x00\x07\x81c\x02\x05\x01\x06\x01\xff\x02\x02\x02\x01\x01\x02\x01\x03\x01\x01g\x01\x01\x81\xff\xff\xff\xff\xff\xff\xff\xff\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x80n\x87t\x01\x00\x00\x01\x01\x03one\x00\x80n\x87t\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01",
];

#[test]
fn the_checksum_is_that_of_jones() {
    assert_eq!(checksum(b"123456789"), 0xe9c6_d914_c4b8_d9ca);
}

#[test]
fn real_values_are_understood() {
    assert!(REAL.iter().all(|bytes| read::value(bytes, u64::MAX).is_ok()));
}

#[test]
fn a_small_dump_of_a_large_value_is_not_expanded() {
    // A compressed string that claims 512 MiB. Its data is never looked at.
    let string = seal(b"\x00\xc3\x02\x80\x20\x00\x00\x00\x00x".to_vec());
    assert_eq!(restore(&string, 1 << 20).err(), Some(Unreadable::Size));
    assert_eq!(restore(&string, 1 << 30).err(), Some(Unreadable::Value));

    let list = dump(&Value::List(vec![Blob::default(); 10_000].into()));
    assert_eq!(restore(&list, 2 * list.len() as u64).err(), Some(Unreadable::Size));
    assert!(restore(&list, 1 << 20).is_ok());
}

fn encoded(value: &Value) -> Vec<u8> {
    let mut w = Writer::new();
    value.encode(&mut w);
    w.0
}

fn blob() -> impl Strategy<Value = Blob> {
    prop_oneof![
        4 => any::<Vec<u8>>().prop_map(Vec::into_boxed_slice),
        2 => any::<i64>().prop_map(|n| n.to_string().into_bytes().into()),
        1 => (0_usize..70_000).prop_map(|n| vec![b'x'; n].into()),
    ]
}

fn value() -> impl Strategy<Value = Value> {
    let score = any::<f64>().prop_filter("a score is a number", |score| !score.is_nan());
    prop_oneof![
        blob().prop_map(|bytes| Value::Bytes(bytes[..].into())),
        prop::collection::vec(blob(), 1..100).prop_map(|items| Value::List(items.into())),
        prop::collection::vec(blob(), 1..100)
            .prop_map(|members| Value::Set(Box::new(members.into_iter().collect()))),
        prop::collection::vec((blob(), blob()), 1..50)
            .prop_map(|fields| Value::Hash(Box::new(fields.into_iter().collect()))),
        prop::collection::vec((blob(), score), 1..100).prop_map(|members| {
            let mut sorted = Sorted::default();
            for (member, score) in members {
                sorted.set(&member, score);
            }
            Value::Sorted(Box::new(sorted))
        }),
    ]
}

proptest! {
    #[test]
    fn a_dump_comes_back(value in value()) {
        let back = restore(&dump(&value), u64::MAX).expect("it was just made");
        prop_assert_eq!(encoded(&back), encoded(&value));
    }

    /// If damaged bytes can be read at all, the resulting value can be written again.
    #[test]
    fn damaged_values_do_no_harm(
        which in 0..REAL.len(),
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..5),
        length in any::<prop::sample::Index>(),
        cut in any::<bool>(),
    ) {
        let mut bytes = REAL[which].to_vec();
        for (at, byte) in damage {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        if cut {
            bytes.truncate(length.index(bytes.len()));
        }
        if let Ok(value) = read::value(&bytes, u64::MAX) {
            let back = read::value(&write::value(&value), u64::MAX).expect("it was just written");
            prop_assert_eq!(encoded(&back), encoded(&value));
        }
    }
}
