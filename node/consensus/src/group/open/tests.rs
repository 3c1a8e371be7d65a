//! Tests that read an identity file that is intact, damaged, or from another build.

use super::*;
use plait_base::Slot;

fn file() -> Vec<u8> {
    let slot = Slot::new(2).expect("a slot");
    identity(ClusterId(*b"a cluster of two"), MemberId::first(slot), true).to_vec()
}

fn file_of(format: u16) -> Vec<u8> {
    let mut bytes = file();
    bytes[8..10].copy_from_slice(&format.to_le_bytes());
    let summed = bytes.len() - 4;
    let crc = crc32c::crc32c(&bytes[..summed]);
    bytes[summed..].copy_from_slice(&crc.to_le_bytes());
    bytes
}

#[test]
fn any_flipped_bit_makes_it_unreadable_and_never_foreign() {
    for format in FORMATS {
        let whole = file_of(format);
        assert!(read_identity(&whole).is_ok_and(|identity| identity.started && identity.format == format));
        for bit in 0..whole.len() * 8 {
            let mut damaged = whole.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(matches!(read_identity(&damaged), Err(NoIdentity::Unreadable)), "bit {bit}");
        }
    }
}

#[test]
fn a_torn_write_makes_it_unreadable_and_never_foreign() {
    let whole = file();
    for length in 0..whole.len() {
        let lost = whole.len() - length;
        for rest in [Vec::new(), vec![0; lost]] {
            let torn = [&whole[..length], &rest].concat();
            assert!(matches!(read_identity(&torn), Err(NoIdentity::Unreadable)), "{torn:?}");
        }
    }
}

#[test]
fn a_file_of_another_build_is_named_as_such() {
    let bytes = file_of(FORMAT + 1);
    let Err(NoIdentity::Foreign(why)) = read_identity(&bytes) else { panic!("it is of another format") };
    assert!(why.contains("unknown to this build"), "{why}");
}
