//! Adds the equalities that follow from others: with `a = b AND b = c`, the tables of `a` and `c` can be joined directly.
//!
//! Only integers take part, because `=` between values of different types is not transitive.

use crate::bind::tree::{Joins, Part};
use crate::expr::{Expr, Op};
use crate::function::operators::Comparison;
use crate::plan::Planner;
use plait_store::Collation;

/// At most this many equalities of a join are followed, and only sets of up to `MEMBERS_MAX` values are completed.
const EQUALITIES_MAX: usize = 32;
const MEMBERS_MAX: usize = 6;

impl Planner<'_, '_> {
    /// Completes each set of equal values, so that each pair of them has a condition. Returns the positions of the
    /// conditions of such sets.
    pub(super) fn complete_equalities(&mut self, joins: &mut Joins) -> Vec<usize> {
        if !self.clever || joins.parts.len() < 2 {
            return Vec::new();
        }
        let is_inner = |id| {
            joins.parts.iter().any(|part| matches!(part, Part::Relation(it) if it.columns.contains(&id)))
        };
        let is_fixed = |arg: &Expr| arg.args.is_empty() && self.frame.is_constant(arg);
        let fits =
            |arg: &Expr| arg.ty.is_integer() && (arg.as_column().is_some_and(is_inner) || is_fixed(arg));
        let ties = |(_, it): &(usize, &Expr)| {
            matches!(it.op, Op::Compare(Comparison::Eq, _))
                && it.args.iter().all(fits)
                && !it.args.iter().all(is_fixed)
        };
        // The members of each set, and the positions of its conditions.
        let mut sets: Vec<(Vec<Expr>, Vec<usize>)> = Vec::new();
        for (at, condition) in joins.conditions.iter().enumerate().filter(ties).take(EQUALITIES_MAX) {
            let has = |members: &[Expr], arg: &Expr| members.iter().any(|member| member.same(arg));
            let (mut members, mut places) = (Vec::new(), vec![at]);
            for (more, others) in
                sets.extract_if(.., |(members, _)| condition.args.iter().any(|arg| has(members, arg)))
            {
                members.extend(more);
                places.extend(others);
            }
            for arg in &condition.args {
                members.extend((!has(&members, arg)).then(|| arg.clone()));
            }
            sets.push((members, places));
        }
        let mut all = Vec::new();
        for (members, mut places) in
            sets.into_iter().filter(|(members, _)| (3..=MEMBERS_MAX).contains(&members.len()))
        {
            for (a, b) in
                members.iter().enumerate().flat_map(|(at, a)| members[..at].iter().map(move |b| (a, b)))
            {
                let joins_them = |at: &usize| {
                    [a, b].iter().all(|it| joins.conditions[*at].args.iter().any(|arg| arg.same(it)))
                };
                if !places.iter().any(joins_them) {
                    let equality = Expr::test(
                        Op::Compare(Comparison::Eq, Collation::default()),
                        vec![a.clone(), b.clone()],
                    );
                    self.count(&equality, 1);
                    places.push(joins.conditions.len());
                    joins.conditions.push(equality);
                }
            }
            all.append(&mut places);
        }
        all
    }
}
