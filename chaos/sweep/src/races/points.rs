//! Chooses the requests before which an operation gives way: those whose order against the other operation can matter.
//!
//! Data is told apart by table and by the shape of a key. A request that may use more than it names uses everything.

use crate::data::sql::{SYSTEM_DATABASES, Sql};
use plait_control::aim::{Change, Kind, Naming, Point, Request, Service};
use plait_control::fail::Res;
use std::collections::{BTreeMap, BTreeSet};

/// All named locks count as this table.
const NAMED_LOCKS: &str = "(named locks)";
/// The commands of the cache that use other keys than their first and those that they write.
const WIDE_COMMANDS: [&str; 27] = [
    "BITOP",
    "EXISTS",
    "FLUSHALL",
    "FLUSHDB",
    "KEYS",
    "LCS",
    "MGET",
    "PFCOUNT",
    "PFMERGE",
    "RANDOMKEY",
    "SCAN",
    "SDIFF",
    "SINTER",
    "SINTERCARD",
    "SORT",
    "SORT_RO",
    "SUNION",
    "SWAPDB",
    "TOUCH",
    "WATCH",
    "XREAD",
    "XREADGROUP",
    "ZDIFF",
    "ZINTER",
    "ZINTERCARD",
    "ZUNION",
    "OBJECT",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    Reads,
    /// A foreign key locks its parent so.
    Shares,
    /// It locks, or writes without a commit. A plain read does not notice that.
    Locks,
    Changes,
}

impl Use {
    fn meets(self, other: Use) -> bool {
        matches!(
            (self.min(other), self.max(other)),
            (_, Use::Changes) | (Use::Shares | Use::Locks, Use::Locks)
        )
    }
}

/// The strongest use of each table or shape of keys. `None` is all data of its service.
#[derive(Debug, Clone, Default)]
pub(super) struct Footprint(BTreeMap<(Service, Option<String>), Use>);

impl Footprint {
    fn add(&mut self, service: Service, name: Option<String>, how: Use) {
        let known = self.0.entry((service, name)).or_insert(how);
        *known = how.max(*known);
    }

    fn extend(&mut self, other: &Footprint) {
        other.0.iter().for_each(|((service, name), how)| self.add(*service, name.clone(), *how));
    }

    pub fn of<'a>(steps: impl IntoIterator<Item = &'a Step>) -> Footprint {
        let mut all = Footprint::default();
        steps.into_iter().for_each(|step| all.extend(&step.footprint));
        all
    }

    pub fn meets(&self, other: &Footprint) -> bool {
        self.0.iter().any(|((service, name), how)| {
            other.0.iter().any(|((other_service, other_name), other_how)| {
                let is_same = name.is_none() || other_name.is_none() || name == other_name;
                service == other_service && is_same && how.meets(*other_how)
            })
        })
    }
}

/// The ways in which a statement uses tables that it does not name. All names are in lower case.
#[derive(Default)]
pub(super) struct Schema {
    pub tables: BTreeSet<String>,
    views: BTreeSet<String>,
    with_triggers: BTreeSet<String>,
    /// The child and the parent of each foreign key.
    foreign_keys: Vec<(String, String)>,
}

/// A request of one operation.
#[derive(Debug, Clone)]
pub(super) struct Step {
    pub point: Point,
    pub footprint: Footprint,
    pub may_pause: bool,
    pub writes: bool,
}

impl Schema {
    pub async fn read(sql: &mut Sql<'_>) -> Res<Schema> {
        let mut rows = async |columns: &str, table: &str, owner: &str| {
            sql.rows(&format!("SELECT {columns} FROM information_schema.{table} WHERE {owner}_schema NOT IN {SYSTEM_DATABASES}")).await
        };
        let name = "LOWER(table_name)";
        let keys =
            rows("LOWER(table_name), LOWER(referenced_table_name)", "referential_constraints", "constraint")
                .await?;

        Ok(Schema {
            tables: rows(name, "tables", "table").await?.into_iter().flatten().collect(),
            views: rows(name, "views", "table").await?.into_iter().flatten().collect(),
            with_triggers: rows("LOWER(event_object_table)", "triggers", "trigger")
                .await?
                .into_iter()
                .flatten()
                .collect(),
            foreign_keys: keys
                .into_iter()
                .flat_map(<[String; 2]>::try_from)
                .map(<(String, String)>::from)
                .collect(),
        })
    }

