//! What the playground keeps beside the stage: the person's actions, and the lab or the scenario that is under way.

use crate::failure::ActionFailure;
use crate::lab::Sitting;
use crate::run::Action;
use crate::walkthrough::Walkthrough;
use plait_lesson::record::Entry;
use plait_stage::stage::Hand;
use serde::Serialize;
use serde_json::Value;
use std::cell::{RefCell, RefMut};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

/// An action that has begun, and its result once it has ended.
#[derive(Serialize)]
pub struct Deed {
    pub at: u64,
    pub action: Action,
    pub result: Option<Value>,
}

#[derive(Default)]
pub struct Desk {
    pub deeds: Vec<Deed>,
    /// All actions that have failed, by their times.
    pub failures: BTreeMap<u64, ActionFailure>,
    /// The newest commands, for the checks of a lab.
    pub journal: VecDeque<Entry>,
    pub sitting: Option<Sitting>,
    pub walkthrough: Walkthrough,
}

impl Desk {
    /// The times of the actions that have begun and not ended.
    pub fn unfinished_actions(&self) -> impl Iterator<Item = u64> {
        self.deeds.iter().filter(|deed| deed.result.is_none()).map(|deed| deed.at)
    }
}

/// A task's hold on the stage and on the desk. No borrow of either may last across an `await`.
#[derive(Clone)]
pub struct Player {
    pub hand: Hand,
    pub desk: Rc<RefCell<Desk>>,
}

impl Player {
    pub fn desk(&self) -> RefMut<'_, Desk> {
        self.desk.borrow_mut()
    }
}

impl std::ops::Deref for Player {
    type Target = Hand;

    fn deref(&self) -> &Hand {
        &self.hand
    }
}
