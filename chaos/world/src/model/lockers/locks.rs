//! The locks of a statement, as its client can tell them: those that its answer proves, and all that it may have taken.

use super::action::{Action, Column, Form, ITEMS, OnDuplicate, SHIFT, Search};
use crate::invariant::law::{ALL_VALUES, Grant, Lock, Space};
use plait_store::conflicts::LockMode;

pub const ITEM: usize = 0;
const ROWS: Space = Space::Unique(ITEM, 0);
const UNIQUE_VALUES: Space = Space::Unique(ITEM, 1);
const KINDS: Space = Space::Column(ITEM, 2);
const RECEIPTS: Space = Space::Column(1, 0);

/// The part of an answer that shows locks.
#[derive(Debug, Default)]
pub struct Answer {
    /// The id and the searched value of each returned row.
    pub rows: Vec<(i64, i64)>,
    pub affected: u64,
    /// The rows that an UPDATE has found, or else the affected ones.
    pub matched: u64,
    /// The number and the text of an error after which the transaction goes on.
    pub error: Option<(u16, String)>,
}

fn space(column: Column) -> Space {
    match column {
        Column::Id | Column::Unkeyed => ROWS,
        Column::Unique => UNIQUE_VALUES,
        Column::Kind => KINDS,
    }
}

fn gap(search: Search) -> Lock {
    let values = if search.column == Column::Unkeyed { ALL_VALUES } else { search.low..=search.high };
    Lock { space: space(search.column), values, mode: LockMode::Gap }
}

fn row(id: i64, mode: LockMode) -> Lock {
    Lock::one(ROWS, id, mode)
}

fn unique_values(id: i64, mode: LockMode) -> [Lock; 2] {
    [id, id + SHIFT].map(|value| Lock::one(UNIQUE_VALUES, value, mode))
}

/// The locks of a search that has gone through its whole range above READ COMMITTED, whatever it has found.
fn passed(search: Search, mode: LockMode) -> Vec<Lock> {
    let gap = gap(search);
    let lasting = (0..ITEMS).step_by(2).filter(|id| gap.space == ROWS && gap.values.contains(id));
    lasting.map(|id| row(id, mode)).chain([gap.clone()]).collect()
}

/// The locks of a search for one id or unique value that has found its row.
fn found(search: Search, mode: LockMode) -> Vec<Lock> {
    match search.column {
        _ if search.low != search.high => Vec::new(),
        Column::Id | Column::Unkeyed => vec![row(search.low, mode)],
        Column::Unique => vec![row(search.low % SHIFT, mode), Lock::one(UNIQUE_VALUES, search.low, mode)],
        Column::Kind => Vec::new(),
    }
}

impl Action {
    /// The mode in which it locks the rows of `item` that it finds; `None` if it does not use that table.
    fn mode(self) -> Option<LockMode> {
        match self {
            Action::Lock(_, mode, _) => Some(mode),
            Action::Poll { is_query: true, .. } | Action::Read(Some(_)) => Some(LockMode::Exclusive),
            Action::Copy(_) => Some(LockMode::Shared),
            Action::Child(..) => Some(LockMode::Parent),
            Action::Receipt | Action::Read(None) => None,
            _ => Some(LockMode::Update),
        }
    }

