//! Geospatial commands. Each location is stored as a member of a sorted set. Its score is its geohash (see
//! [`places`]).

mod places;

use super::sorted_sets::{Rules, add, store};
use crate::args::{Args, float, int, is, maybe_float};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX};
use crate::sorted::Sorted;
use places::{Area, Hit, Place};
use plait_wire::resp::Reply;

const SEARCH: &str =
    "O(N+log(M)), N: number of members in the cells around the area, M: size of the sorted set";

pub(super) const ROWS: &[Row] = &[
    row("geoadd", geoadd, -5, WRITE | GROWS).key().doc(
        "3.2.0",
        "O(M*log(N)), M: number of given members, N: size of the sorted set",
        "Adds members with their longitudes and latitudes, or moves them.",
    ),
    row("geopos", geopos, -2, READ).key().doc(
        "3.2.0",
        "O(N), N: number of given members",
        "Returns the longitudes and latitudes of members.",
    ),
    row("geohash", geohash, -2, READ).key().doc(
        "3.2.0",
        "O(N), N: number of given members",
        "Returns the places of members as geohashes, which other programs know.",
    ),
    row("geodist", geodist, -4, READ).key().doc("3.2.0", "O(1)", "Returns the distance between two members."),
    row("geosearch", geosearch, -7, READ).key().doc(
        "6.2.0",
        SEARCH,
        "Returns the members inside a circle or a rectangle.",
    ),
    row("geosearchstore", geosearchstore, -8, WRITE | GROWS).keys(1, 2, 1).doc(
        "6.2.0",
        SEARCH,
        "Makes a sorted set of the members inside a circle or a rectangle.",
    ),
    row("georadius", georadius, -6, WRITE | GROWS | MOVABLE_KEYS).key().doc(
        "3.2.0",
        SEARCH,
        "Returns or stores the members in a circle around a place.",
    ),
    row("georadius_ro", georadius_ro, -6, READ).key().doc(
        "3.2.10",
        SEARCH,
        "Returns the members in a circle around a place.",
    ),
    row("georadiusbymember", georadiusbymember, -5, WRITE | GROWS | MOVABLE_KEYS).key().doc(
        "3.2.0",
        SEARCH,
        "Returns or stores the members in a circle around another one.",
    ),
    row("georadiusbymember_ro", georadiusbymember_ro, -5, READ).key().doc(
        "3.2.10",
        SEARCH,
        "Returns the members in a circle around another one.",
    ),
];

fn place(longitude: &[u8], latitude: &[u8]) -> Result<Place, Fail> {
    let (longitude, latitude) = (float(longitude)?, float(latitude)?);
    Place::new(longitude, latitude)
        .ok_or_else(|| format!("ERR invalid longitude,latitude pair {longitude:.6},{latitude:.6}").into())
}

fn geoadd(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (mut rules, mut counts_changed, mut at) = (Rules::default(), false, 2);
    while let Some(word) = args.get(at) {
        match word {
            _ if is(word, "nx") => rules.only_new = true,
            _ if is(word, "xx") => rules.only_old = true,
            _ if is(word, "ch") => counts_changed = true,
            _ => break,
        }
        at += 1;
    }
    let triples = args.skip(at);
    if triples.is_empty() || !triples.len().is_multiple_of(3) || rules.only_new && rules.only_old {
        return Err(SYNTAX);
    }
    let member =
        |at| Ok((triples.get(at + 2).unwrap_or_default(), place(&triples[at], &triples[at + 1])?.code()));
    let members = (0..triples.len()).step_by(3).map(member).collect::<Result<Vec<_>, Fail>>()?;
    let (added, changed) = add(cx, &args[1], &rules, members.into_iter())?;
    out.int(if counts_changed { added + changed } else { added });
    Ok(())
}

/// The coordinates of a member.
fn find(sorted: Option<&Sorted>, member: &[u8]) -> Option<Place> {
    sorted?.score(member).map(Place::of)
}

fn write_place(place: Place, out: &mut Reply) {
    out.array(2);
    out.decimal(place.longitude);
    out.decimal(place.latitude);
}

fn geopos(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (sorted, members) = (cx.sorted(&args[1])?, args.skip(2));
    out.array(members.len());
    members.iter().for_each(|member| match find(sorted, member) {
        Some(place) => write_place(place, out),
        None => out.nil_array(),
    });
    Ok(())
}

fn geohash(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (sorted, members) = (cx.sorted(&args[1])?, args.skip(2));
    out.array(members.len());
    members.iter().for_each(|member| match find(sorted, member) {
        Some(place) => out.bulk(&place.geohash()),
        None => out.nil(),
    });
    Ok(())
}

/// Parses a unit of length, such as `km`, and returns its length in metres.
fn metres(word: &[u8]) -> Result<f64, Fail> {
    match word {
        _ if is(word, "m") => Ok(1.0),
        _ if is(word, "km") => Ok(1000.0),
        _ if is(word, "ft") => Ok(0.3048),
        _ if is(word, "mi") => Ok(1609.34),
        _ => Err(Fail::new("ERR unsupported unit provided. please use M, KM, FT, MI")),
    }
}

