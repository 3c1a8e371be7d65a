//! Functions that encode and decode: hexadecimal, Base64, hashes, UUIDs and network addresses.

use super::operators::word;
use super::{ANY, Cx, Evaluated, Function, TEXT_BYTES_MAX, Takes, Yields, chars, or_null, row};
use base64::Engine;
use base64::engine::general_purpose::{GeneralPurpose, PAD, STANDARD};
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use plait_store::{ColumnType, Datum};
use sha2::Digest;

pub static FUNCTIONS: &[Function] = &[
    row("HEX", 1, 1, ENCODED, hex),
    row("UNHEX", 1, 1, DECODED, |a, _| {
        Ok(Datum::Bytes(or_null!(from_hex(&or_null!(a[0].to_text()))).into()))
    }),
    row("TO_BASE64", 1, 1, ENCODED, to_base64).takes(Takes::Texts),
    row("FROM_BASE64", 1, 1, DECODED, |a, _| from_base64(&a[0], &STANDARD)),
    row("CHAR", 1, ANY, Yields::By(|args| Ok(bytes(4 * args.len() as u32))), codes).takes(Takes::Numbers),
    row("CHAR_UCS2", 1, ANY, CHARACTERS, |a, c| wide_codes(a, c, 2)).takes(Takes::Numbers),
    row("CHAR_UTF16", 1, ANY, CHARACTERS, |a, c| wide_codes(a, c, 2)).takes(Takes::Numbers),
    row("CHAR_UTF32", 1, ANY, CHARACTERS, |a, c| wide_codes(a, c, 4)).takes(Takes::Numbers),
    row("CRC32", 1, 1, UNSIGNED, |a, c| Ok(Datum::Int(crc32fast::hash(&or_null!(c.bytes(a, 0))).into())))
        .takes(Takes::Texts),
    row("MD5", 1, 1, chars(32), digest::<md5::Md5>).takes(Takes::Texts),
    row("SHA", 1, 1, chars(40), digest::<sha1::Sha1>).takes(Takes::Texts),
    row("SHA1", 1, 1, chars(40), digest::<sha1::Sha1>).takes(Takes::Texts),
    row("SHA2", 2, 2, chars(128), sha2).takes(Takes::Texts),
    row("UUID", 0, 0, chars(36), uuid).impure(),
    row("IS_UUID", 1, 1, Yields::Truth, |a, _| {
        Ok(Datum::truth(parse_uuid(&or_null!(a[0].to_text())).is_some()))
    }),
    row("UUID_TO_BIN", 1, 2, Yields::Kind(bytes(16)), uuid_to_bin),
    row("BIN_TO_UUID", 1, 2, chars(36), bin_to_uuid),
    row("INET_ATON", 1, 1, UNSIGNED, inet_aton),
    row("INET_NTOA", 1, 1, chars(31), |a, c| {
        let n = or_null!(c.int(&a[0])?.and_then(|n| u32::try_from(n).ok()));
        Ok(Datum::text(Ipv4Addr::from(n).to_string()))
    }),
    row("INET6_ATON", 1, 1, Yields::Kind(bytes(16)), |a, _| {
        Ok(Datum::Bytes(match or_null!(address(&a[0])) {
            IpAddr::V4(address) => address.octets().to_vec().into(),
            IpAddr::V6(address) => address.octets().to_vec().into(),
        }))
    }),
    row("INET6_NTOA", 1, 1, chars(39), inet6_ntoa),
    row("IS_IPV4", 1, 1, Yields::Truth, |a, _| {
        Ok(Datum::truth(address(&a[0]).is_some_and(|ip| ip.is_ipv4())))
    }),
    row("IS_IPV4_COMPAT", 1, 1, Yields::Truth, |a, _| {
        Ok(Datum::truth(matches!(ipv6_bits(&a[0]), Some(2..=0xffff_ffff))))
    }),
    row("IS_IPV4_MAPPED", 1, 1, Yields::Truth, |a, _| {
        Ok(Datum::truth(ipv6_bits(&a[0]).is_some_and(|n| n >> 32 == 0xffff)))
    }),
    row("IS_IPV6", 1, 1, Yields::Truth, |a, _| {
        Ok(Datum::truth(address(&a[0]).is_some_and(|ip| ip.is_ipv6())))
    }),
];

const UNSIGNED: Yields = Yields::Kind(ColumnType::UInt { bits: 32 });
const DECODED: Yields = Yields::By(|args| Ok(bytes(args[0].width())));
const ENCODED: Yields = Yields::By(|args| {
    let each = if matches!(args[0].kind, ColumnType::Text { .. }) { 8 } else { 2 };
    Ok(ColumnType::Text { chars_max: args[0].width().saturating_mul(each).max(16) })
});

const fn bytes(bytes_max: u32) -> ColumnType {
    ColumnType::Bytes { bytes_max }
}

