//! Places on the earth, their codes (geohashes), and the search for the members in an area.
//!
//! A code has 52 bits, so a score can hold it exactly. The bits alternately halve the range of the longitude
//! and of the latitude. So codes with a common prefix lie in one cell of a grid, and are adjacent in the
//! sorted set.
//! A search covers the cell of its centre and the eight cells around it. The grid is chosen so that these
//! nine cells contain the area.
//! Codes, cells and their order match Redis, so clients see the same scores and the same order.

use crate::sorted::Sorted;

/// Bits per coordinate in a code. Each bit halves the range of the longitude or the latitude.
const BITS: u32 = 26;
/// Radius of the earth, in metres.
const EARTH_RADIUS: f64 = 6_372_797.560856;
/// Half the width of the Mercator map on which the grid lies, in metres.
const HALF_MAP: f64 = 20_037_726.37;
const GEOHASH_DIGITS: &[u8; 32] = b"0123456789bcdefghjkmnpqrstuvwxyz";

/// A range of degrees that is divided into equal parts.
#[derive(Debug, Clone, Copy)]
struct Scale {
    min: f64,
    max: f64,
}

const LONGITUDES: Scale = Scale { min: -180.0, max: 180.0 };
/// The range of latitudes that a square Mercator map covers.
const LATITUDES: Scale = Scale { min: -85.05112878, max: 85.05112878 };
const ALL_LATITUDES: Scale = Scale { min: -90.0, max: 90.0 };

impl Scale {
    fn contains(self, degrees: f64) -> bool {
        (self.min..=self.max).contains(&degrees)
    }

    /// Divides the scale into `2^bits` parts, and returns the number of the part that contains this angle.
    fn part(self, degrees: f64, bits: u32) -> u32 {
        ((degrees - self.min) / (self.max - self.min) * f64::from(1_u32 << bits)) as u32
    }

    /// The lower and upper bound of the given part of the scale, in degrees.
    fn ends(self, part: u32, bits: u32) -> (f64, f64) {
        let end = |part: f64| self.min + part / f64::from(1_u32 << bits) * (self.max - self.min);
        (end(part.into()), end(f64::from(part) + 1.0))
    }

    fn middle(self, part: u32) -> f64 {
        let (min, max) = self.ends(part, BITS);
        ((min + max) / 2.0).clamp(self.min, self.max)
    }
}

/// Interleaves the bits of two numbers. `odd` supplies the higher bit of each pair.
fn interleave(odd: u32, even: u32) -> u64 {
    let spread = |n: u32| {
        let steps = [
            (16, 0x0000_ffff_0000_ffff),
            (8, 0x00ff_00ff_00ff_00ff),
            (4, 0x0f0f_0f0f_0f0f_0f0f),
            (2, 0x3333_3333_3333_3333),
            (1, 0x5555_5555_5555_5555),
        ];
        steps.into_iter().fold(u64::from(n), |n, (by, mask)| (n | n << by) & mask)
    };
    spread(odd) << 1 | spread(even)
}

/// Undoes [`interleave`].
fn separate(code: u64) -> (u32, u32) {
    let gather = |n: u64| {
        let steps = [
            (1, 0x3333_3333_3333_3333),
            (2, 0x0f0f_0f0f_0f0f_0f0f),
            (4, 0x00ff_00ff_00ff_00ff),
            (8, 0x0000_ffff_0000_ffff),
            (16, 0x0000_0000_ffff_ffff),
        ];
        steps.into_iter().fold(n & 0x5555_5555_5555_5555, |n, (by, mask)| (n | n >> by) & mask) as u32
    };
    (gather(code >> 1), gather(code))
}

/// A longitude and a latitude, in degrees.
#[derive(Debug, Clone, Copy)]
pub struct Place {
    pub longitude: f64,
    pub latitude: f64,
}

impl Place {
    /// `None` if the place is not on the map.
    pub fn new(longitude: f64, latitude: f64) -> Option<Place> {
        let is_on_map = LONGITUDES.contains(longitude) && LATITUDES.contains(latitude);
        is_on_map.then_some(Place { longitude, latitude })
    }

    /// Decodes a geohash, and returns the centre of its cell in the finest grid.
    pub fn of(code: f64) -> Place {
        let (x, y) = separate(code as u64);
        Place { longitude: LONGITUDES.middle(x), latitude: LATITUDES.middle(y) }
    }

    pub fn code(self) -> f64 {
        Cell::of(self, BITS).codes().0
    }