/// Writes a distance with four decimal places.
fn write_distance(distance: f64, out: &mut Reply) {
    let parts = (distance * 10_000.0).round_ties_even() as i64;
    out.bulk(format!("{}.{:04}", parts / 10_000, parts % 10_000).as_bytes());
}

fn geodist(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let unit = match args.get(4) {
        Some(_) if args.len() > 5 => return Err(SYNTAX),
        word => word.map_or(Ok(1.0), metres)?,
    };
    let sorted = cx.sorted(&args[1])?;
    match (find(sorted, &args[2]), find(sorted, &args[3])) {
        (Some(from), Some(to)) => write_distance(from.distance(to) / unit, out),
        _ => out.nil(),
    }
    Ok(())
}

/// The commands that search. They differ in their arguments.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// `GEOSEARCH`: centre and area are options.
    Search,
    /// `GEOSEARCHSTORE`.
    Store,
    /// The older `GEORADIUS` commands. Their arguments begin with a centre and a radius. If `may_store` is true,
    /// they accept an option that stores the result.
    Radius { around_member: bool, may_store: bool },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    Nearest,
    Farthest,
}

/// A parsed search command: where to search, and what to do with the result.
#[derive(Debug, Default)]
struct Query<'a> {
    /// Centre of the search. `None` if the centre is given as a member of a missing key; the result is then
    /// empty.
    center: Option<Place>,
    /// The search area (in metres), and the factor that converts the client's unit to metres.
    area: Option<(Area, f64)>,
    with_distance: bool,
    with_code: bool,
    with_place: bool,
    order: Option<Order>,
    /// Maximum number of members to return; 0: no limit.
    count: usize,
    /// True if any members in the area may be returned, not only the nearest ones.
    any: bool,
    store: Option<&'a [u8]>,
    /// True if the stored scores are distances.
    stores_distances: bool,
}

fn length(argument: &[u8], why: &'static str) -> Result<f64, Fail> {
    maybe_float(argument).ok_or(Fail::new(why))
}

fn circle(radius: &[u8], unit: &[u8]) -> Result<(Area, f64), Fail> {
    let radius = length(radius, "ERR need numeric radius")?;
    if radius < 0.0 {
        return Err(Fail::new("ERR radius cannot be negative"));
    }
    let unit = metres(unit)?;
    Ok((Area::Circle { radius: radius * unit }, unit))
}

fn rectangle(width: &[u8], height: &[u8], unit: &[u8]) -> Result<(Area, f64), Fail> {
    let width = length(width, "ERR need numeric width")?;
    let height = length(height, "ERR need numeric height")?;
    if width < 0.0 || height < 0.0 {
        return Err(Fail::new("ERR height or width cannot be negative"));
    }
    let unit = metres(unit)?;
    Ok((Area::Rectangle { width: width * unit, height: height * unit }, unit))
}

/// The coordinates of the member at the centre of the search; `None` if the key is missing.
fn center(sorted: Option<&Sorted>, member: &[u8]) -> Result<Option<Place>, Fail> {
    let place = find(sorted, member);
    if sorted.is_some() && place.is_none() {
        return Err(Fail::new("ERR could not decode requested zset member"));
    }
    Ok(place)
}

