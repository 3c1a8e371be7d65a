//! Operands that may name nodes by their roles, such as `leader` and `leader-followers`.

use crate::fail::{Fail, Res};
use crate::fault::Target;
use crate::slot::{FindLeader, Slot, without_roles};
use crate::unit;
use std::cell::Cell;
use std::marker::PhantomData;
use std::str::FromStr;

/// An operand as it was typed. It becomes a `T` when its command runs, because the leader may change until then.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Named<T> {
    text: String,
    value: PhantomData<T>,
}

impl<T: FromStr<Err = Fail>> Named<T> {
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Asks for the leader only if the operand names a role.
    pub fn resolve(&self, leader: FindLeader) -> Res<T> {
        let nodes = without_roles(&self.text, leader)?;
        nodes.parse().map_err(|fail: Fail| Fail { what: fail.what.replace(&nodes, &self.text), ..fail })
    }
}

impl<T: FromStr<Err = Fail>> FromStr for Named<T> {
    type Err = Fail;

    /// Accepts an operand that has a meaning with at least one leader, as `leader-n1` has.
    fn from_str(text: &str) -> Res<Named<T>> {
        let named = Named { text: text.to_owned(), value: PhantomData };
        let [first, second, third] = Slot::ALL.map(|leader| named.resolve(&|_| Ok(leader)));
        third.or(second).or(first).map(|_| named)
    }
}

impl<T> From<Slot> for Named<T> {
    fn from(slot: Slot) -> Named<T> {
        Named { text: slot.to_string(), value: PhantomData }
    }
}

/// The first role for which `resolve` asks. Its errors are left for the real call.
pub(super) fn first_role<T>(resolve: impl FnOnce(FindLeader) -> Res<T>) -> Option<String> {
    let first = Cell::new(None);
    let _ = resolve(&|role| {
        first.set(first.take().or(Some(role.to_owned())));
        Ok(Slot::ALL[0])
    });
    first.take()
}

impl<T: FromStr<Err = Fail>> Named<T> {
    /// The role that it names, if it names one.
    pub fn role(&self) -> Option<String> {
        first_role(|leader| self.resolve(leader))
    }
}

/// Nodes and units, as in `n1,lb2` or `all`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Targets(pub Vec<Target>);

impl FromStr for Targets {
    type Err = Fail;

    fn from_str(text: &str) -> Res<Targets> {
        let mut targets = Vec::new();
        for name in text.split(',') {
            match name {
                "all" => targets.extend(Slot::ALL.map(Target::Node)),
                _ if unit::is_unit_name(name) => targets.push(Target::Units(unit::units(name))),
                _ => targets.push(Target::Node(name.parse()?)),
            }
        }
        Ok(Targets(targets))
    }
}
