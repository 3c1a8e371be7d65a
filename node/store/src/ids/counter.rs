//! Follows how InnoDB reserves AUTO_INCREMENT values for one statement, with MariaDB's default `innodb_autoinc_lock_mode = 1`.
//!
//! If it knows the number of rows, it reserves one id for each at the first row that needs one. Otherwise it reserves 1, 2, 4
//! and so on. What the statement does not use is lost.
//! Source: the ids of MariaDB 10.11, which `tests/it/service/seeds.rs` compares.

const RESERVED_AT_ONCE_MAX: u64 = 65_535;

#[derive(Debug, Default)]
pub(super) struct Counter {
    /// The number of the statement's rows, if it is known in advance.
    rows: Option<u64>,
    /// The rows that were left at the first reservation.
    left_at_first: u64,
    reservations: u32,
    /// The highest id that is reserved.
    last: i64,
}

impl Counter {
    pub fn new(rows: Option<u64>) -> Counter {
        Counter { rows, ..Counter::default() }
    }

    /// Notes that a row gets this id. `left` rows are left, with this one.
    pub fn draw(&mut self, id: i64, left: u64) {
        if id <= self.last {
            return;
        }
        if self.reservations == 0 {
            self.left_at_first = left;
        }

        let count = match self.rows {
            Some(rows) => rows.saturating_sub(self.left_at_first.saturating_sub(left)).max(1),
            None => 2_u64.saturating_pow(self.reservations).min(RESERVED_AT_ONCE_MAX),
        };
        self.last = id.saturating_add_unsigned(count - 1);
        self.reservations += 1;
    }

    /// `None` if no row has drawn an id.
    pub fn last(&self) -> Option<i64> {
        (self.reservations > 0).then_some(self.last)
    }
}
