//! A *situation* is what a run does besides its fault. Each has references of its own.

use plait_control::aim::{Branch, Failure};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Orders {
    #[default]
    One,
    /// A case has them at once, and a reference has them in a row.
    Two,
    /// The same, but both have one name.
    Repeated,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Situation {
    pub branch: Branch,
    pub orders: Orders,
}

impl Situation {
    pub const USUAL: Situation = Situation { branch: Branch::Usual, orders: Orders::One };
    pub const REPEATED: Situation = Situation { branch: Branch::Usual, orders: Orders::Repeated };

    /// The situation of a run with the orders of these numbers.
    pub fn of(branch: Branch, numbers: &[u64]) -> Situation {
        let orders = match numbers {
            [] | [_] => Orders::One,
            [first, second] if first == second => Orders::Repeated,
            _ => Orders::Two,
        };
        Situation { branch, orders }
    }

    pub fn of_failure(branch: Branch, failure: Failure) -> Situation {
        let orders = match failure {
            Failure::DoubleClick => Orders::Repeated,
            _ if failure.is_race() => Orders::Two,
            _ => Orders::One,
        };
        Situation { branch, orders }
    }

    pub fn with(self, orders: Orders) -> Situation {
        Situation { orders, ..self }
    }

    pub fn name(self) -> &'static str {
        match (self.branch, self.orders) {
            (_, Orders::Repeated) => "the same order twice at once",
            (Branch::Usual, Orders::One) => "an order",
            (Branch::Usual, Orders::Two) => "two orders at once",
            (Branch::First, Orders::One) => "the first order",
            (Branch::First, Orders::Two) => "two first orders at once",
            (Branch::Next, _) => "an order after another",
        }
    }
}