    /// The locks that an answer proves. `has_gaps` is false at READ COMMITTED.
    pub fn grant(self, answer: &Answer, has_gaps: bool) -> Grant {
        let Some(mode) = self.mode() else {
            return Grant { is_firm: answer.affected > 0, ..Grant::default() };
        };
        let mut grant = Grant { is_firm: answer.matched > 0, ..Grant::default() };
        let locks = &mut grant.locks;
        let searched = |search| if has_gaps { passed(search, mode) } else { Vec::new() };

        match self {
            Action::Lock(..) if answer.error.is_some() => return grant,
            Action::Lock(search, _, form) => {
                locks.extend(answer.rows.iter().map(|(id, _)| row(*id, mode)));
                locks.extend(match (form, answer.rows.first()) {
                    (Form::SkipLocked, _) => Vec::new(),
                    (Form::First, Some((_, value))) => searched(Search { high: value - 1, ..search }),
                    (Form::Last, Some((_, value))) => searched(Search { low: value + 1, ..search }),
                    (_, Some(_)) if mode.is_exclusive() => [searched(search), found(search, mode)].concat(),
                    _ => searched(search),
                });
                grant.is_firm = mode.is_exclusive() && !answer.rows.is_empty();
            }
            Action::Poll { search, .. } => locks.extend(searched(search)),
            Action::Copy(search) if has_gaps => locks.extend(passed(search, mode)),
            Action::Copy(_) => return grant,
            Action::Update { search, .. } => {
                locks.extend(searched(search));
                locks.extend(found(search, mode).into_iter().filter(|_| answer.matched > 0));
            }
            Action::Move { id, .. } | Action::Rekey(id) if answer.matched == 0 => {
                locks.extend(searched(Search::one(Column::Id, id)));
            }
            Action::Move { id, kind } => {
                locks.push(row(id, mode));
                locks.extend((answer.affected > 0).then(|| Lock::one(KINDS, kind, LockMode::Insert)));
            }
            Action::Rekey(id) => {
                locks.push(row(id, mode));
                grant.likely.extend(unique_values(id, LockMode::Insert));
            }
            Action::Delete(search) => {
                locks.extend(searched(search));
                locks.extend(found(search, LockMode::Exclusive).into_iter().filter(|_| answer.affected > 0));
            }
            Action::Insert { id, kind, how } => inserted(id, kind, how, answer, &mut grant),
            Action::Join { .. } | Action::Visit { .. } if answer.matched == 0 => return grant,
            Action::Join { id, source } => locks.extend([row(id, mode), row(source, LockMode::Shared)]),
            Action::Derive { id, kind, source } => {
                locks.extend(has_gaps.then(|| row(source, LockMode::Shared)));
                inserted(id, kind, OnDuplicate::Ignore, answer, &mut grant);
            }
            Action::Visit { kind, .. } => locks.push(Lock::one(KINDS, kind, LockMode::Insert)),
            Action::Collide(value) => {
                let is_taken = answer.error.as_ref().is_some_and(|(_, text)| text.ends_with(".u'"));
                locks.extend(is_taken.then(|| Lock::one(UNIQUE_VALUES, value, LockMode::Shared)));
            }
            Action::Child(column, value) if answer.error.is_some() => {
                locks.extend(has_gaps.then(|| gap(Search::one(column, value))));
            }
            Action::Child(column, value) => locks.push(Lock::one(space(column), value, mode)),
            Action::Read(id) => {
                locks.extend(id.map(|id| row(id, mode)));
                grant.is_firm = true;
            }
            Action::Receipt | Action::Place(..) => {}
        }

        // SKIP LOCKED takes nothing if it finds nothing.
        if !grant.locks.is_empty() || !matches!(self, Action::Lock(_, _, Form::SkipLocked)) {
            grant.locks.push(Lock::table(ITEM, mode.intention()));
        }
        grant
    }