fn hex<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    if let Datum::Text(_) | Datum::Bytes(_) = &args[0] {
        let bytes = or_null!(cx.bytes(args, 0));
        return if bytes.len() * 2 > TEXT_BYTES_MAX {
            cx.too_long()
        } else {
            Ok(Datum::text(to_hex(&bytes)))
        };
    }
    Ok(Datum::text(format!("{:X}", word(or_null!(cx.number(&args[0])?)))))
}

fn to_hex(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789ABCDEF";
    let mut out = vec![0; 2 * bytes.len()];
    for (pair, byte) in out.as_chunks_mut::<2>().0.iter_mut().zip(bytes) {
        pair[0] = DIGITS[usize::from(byte >> 4)];
        pair[1] = DIGITS[usize::from(byte & 15)];
    }
    String::from_utf8(out).expect("digits are text")
}

/// Parses hexadecimal digits; `None` if there are other characters.
pub fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let digit = |byte: u8| char::from(byte).to_digit(16).map(|digit| digit as u8);
    let digits = digits.as_bytes();
    // With an odd number of digits, the first digit is a byte of its own.
    let (first, pairs) = digits.split_at(digits.len() % 2);
    let mut out = Vec::with_capacity(digits.len() / 2 + 1);
    for byte in first {
        out.push(digit(*byte)?);
    }
    for pair in pairs.as_chunks::<2>().0 {
        out.push(digit(pair[0])? << 4 | digit(pair[1])?);
    }
    Some(out)
}

/// As in MySQL, a line has 76 characters.
fn to_base64<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let lines: Vec<String> =
        or_null!(cx.bytes(args, 0)).chunks(57).map(|line| STANDARD.encode(line)).collect();
    Ok(Datum::text(lines.join("\n")))
}

/// `FROM_BASE64` in a query. Like MySQL, it ignores the unused bits of the last letter.
pub static LENIENT_FROM_BASE64: Function =
    row("FROM_BASE64", 1, 1, DECODED, |a, _| from_base64(&a[0], &LENIENT));

const LENIENT: GeneralPurpose =
    GeneralPurpose::new(&base64::alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));

fn from_base64<'a>(text: &Datum, decoder: &GeneralPurpose) -> Evaluated<'a> {
    let mut letters = or_null!(text.to_bytes()).into_owned();
    letters.retain(|byte| !byte.is_ascii_whitespace());
    Ok(Datum::Bytes(or_null!(decoder.decode(letters).ok()).into()))
}

/// `CHAR(n, …)`: the bytes of each number, without leading zeros.
fn codes<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let mut out = Vec::with_capacity(args.len());
    for arg in args {
        if let Some(n) = cx.int(arg)?.map(|n| n as u32) {
            out.extend_from_slice(&n.to_be_bytes()[(n.leading_zeros() / 8).min(3) as usize..]);
        }
    }
    Ok(Datum::Bytes(out.into()))
}

const CHARACTERS: Yields = Yields::By(|args| Ok(ColumnType::Text { chars_max: 2 * args.len() as u32 }));

/// `CHAR(… USING utf16)` and its like. `width` is the size of a code unit, in bytes.
fn wide_codes<'a>(args: &[Datum<'a>], cx: &Cx, width: usize) -> Evaluated<'a> {
    let mut units = Vec::new();
    for arg in args {
        let Some(code) = cx.int(arg)?.map(|code| code as u32) else { continue };
        match width == 2 && code > 0xffff {
            true => units.extend([code >> 16, code & 0xffff]),
            false => units.push(code),
        }
    }
    let text = match width {
        2 => char::decode_utf16(units.iter().map(|unit| *unit as u16)).map(Result::ok).collect(),
        _ => units.into_iter().map(char::from_u32).collect::<Option<String>>(),
    };
    if text.is_none() {
        cx.doubt(1300, "HY000", || "Invalid character string".to_owned())?;
    }
    Ok(text.map_or(Datum::Null, Datum::text))
}

fn digest<'a, D: Digest>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    Ok(Datum::text(to_hex(&D::digest(or_null!(cx.bytes(args, 0)))).to_ascii_lowercase()))
}

fn sha2<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    match or_null!(cx.int(&args[1])?) {
        224 => digest::<sha2::Sha224>(args, cx),
        0 | 256 => digest::<sha2::Sha256>(args, cx),
        384 => digest::<sha2::Sha384>(args, cx),
        512 => digest::<sha2::Sha512>(args, cx),
        _ => {
            cx.warn("Warning", 1583, "Incorrect parameters in the call to native function 'sha2'".into());
            Ok(Datum::Null)
        }
    }
}

