//! Picks the next member of a join without estimates, for a statement that has used up its tries.
//!
//! One pass over the conditions tells how closely each member is tied to the rows that are known.
//! Invariant: a member that can multiply the rows and has no such tie comes only when no tied member is left.

use crate::plan::access::How;
use crate::plan::graph::{Condition, Graph, Kind, Mask, Member, OUTSIDE, Rows};
use crate::plan::joins::bridge;
use plait_store::IndexPart;

/// How a leaf is tied to the known rows, from the loosest tie to the closest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tie {
    None,
    /// A condition reads only this leaf.
    Filtered,
    /// A key finds its rows by a constant.
    Keyed,
    /// A condition reads it and a known leaf, but needs further leaves too.
    Pending,
    /// A condition joins it to the known leaves.
    Joined,
    /// That condition is an equality, which a hash table can answer.
    Equal,
    /// A key can answer that equality.
    EqualByKey,
    /// It adds no rows: a unique key finds one at most, or it is a semi-join.
    Single,
}

/// The tie that a condition gives to the leaf `at`, which it reads.
fn tie(graph: &Graph, at: usize, condition: &Condition, known: Mask) -> Tie {
    let own = 1 << at;
    let joins = condition.needs & known != 0;
    if condition.needs & !known != own {
        return if joins { Tie::Pending } else { Tie::None };
    }

    let plain = match bridge(condition, own) {
        Some(_) if joins => Tie::Equal,
        None if joins => Tie::Joined,
        _ => Tie::Filtered,
    };
    let leaf = &graph.leaves[at];
    let Rows::Table { table, .. } = &leaf.rows else { return plain };

    let indexes = table.info.def.indexes.iter().map(|index| (&index.parts, index.unique));
    let by_key = |(parts, unique): (&Vec<IndexPart>, bool)| {
        let column = leaf.columns.start + parts.first()?.column;
        let mut on_column = condition.restrictions.iter().filter(|it| it.column == column);
        let among = on_column.find(|it| it.how == How::Among { null: false })?;
        Some(match () {
            () if unique && parts.len() == 1 && among.operands.len() == 1 => Tie::Single,
            () if joins => Tie::EqualByKey,
            () => Tie::Keyed,
        })
    };
    indexes.chain([(&table.info.primary, true)]).filter_map(by_key).fold(plain, Tie::max)
}

/// The position of the member with the closest tie to the leaves `known`. Of equal ones, it is the first.
pub fn closest(graph: &Graph, members: &[&Member], conditions: &[&Condition], known: Mask) -> Option<usize> {
    let mut ties = vec![Tie::None; graph.leaves.len()];
    for condition in conditions {
        let mut unknown = condition.needs & !known & !OUTSIDE;
        while unknown != 0 {
            let at = unknown.trailing_zeros() as usize;
            ties[at] = ties[at].max(tie(graph, at, condition, known));
            unknown &= unknown - 1;
        }
    }

    let of_member = |member: &Member| match member.kind {
        Kind::Leaf(at) if member.needs == 0 => ties[at],
        Kind::Leaf(at) => ties[at].max(Tie::Joined),
        Kind::Optional(_) if member.needs == 0 => Tie::None,
        Kind::Optional(_) => Tie::Joined,
        Kind::Semi(_) | Kind::Anti(_) => Tie::Single,
    };
    let ready = (0..members.len()).filter(|at| members[*at].needs & !known == 0);
    ready.rev().max_by_key(|at| of_member(members[*at]))
}
