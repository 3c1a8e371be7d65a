//! Tells the imitations of `plait test` how a scan that locks depends on its index.

use crate::Remark;
use crate::execute::Cx;
use crate::plan::access::Access;
use crate::plan::tree;

impl Cx<'_, '_> {
    /// Notes a choice of an index. Returns true if an imitation can read all that the scan needs from a secondary index.
    pub(super) fn imitate_scan(&mut self, plan: &tree::Scan) -> bool {
        if self.env.vars.client.steering.imitation.is_none() || self.locking(plan).mode().is_none() {
            return false;
        }

        let info = &plan.table.info;
        let path = match &plan.access {
            Access::Key { path, .. } => Some(path),
            Access::Union(_) => None,
            Access::Words(_) => return false,
        };
        if path.is_none_or(|path| path.has_rival) {
            self.env.vars.steered.remark(Remark::OtherIndex);
        }

        let Some(path) = path.filter(|path| path.index.is_some() && plan.key.is_none()) else { return false };
        let is_in_entry =
            |column: usize| path.parts(info).any(|part| part.column == column && part.prefix == 0);
        let is_covered =
            |marks: &Vec<bool>| (0..marks.len()).all(|column| !marks[column] || is_in_entry(column));
        is_covered(&plan.tested) && is_covered(&plan.wanted)
    }
}