    /// The standard geohash text. It covers all latitudes, including those beyond the map.
    pub fn geohash(self) -> [u8; 11] {
        let code = interleave(LONGITUDES.part(self.longitude, BITS), ALL_LATITUDES.part(self.latitude, BITS));
        let mut text = [b'0'; 11];
        // Eleven digits need 55 bits, but a code has only 52. So the last digit is always 0, as in Redis.
        for (at, digit) in text[..10].iter_mut().enumerate() {
            *digit = GEOHASH_DIGITS[(code >> (47 - 5 * at)) as usize % 32];
        }
        text
    }

    /// The distance in metres, by the haversine formula.
    pub fn distance(self, other: Place) -> f64 {
        let [from, to] = [self.latitude, other.latitude].map(f64::to_radians);
        let east = ((other.longitude.to_radians() - self.longitude.to_radians()) / 2.0).sin();
        if east == 0.0 {
            return EARTH_RADIUS * (to - from).abs();
        }
        let north = ((to - from) / 2.0).sin();
        let square = north * north + from.cos() * to.cos() * east * east;
        2.0 * EARTH_RADIUS * square.sqrt().min(1.0).asin()
    }
}

/// A cell in a grid of `2^bits` columns and `2^bits` rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Cell {
    x: u32,
    y: u32,
    bits: u32,
}

impl Cell {
    fn of(place: Place, bits: u32) -> Cell {
        Cell { x: LONGITUDES.part(place.longitude, bits), y: LATITUDES.part(place.latitude, bits), bits }
    }

    /// The cell that is `east` columns and `north` rows away. Columns and rows wrap around.
    fn beside(self, (east, north): (i32, i32)) -> Cell {
        let go = |part: u32, by: i32| match by {
            0 => part,
            _ => part.wrapping_add_signed(by) % (1 << self.bits),
        };
        Cell { x: go(self.x, east), y: go(self.y, north), ..self }
    }

    /// The range of geohashes in this cell. The start is inclusive and the end is exclusive.
    fn codes(self) -> (f64, f64) {
        let (code, rest) = (interleave(self.x, self.y), 2 * (BITS - self.bits));
        ((code << rest) as f64, ((code + 1) << rest) as f64)
    }

    fn borders(self) -> Borders {
        let (west, east) = LONGITUDES.ends(self.x, self.bits);
        let (south, north) = LATITUDES.ends(self.y, self.bits);
        Borders { west, east, south, north }
    }
}

#[derive(Debug, Clone, Copy)]
struct Borders {
    west: f64,
    east: f64,
    south: f64,
    north: f64,
}

/// The cells that a search visits, in order. Each is an offset: columns to the east, rows to the north.
const CELLS: [(i32, i32); 9] = [(0, 0), (0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, 1), (1, -1), (-1, -1)];

/// An area around a centre. Lengths are in metres.
#[derive(Debug, Clone, Copy)]
pub enum Area {
    Circle { radius: f64 },
    Rectangle { width: f64, height: f64 },
}

/// A member that was found.
#[derive(Debug)]
pub struct Hit<'a> {
    pub member: &'a [u8],
    pub code: f64,
    pub distance: f64,
}

impl Area {
    /// The distance from `center` to `place`; `None` if `place` is outside the area.
    fn distance(self, center: Place, place: Place) -> Option<f64> {
        match self {
            Area::Circle { radius } => Some(center.distance(place)).filter(|distance| *distance <= radius),
            Area::Rectangle { width, height } => {
                let beside = Place { longitude: center.longitude, ..place };
                let is_inside =
                    center.distance(beside) <= height / 2.0 && beside.distance(place) <= width / 2.0;
                is_inside.then(|| center.distance(place))
            }
        }
    }

    /// The bounding box of the area, in degrees.
    fn borders(self, center: Place) -> Borders {
        let (across, along) = match self {
            Area::Circle { radius } => (radius, radius),
            Area::Rectangle { width, height } => (width / 2.0, height / 2.0),
        };
        let Place { longitude, latitude } = center;
        let rows = (along / EARTH_RADIUS).to_degrees();
        let (south, north) = (latitude - rows, latitude + rows);
        let narrowest: f64 = if latitude < 0.0 { south } else { north };
        let columns = (across / EARTH_RADIUS / narrowest.to_radians().cos()).to_degrees();
        Borders { west: longitude - columns, east: longitude + columns, south, north }
    }

