//! Geometries. A value is kept as MySQL sends it: the number of its reference system (SRID) in four bytes, and then the
//! shape in the well-known binary format (WKB).
//!
//! Values are only checked, stored and returned. Nothing computes with them.
//! Source: OpenGIS Simple Feature Access, part 1, section 8.2.

/// The names of the column types, by WKB's number for their shape. 0 allows every shape.
pub const SHAPES: [&str; 8] = [
    "geometry",
    "point",
    "linestring",
    "polygon",
    "multipoint",
    "multilinestring",
    "multipolygon",
    "geometrycollection",
];

/// Maximum nesting of collections.
const DEPTH_MAX: u32 = 32;
const POINT_BYTES: usize = 16;

/// Returns whether a value is a geometry of this shape, and of this reference system if one is given.
pub fn is_valid(value: &[u8], shape: u8, srid: Option<u32>) -> bool {
    let Some((own, mut rest)) = value.split_first_chunk() else { return false };
    let right_system = srid.is_none_or(|srid| srid == u32::from_le_bytes(*own));
    right_system && skip(&mut rest, shape.into(), DEPTH_MAX).is_some() && rest.is_empty()
}

/// Moves past one shape; `None` if it is malformed, or not of the wanted kind.
fn skip(bytes: &mut &[u8], wanted: u32, depth_left: u32) -> Option<()> {
    let order = *bytes.split_off_first().filter(|order| **order <= 1)?;
    let number = |bytes: &mut &[u8]| {
        let digits = bytes.split_off(..4)?.try_into().ok()?;
        Some(if order == 1 { u32::from_le_bytes(digits) } else { u32::from_be_bytes(digits) })
    };
    let points = |bytes: &mut &[u8], count: u32| bytes.split_off(..count as usize * POINT_BYTES).map(drop);
    let line = |bytes: &mut &[u8]| number(bytes).and_then(|count| points(bytes, count));
    match number(bytes).filter(|shape| wanted == 0 || *shape == wanted)? {
        1 => points(bytes, 1),
        2 => line(bytes),
        3 => (0..number(bytes)?).try_for_each(|_| line(bytes)),
        shape @ 4..=7 => {
            let part = if shape == 7 { 0 } else { shape - 3 };
            (0..number(bytes)?).try_for_each(|_| skip(bytes, part, depth_left.checked_sub(1)?))
        }
        _ => None,
    }
}