    /// The tables that a removal from these can cascade to, with themselves.
    fn descendants(&self, tables: &[String]) -> BTreeSet<String> {
        let mut all: BTreeSet<String> = tables.iter().cloned().collect();
        while let Some((child, _)) =
            self.foreign_keys.iter().find(|(child, parent)| all.contains(parent) && !all.contains(child))
        {
            all.insert(child.clone());
        }
        all
    }

    /// The tables or keys of a request. It is empty if they can't be told.
    fn names(&self, request: &Request, naming: &Naming) -> BTreeSet<String> {
        let writes = request.kind == Kind::Write;
        let hides =
            |table: &String| self.views.contains(table) || writes && self.with_triggers.contains(table);
        let is_wide = request.script.is_some()
            || request.verb.ends_with("STORE")
            || WIDE_COMMANDS.contains(&&*request.verb);

        match request.service {
            _ if request.change == Change::Opaque => BTreeSet::new(),
            Service::Cache if is_wide => BTreeSet::new(),
            Service::Cache => {
                request.targets.iter().chain([&request.name]).map(|key| naming.key_shape(key)).collect()
            }
            Service::Sql if request.tables.iter().any(hides) => BTreeSet::new(),
            Service::Sql if request.kind == Kind::Lock => {
                request.tables.iter().cloned().chain([NAMED_LOCKS.to_owned()]).collect()
            }
            Service::Sql if ["DELETE", "REPLACE"].contains(&&*request.verb) => {
                self.descendants(&request.tables)
            }
            Service::Sql => request.tables.iter().cloned().collect(),
        }
    }

    /// What a request uses at once, if it uses its names in this way.
    fn footprint(&self, request: &Request, how: Use, naming: &Naming) -> Footprint {
        let (mut footprint, names) = (Footprint::default(), self.names(request, naming));
        if names.is_empty() {
            footprint.add(request.service, None, how);
        }

        let parents = self
            .foreign_keys
            .iter()
            .filter(|(child, _)| request.kind == Kind::Write && request.tables.contains(child));
        parents.for_each(|(_, parent)| footprint.add(Service::Sql, Some(parent.clone()), Use::Shares));
        names.into_iter().for_each(|name| footprint.add(request.service, Some(name), how));
        footprint
    }

    /// The steps of one operation. The end of a transaction uses all that the transaction has written or locked.
    pub fn steps<'a>(&self, requests: impl IntoIterator<Item = &'a Request>, naming: &Naming) -> Vec<Step> {
        let mut open: BTreeMap<u64, Footprint> = BTreeMap::new();
        let step = |request: &Request| {
            let own = |how| self.footprint(request, how, naming);
            let ends = request.commits || request.ends_transaction || request.kind == Kind::Rollback;
            let is_cache = request.service == Service::Cache;

            let (mut footprint, at_end) = match request.kind {
                Kind::Write => (own(Use::Locks), own(Use::Changes)),
                Kind::Lock | Kind::LockingRead => (own(Use::Locks), own(Use::Locks)),
                Kind::Read if request.publishes() => (own(Use::Changes), Footprint::default()),
                // EXEC runs the reads that are queued, and looks at the keys that are watched.
                Kind::Read if is_cache => (own(Use::Reads), own(Use::Reads)),
                Kind::Read => (own(Use::Reads), Footprint::default()),
                Kind::Setup | Kind::Begin | Kind::Rollback | Kind::Commit => Default::default(),
            };
            let transaction = open.entry(request.connection).or_default();
            if is_cache && ends && !request.ends_transaction {
                footprint = at_end;
            } else if ends {
                footprint.extend(&std::mem::take(transaction));
                footprint.extend(&at_end);
            } else {
                transaction.extend(&at_end);
            }

            let is_queued = is_cache && request.kind == Kind::Write && !request.may_commit;
            let (point, writes) = ((request.key, request.nth), request.kind >= Kind::Write);
            Step { point, footprint, may_pause: !request.is_poll && !is_queued, writes }
        };
        requests.into_iter().map(step).collect()
    }
}