    /// Chooses the grid whose cells are about as large as the area. Towards the poles the map is stretched, so the
    /// cells must be larger there.
    fn bits(self, center: Place) -> u32 {
        let reach = match self {
            Area::Circle { radius } => radius,
            Area::Rectangle { width, height } => (width / 2.0).hypot(height / 2.0),
        };
        let doubled = std::iter::successors(Some(reach), |reach| Some(reach * 2.0));
        let doublings = doubled.take(2 * BITS as usize).take_while(|reach| *reach < HALF_MAP).count();
        let latitude = center.latitude.abs();
        let margin = 1 + u32::from(latitude > 66.0) + u32::from(latitude > 80.0);
        (doublings as u32).saturating_sub(margin).clamp(1, BITS)
    }

    /// The cells that may overlap the area.
    fn cells(self, center: Place) -> Vec<Cell> {
        let (area, mut cell) = (self.borders(center), Cell::of(center, self.bits(center)));
        let [north, south, east, west] = [1, 2, 3, 4].map(|at| cell.beside(CELLS[at]).borders());
        let reaches_beyond = north.north < area.north
            || south.south > area.south
            || east.east < area.east
            || west.west > area.west;
        if reaches_beyond && cell.bits > 1 {
            cell = Cell::of(center, cell.bits - 1);
        }
        let own = cell.borders();
        let is_needed = |(east, north): &(i32, i32)| {
            let is_inside = *north < 0 && own.south < area.south
                || *north > 0 && own.north > area.north
                || *east < 0 && own.west < area.west
                || *east > 0 && own.east > area.east;
            cell.bits == 1 || !is_inside
        };
        let mut cells: Vec<Cell> = CELLS.into_iter().filter(is_needed).map(|by| cell.beside(by)).collect();
        // In the coarsest grid, a cell has the same neighbour on both sides, so duplicates are removed.
        cells.dedup();
        cells
    }

    /// The members in the area, up to `max`, in no particular order.
    pub fn members(self, center: Place, sorted: &Sorted, max: usize) -> Vec<Hit<'_>> {
        let mut hits = Vec::new();
        for cell in self.cells(center) {
            let (first, end) = cell.codes();
            let rank = |code| sorted.count_below(|_, score| score < code);
            let found = sorted.range(rank(first), rank(end)).filter_map(|(member, code)| {
                let distance = self.distance(center, Place::of(code))?;
                Some(Hit { member, code, distance })
            });
            hits.extend(found.take(max - hits.len()));
        }
        hits
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn place() -> impl Strategy<Value = Place> {
        // Near the poles a search may miss places, as in Redis.
        (-180.0..180.0, -70.0..70.0).prop_map(|(longitude, latitude)| Place { longitude, latitude })
    }

    fn area() -> impl Strategy<Value = Area> {
        let length = || prop_oneof![10.0..1e4, 1e4..1e6, 1e6..5e6];
        prop_oneof![
            length().prop_map(|radius| Area::Circle { radius }),
            (length(), length()).prop_map(|(width, height)| Area::Rectangle { width, height }),
        ]
    }

    proptest! {
        #[test]
        fn a_code_gives_its_place(place in place()) {
            let found = Place::of(place.code());
            prop_assert!(found.distance(place) < 0.6, "{found:?}");
            prop_assert_eq!(found.code(), place.code());
        }

        #[test]
        fn a_search_finds_all_members_of_an_area(
            center in place(),
            area in area(),
            offsets in prop::collection::vec((-2.0..2.0, -2.0..2.0), 1..100),
        ) {
            // Most places are near the area, so that some are inside and some are not.
            let borders = area.borders(center);
            let (width, height) = (borders.east - center.longitude, borders.north - center.latitude);
            let near = offsets.iter().filter_map(|(x, y)| {
                let longitude = (center.longitude + x * width + 540.0).rem_euclid(360.0) - 180.0;
                Place::new(longitude, (center.latitude + y * height).clamp(-70.0, 70.0))
            });
            let codes: Vec<(String, f64)> = near.map(|place| (place.code().to_string(), place.code())).collect();
            let sorted: Sorted = codes.iter().map(|(name, code)| (name.as_bytes(), *code)).collect();
            let mut found: Vec<_> = area.members(center, &sorted, usize::MAX).iter().map(|hit| hit.code).collect();
            found.sort_by(f64::total_cmp);
            let is_inside = |code: &f64| area.distance(center, Place::of(*code)).is_some();
            // As in Redis, a search may miss a member whose longitude is outside the bounding box (scripts/geo.txt).
            let is_in_box = |code: &f64| {
                ((Place::of(*code).longitude - center.longitude + 540.0).rem_euclid(360.0) - 180.0).abs() <= width
            };
            let is_due = |code: &f64| is_inside(code) && (is_in_box(code) || found.contains(code));
            let expected: Vec<_> = sorted.iter().map(|(_, code)| code).filter(is_due).collect();
            prop_assert_eq!(found, expected);
        }
    }
}
