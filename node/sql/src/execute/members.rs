//! The right side of IN, hashed: the rows of a subquery, or the values of a long list.

use crate::execute::Cx;
use crate::execute::eval::order;
use crate::execute::held::{Kept, Keys};
use crate::expr::equality::Equality;
use crate::function::Checks;
use plait_store::{Datum, Error};

pub struct Members {
    equalities: Vec<Equality>,
    keys: Keys,
    /// The distinct rows that have a key, one after the other.
    keyed: Vec<Datum<'static>>,
    /// The rows that have none, because of a NULL or a value of another type.
    others: Vec<Datum<'static>>,
    key: Vec<u8>,
    kept: Kept,
}

impl Members {
    pub fn new(equalities: Vec<Equality>, cx: &Cx<'_, '_>) -> Members {
        Members {
            equalities,
            keys: Keys::new(cx),
            keyed: Vec::new(),
            others: Vec::new(),
            key: Vec::new(),
            kept: cx.kept(),
        }
    }

    fn make_key(&mut self, row: &[Datum]) -> bool {
        self.key.clear();
        self.equalities.iter().zip(row).all(|(equality, datum)| equality.push(datum, &mut self.key))
    }

    pub fn add(&mut self, row: &[Datum], checks: &Checks) -> Result<(), Error> {
        checks.steps(8);
        let list = match self.make_key(row) {
            true if !self.keys.number(&self.key)?.1 => return Ok(()),
            true => &mut self.keyed,
            // One NULL says all that NULLs can say.
            false if matches!(row, [Datum::Null]) && self.others.iter().take(8).any(Datum::is_null) => {
                return Ok(());
            }
            false => &mut self.others,
        };
        list.extend(row.iter().map(|datum| datum.clone().into_owned()));
        self.kept.bytes(row.iter().map(Datum::bytes).sum())
    }

    /// Whether a row equals `sought`: true, false, or NULL if that is unknown.
    pub fn contains(&mut self, sought: &[Datum], checks: &Checks) -> Result<Datum<'static>, Error> {
        checks.steps(8);
        let keyed = match self.make_key(sought) {
            true if self.keys.find(&self.key).is_some() => return Ok(Datum::truth(true)),
            true => &[][..],
            false if matches!(sought, [Datum::Null]) => &self.keyed[..self.keyed.len().min(1)],
            false => &self.keyed[..],
        };
        let mut unknown = false;
        'rows: for row in keyed.chunks(sought.len()).chain(self.others.chunks(sought.len())) {
            let mut certain = true;
            for ((a, b), equality) in sought.iter().zip(row).zip(&self.equalities) {
                match order(&a.shown(), b, equality.collation(), checks)? {
                    Some(order) if order.is_ne() => continue 'rows,
                    order => certain &= order.is_some(),
                }
            }
            if certain {
                return Ok(Datum::truth(true));
            }
            unknown = true;
        }
        Ok(if unknown { Datum::Null } else { Datum::truth(false) })
    }
}