    /// All locks that it may take, and the rows and values that it may be certified against.
    pub fn reach(self, is_serializable: bool) -> Vec<Lock> {
        let whole = |space, mode| Lock { space, values: ALL_VALUES, mode };
        let changed = |id| {
            let keys = [row(id, LockMode::Insert), whole(KINDS, LockMode::Insert)];
            [keys, unique_values(id, LockMode::Insert)].concat()
        };
        let searched = |search: Search, mode| match search.column {
            Column::Id => vec![gap(search), Lock { mode, ..gap(search) }],
            Column::Unique if search.low == search.high => [vec![gap(search)], found(search, mode)].concat(),
            _ => {
                let spaces = [ROWS, UNIQUE_VALUES, KINDS].into_iter();
                spaces.flat_map(|space| [whole(space, mode), whole(space, LockMode::Gap)]).collect()
            }
        };
        let mode = self.mode().unwrap_or(LockMode::Shared);

        match self {
            Action::Lock(search, ..) | Action::Poll { search, .. } => searched(search, mode),
            Action::Copy(search) | Action::Update { search, .. } => searched(search, mode),
            Action::Move { id, kind } => {
                let keys = [Lock::one(KINDS, kind, LockMode::Insert)];
                [&searched(Search::one(Column::Id, id), mode)[..], &keys].concat()
            }
            Action::Rekey(id) | Action::Insert { id, .. } => changed(id),
            Action::Delete(search) => {
                let deleted = (search.low..=search.high).flat_map(|value| changed(value % SHIFT));
                searched(search, LockMode::Insert).into_iter().chain(deleted).collect()
            }
            Action::Join { id, source } => {
                [searched(Search::one(Column::Id, id), mode), vec![row(source, LockMode::Shared)]].concat()
            }
            Action::Derive { id, source, .. } => [changed(id), vec![row(source, LockMode::Shared)]].concat(),
            Action::Visit { id, .. } | Action::Place(id, _) => changed(id),
            Action::Collide(value) => vec![Lock::one(UNIQUE_VALUES, value, LockMode::Shared)],
            Action::Child(column, value) => {
                vec![Lock::one(space(column), value, mode), gap(Search::one(column, value))]
            }
            Action::Receipt => vec![whole(RECEIPTS, LockMode::Insert)],
            Action::Read(id) => {
                let receipts = is_serializable.then(|| whole(RECEIPTS, LockMode::Gap));
                id.map(|id| row(id, mode)).into_iter().chain(receipts).collect()
            }
        }
    }

    /// Returns whether it can change a row, or lock one exclusively.
    pub fn may_be_firm(self) -> bool {
        let is_idle = matches!(self, Action::Poll { .. } | Action::Collide(_) | Action::Read(None));
        !is_idle && !matches!(self, Action::Lock(_, LockMode::Shared, _))
    }
}

fn inserted(id: i64, kind: i64, how: OnDuplicate, answer: &Answer, grant: &mut Grant) {
    match (how, answer.affected) {
        (OnDuplicate::Fail | OnDuplicate::Ignore, 0) => grant.locks.push(row(id, LockMode::Shared)),
        // One affected row can be a new one, or one that is replaced by its equal.
        (OnDuplicate::Replace, 1) => {}
        (_, 1) => {
            let keys = [(ROWS, id), (UNIQUE_VALUES, id), (KINDS, kind)];
            grant.locks.extend(keys.map(|(space, value)| Lock::one(space, value, LockMode::Insert)));
        }
        _ => {
            grant.locks.push(row(id, LockMode::Update));
            grant.is_firm = true;
        }
    }
}

/// An insert of a row that its transaction has deleted may only restore the row's entries, which takes no insert locks.
pub fn doubt_restored_row(grant: &mut Grant, held: &[Lock]) {
    let is_insert = |lock: &Lock| lock.mode == LockMode::Insert;
    let was_deleted = |lock: &Lock| held.contains(&Lock { mode: LockMode::Exclusive, ..lock.clone() });

    if grant.locks.iter().any(|lock| lock.space == ROWS && is_insert(lock) && was_deleted(lock)) {
        grant.likely.extend(grant.locks.extract_if(.., |lock| is_insert(lock)));
    }
}

/// The part of a grant that outlasts the rollback of its statement. New rows take their locks with them.
pub fn after_undo(mut grant: Grant) -> Grant {
    grant.locks.retain(|lock| lock.mode != LockMode::Insert);
    grant.likely.clear();
    grant.is_firm &= grant.locks.iter().any(|lock| lock.space == ROWS && lock.mode.is_exclusive());
    grant
}