impl<'a> Query<'a> {
    fn read(args: Args<'a>, kind: Kind, sorted: Option<&Sorted>) -> Result<Query<'a>, Fail> {
        let mut query = Query::default();
        let options = match kind {
            Kind::Search => args.skip(2),
            Kind::Store => {
                query.store = args.get(1);
                args.skip(3)
            }
            Kind::Radius { around_member: false, .. } => {
                query.center = Some(place(&args[2], &args[3])?);
                query.area = Some(circle(&args[4], &args[5])?);
                args.skip(6)
            }
            Kind::Radius { around_member: true, .. } => {
                query.center = center(sorted, &args[2])?;
                if sorted.is_some() {
                    query.area = Some(circle(&args[3], &args[4])?);
                }
                args.skip(5)
            }
        };
        query.read_options(options, kind, sorted, &args[0])?;
        if query.any && query.count == 0 {
            return Err(Fail::new("ERR the ANY argument requires COUNT argument"));
        }
        if query.count > 0 && !query.any {
            query.order = query.order.or(Some(Order::Nearest));
        }
        Ok(query)
    }

    /// Reads the options, which may come in any order. `command` is the command name as the client sent it.
    fn read_options(&mut self, args: Args<'a>, kind: Kind, sorted: Option<&Sorted>, command: &[u8]) -> Done {
        let is_search = !matches!(kind, Kind::Radius { .. });
        let may_store = matches!(kind, Kind::Radius { may_store: true, .. });
        let (mut by_member, mut by_place, mut words) = (false, false, args.iter());
        while let Some(word) = words.next() {
            let left = words.len();
            let mut next = || words.next().unwrap_or_default();
            match word {
                _ if is(word, "withdist") => self.with_distance = true,
                _ if is(word, "withhash") => self.with_code = true,
                _ if is(word, "withcoord") => self.with_place = true,
                _ if is(word, "any") => self.any = true,
                _ if is(word, "asc") => self.order = Some(Order::Nearest),
                _ if is(word, "desc") => self.order = Some(Order::Farthest),
                _ if left >= 1 && is(word, "count") => {
                    let count = usize::try_from(int(next())?).ok().filter(|count| *count > 0);
                    self.count = count.ok_or(Fail::new("ERR COUNT must be > 0"))?;
                }
                _ if may_store && left >= 1 && (is(word, "store") || is(word, "storedist")) => {
                    (self.store, self.stores_distances) = (Some(next()), is(word, "storedist"));
                }
                _ if kind == Kind::Store && is(word, "storedist") => self.stores_distances = true,
                _ if is_search && !by_place && left >= 1 && is(word, "frommember") => {
                    (self.center, by_member) = (center(sorted, next())?, true);
                }
                _ if is_search && !by_member && left >= 2 && is(word, "fromlonlat") => {
                    (self.center, by_place) = (Some(place(next(), next())?), true);
                }
                _ if is_search && !self.is_rectangle() && left >= 2 && is(word, "byradius") => {
                    self.area = Some(circle(next(), next())?);
                }
                _ if is_search && !self.is_circle() && left >= 3 && is(word, "bybox") => {
                    self.area = Some(rectangle(next(), next(), next())?);
                }
                _ => return Err(SYNTAX),
            }
        }
        if self.store.is_some() && (self.with_distance || self.with_code || self.with_place) {
            let what = if is_search { "GEOSEARCHSTORE" } else { "STORE option in GEORADIUS" };
            let why = format!("ERR {what} is not compatible with WITHDIST, WITHHASH and WITHCOORD options");
            return Err(why.into());
        }
        let missing = match self.area {
            _ if is_search && !by_member && !by_place => "FROMMEMBER or FROMLONLAT",
            None if is_search => "BYRADIUS and BYBOX",
            _ => return Ok(()),
        };
        let command = String::from_utf8_lossy(command);
        Err(format!("ERR exactly one of {missing} can be specified for {command}").into())
    }

    fn is_circle(&self) -> bool {
        matches!(self.area, Some((Area::Circle { .. }, _)))
    }

    fn is_rectangle(&self) -> bool {
        matches!(self.area, Some((Area::Rectangle { .. }, _)))
    }

    /// The members in the area. Their distances are in the client's unit.
    fn search<'s>(&self, sorted: &'s Sorted) -> Vec<Hit<'s>> {
        let (Some(center), Some((area, unit))) = (self.center, self.area) else { return Vec::new() };
        let wanted = if self.count == 0 { usize::MAX } else { self.count };
        let mut hits = area.members(center, sorted, if self.any { wanted } else { usize::MAX });
        match self.order {
            None => {}
            Some(Order::Nearest) => hits.sort_by(|a, b| a.distance.total_cmp(&b.distance)),
            Some(Order::Farthest) => hits.sort_by(|a, b| b.distance.total_cmp(&a.distance)),
        }
        hits.truncate(wanted);
        hits.iter_mut().for_each(|hit| hit.distance /= unit);
        hits
    }

    fn write(&self, hits: &[Hit], out: &mut Reply) {
        let extras =
            [self.with_distance, self.with_code, self.with_place].map(usize::from).iter().sum::<usize>();
        out.array(hits.len());
        for hit in hits {
            if extras > 0 {
                out.array(1 + extras);
            }
            out.bulk(hit.member);
            if self.with_distance {
                write_distance(hit.distance, out);
            }
            if self.with_code {
                out.int(hit.code as i64);
            }
            if self.with_place {
                write_place(Place::of(hit.code), out);
            }
        }
    }
}

fn geosearch(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    search(cx, &args[1], args, Kind::Search, out)
}

fn geosearchstore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    search(cx, &args[2], args, Kind::Store, out)
}

fn georadius(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    search(cx, &args[1], args, Kind::Radius { around_member: false, may_store: true }, out)
}

fn georadius_ro(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    search(cx, &args[1], args, Kind::Radius { around_member: false, may_store: false }, out)
}

fn georadiusbymember(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    search(cx, &args[1], args, Kind::Radius { around_member: true, may_store: true }, out)
}

fn georadiusbymember_ro(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    search(cx, &args[1], args, Kind::Radius { around_member: true, may_store: false }, out)
}

fn search(cx: &mut Cx, key: &[u8], args: Args, kind: Kind, out: &mut Reply) -> Done {
    let sorted = cx.sorted(key)?;
    let query = Query::read(args, kind, sorted)?;
    let hits = sorted.map_or(Vec::new(), |sorted| query.search(sorted));
    let Some(target) = query.store else {
        query.write(&hits, out);
        return Ok(());
    };
    let score = |hit: &Hit| if query.stores_distances { hit.distance } else { hit.code };
    let result = hits.iter().map(|hit| (hit.member, score(hit))).collect();
    let event = if kind == Kind::Store { "geosearchstore" } else { "georadiusstore" };
    store(cx, target, result, event, out);
    Ok(())
}