/// The places before which a pause of these steps lets `other` do something that no earlier or later pause does.
/// Both the steps before it and the one at it must meet the other operation.
pub(super) fn pauses(steps: &[Step], other: &Footprint) -> Vec<usize> {
    let meeting = (0..steps.len()).filter(|at| steps[*at].footprint.meets(other));
    meeting.skip(1).filter(|at| steps[*at].may_pause).collect()
}

/// The places at which the `second` operation can give way again, after the first has paused between `before` and `after`.
/// Left out are those whose run equals one with a single pause, or with a later first pause.
pub(super) fn second_pauses(before: &[Step], after: &[Step], second: &[Step]) -> Vec<usize> {
    let (earlier, rest) = (Footprint::of(before), Footprint::of(after));
    let first_meeting =
        |footprint: &Footprint| second.iter().position(|step| step.footprint.meets(footprint));
    let Some((from_earlier, from_paused)) = first_meeting(&earlier).zip(first_meeting(&after[0].footprint))
    else {
        return Vec::new();
    };

    let later = from_earlier.max(from_paused) + 1..second.len();
    later.filter(|at| second[*at].may_pause && second[*at].footprint.meets(&rest)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a request: `r`, `l` or `w` and its table, or `c` for a commit. A capital `W` commits by itself.
    fn steps(schema: &Schema, words: &str) -> Vec<Step> {
        let request = |word: &str| {
            let (verb, table) = word.split_at(1);
            let kind = [("r", Kind::Read), ("l", Kind::LockingRead), ("c", Kind::Commit)]
                .into_iter()
                .find(|it| it.0 == verb);
            Request {
                kind: kind.map_or(Kind::Write, |it| it.1),
                commits: ["c", "W"].contains(&verb),
                tables: vec![table.to_owned()],
                ..Request::default()
            }
        };
        schema.steps(&words.split(' ').map(request).collect::<Vec<_>>(), &Naming::default())
    }

    #[test]
    fn an_operation_pauses_only_between_requests_that_meet_the_other() {
        let schema = Schema {
            views: ["v".to_owned()].into(),
            with_triggers: ["t".to_owned()].into(),
            foreign_keys: vec![("k".to_owned(), "p".to_owned())],
            ..Schema::default()
        };
        for (own, other, wanted) in [
            ("ra rb wa c", "Wa", &[2, 3][..]),
            ("ra ra", "ra ra", &[]),
            ("ra Wa", "rb Wb", &[]),
            ("Wa", "ra Wa", &[]),
            ("ra rb", "wa wb c", &[1]),
            ("wa wb c", "ra rb", &[]),
            ("Wa Wb", "ra rb", &[1]),
            ("la lb c", "lb la c", &[1, 2]),
            ("rv Wa", "Wa", &[1]),
            ("ra Wt", "Wa", &[1]),
            ("rp Wk", "Wp", &[1]),
        ] {
            assert_eq!(
                pauses(&steps(&schema, own), &Footprint::of(&steps(&schema, other))),
                wanted,
                "{own} | {other}"
            );
        }
    }

    #[test]
    fn a_second_pause_needs_a_meeting_on_each_side_of_both() {
        for (before, after, second, wanted) in [
            ("Wa", "Wb", "ra rb Wb", &[2][..]),
            ("Wa", "Wb", "Wb Wb", &[]),
            ("ra", "Wa", "Wa rb Wa Wa", &[2, 3]),
        ] {
            let [before, after, second] =
                [before, after, second].map(|words| steps(&Schema::default(), words));
            assert_eq!(second_pauses(&before, &after, &second), wanted);
        }
    }
}