fn uuid_text<'a>(n: u128) -> Datum<'a> {
    let hex = format!("{n:032x}");
    Datum::text([&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-"))
}

/// A UUID of version 1: the statement's time, and 61 drawn bits in place of the clock sequence and the node.
fn uuid<'a>(_: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    // The time counts in 100 ns since 1582-10-15.
    let time = (cx.now.0 as u64).wrapping_mul(10).wrapping_add(0x01b2_1dd2_1381_4000);
    let high = time << 32 | (time >> 16 & 0xffff_0000) | 0x1000 | (time >> 48 & 0xfff);
    // The multicast bit says that the node is no network address.
    let low = cx.draw() >> 2 | 1 << 63 | 1 << 40;
    Ok(uuid_text(u128::from(high) << 64 | u128::from(low)))
}

/// Parses 32 digits, with or without dashes. With dashes they may stand in braces.
fn parse_uuid(text: &str) -> Option<[u8; 16]> {
    let inner = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(text);
    let dashed = inner.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let digits = if dashed { inner.replace('-', "") } else { text.to_owned() };
    from_hex(&digits).filter(|_| digits.len() == 32)?.try_into().ok()
}

/// The old position of each of the first bytes of a UUID, if the slow parts of its time are moved to the front.
const TIME_FIRST: [usize; 8] = [6, 7, 4, 5, 0, 1, 2, 3];

fn swaps(args: &[Datum]) -> bool {
    args.get(1).and_then(Datum::is_true).unwrap_or(false)
}

fn not_uuid(arg: &Datum, cx: &Cx) -> plait_store::Error {
    let shown: String = arg.to_text().unwrap_or_default().chars().take(64).collect();
    let message = format!("Incorrect string value: '{shown}' for function {}", cx.name());
    plait_store::Error::Sql { code: 1411, state: "HY000", message }
}

fn uuid_to_bin<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let plain = parse_uuid(&or_null!(args[0].to_text())).ok_or_else(|| not_uuid(&args[0], cx))?;
    let from = |at: usize| if at < 8 && swaps(args) { TIME_FIRST[at] } else { at };
    Ok(Datum::Bytes((0..16).map(|at| plain[from(at)]).collect()))
}

fn bin_to_uuid<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let given: [u8; 16] = (*or_null!(args[0].to_bytes())).try_into().map_err(|_| not_uuid(&args[0], cx))?;
    let mut plain = given;
    if swaps(args) {
        TIME_FIRST.iter().zip(given).for_each(|(at, byte)| plain[*at] = byte);
    }
    Ok(uuid_text(u128::from_be_bytes(plain)))
}

fn address(arg: &Datum) -> Option<IpAddr> {
    let text = arg.to_text()?;
    // The numbers of an IPv4 address may have leading zeros.
    let (head, tail) = text.split_at(text.rfind(':').map_or(0, |at| at + 1));
    let byte = |part: &str| part.parse::<u8>().ok().filter(|_| part.len() <= 3 && !part.starts_with('+'));
    match tail.split('.').map(byte).collect::<Option<Vec<u8>>>().as_deref() {
        Some([a, b, c, d]) => format!("{head}{a}.{b}.{c}.{d}").parse().ok(),
        _ => text.parse().ok(),
    }
}

/// As MySQL writes it: the longest run of zeros is left out even if it is one group, and `::1.2.3.4` keeps its form.
fn ipv6_text(address: Ipv6Addr) -> String {
    match (address.segments(), address.to_string()) {
        ([0, 0, 0, 0, 0, 0, 1..=u16::MAX, _], _) => format!("::{}", Ipv4Addr::from(address.to_bits() as u32)),
        (_, text) if text.contains("::") => text,
        ([0, ..], text) => text.replacen("0:", "::", 1),
        (_, text) if text.contains(":0:") => text.replacen(":0:", "::", 1),
        (_, text) => text.strip_suffix(":0").map_or_else(|| text.clone(), |head| format!("{head}::")),
    }
}

/// The bytes of an IPv6 address as a number.
fn ipv6_bits(arg: &Datum) -> Option<u128> {
    let Datum::Bytes(bytes) = arg else { return None };
    Some(u128::from_be_bytes((**bytes).try_into().ok()?))
}

/// Also reads short forms: in `127.1`, the last number is the last byte.
fn inet_aton<'a>(args: &[Datum<'a>], _: &Cx) -> Evaluated<'a> {
    let text = or_null!(args[0].to_text());
    let byte = |part: &str| part.parse::<u8>().ok().filter(|_| !part.starts_with('+'));
    let parts: Vec<u8> = or_null!(text.splitn(4, '.').map(byte).collect());
    let (last, first) = or_null!(parts.split_last());
    let mut bytes = [0, 0, 0, *last];
    bytes[..first.len()].copy_from_slice(first);
    Ok(Datum::Int(u32::from_be_bytes(bytes).into()))
}

fn inet6_ntoa<'a>(args: &[Datum<'a>], _: &Cx) -> Evaluated<'a> {
    let Datum::Bytes(bytes) = &args[0] else { return Ok(Datum::Null) };
    let short = <[u8; 4]>::try_from(&**bytes).map(|bytes| Ipv4Addr::from(bytes).to_string());
    let long = || <[u8; 16]>::try_from(&**bytes).map(|bytes| ipv6_text(bytes.into()));
    Ok(Datum::text(or_null!(short.or_else(|_| long()).ok())))
}
