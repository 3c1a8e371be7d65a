//! The cases of the grid in which Plait differs from MariaDB on purpose. `docs/reference/sql-values.md` tells users of them.

use super::grid::Case;

/// Contexts and operands, each list with blanks between its words.
#[derive(Debug)]
pub struct Difference {
    contexts: &'static str,
    /// The two operands, in either order.
    operands: [&'static str; 2],
}

pub const DIFFERENCES: &[Difference] = &[
    // MariaDB takes an unsigned integer from 2^63 on for a negative one here.
    Difference { contexts: "in-query all", operands: ["ubig", "flt dbl flt2 dbl2 dbl3"] },
    // MariaDB misses this overflow, and returns a negative number.
    Difference { contexts: "end-subtract", operands: ["0", "-9223372036854775808"] },
];

impl Difference {
    pub fn covers(&self, case: &Case) -> bool {
        let has = |list: &str, word: &str| list.split(' ').any(|it| it == word);
        let [first, second] = self.operands;
        let has_operands = |a, b| has(first, a) && has(second, b);
        has(self.contexts, case.context) && (has_operands(case.a, case.b) || has_operands(case.b, case.a))
    }
}
