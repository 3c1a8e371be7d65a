//! A node for the model tests. It only collects requests, and the test decides when and how each is answered.

use crate::{Backend, Then};
use plait_base::{Bytes, Draws, Mono};
use plait_files::{Answer, Errno, Part, Request};
use std::sync::{Arc, Mutex};

/// An outcome that a callback will deliver.
#[derive(Clone, Default)]
pub struct Promise(Arc<Mutex<Option<Result<(), Errno>>>>);

impl Promise {
    pub fn callback(&self) -> Box<dyn FnOnce(Result<(), Errno>) + Send> {
        let promise = self.clone();
        Box::new(move |outcome| *promise.0.lock().unwrap() = Some(outcome))
    }

    pub fn outcome(&self) -> Option<Result<(), Errno>> {
        *self.0.lock().unwrap()
    }
}

type Answered = (Then<Answer>, Result<Answer, Errno>);

#[derive(Default)]
pub struct Node {
    requests: Mutex<Vec<(Request, Then<Answer>)>>,
    answers: Mutex<Vec<Answered>>,
}

/// Takes the oldest item, or sometimes any other.
fn take<T>(items: &Mutex<Vec<T>>, draws: &mut Draws) -> Option<T> {
    let mut items = items.lock().unwrap();
    let last = items.len().checked_sub(1)?;
    let place = if draws.chance(600) { 0 } else { draws.between(0, last as u64) };
    Some(items.remove(place as usize))
}

impl Node {
    pub fn next_request(&self, draws: &mut Draws) -> Option<(Request, Then<Answer>)> {
        take(&self.requests, draws)
    }

    pub fn answer_later(&self, then: Then<Answer>, answer: Result<Answer, Errno>) {
        self.answers.lock().unwrap().push((then, answer));
    }

    /// Delivers one of the answers, if there is any.
    pub fn deliver(&self, draws: &mut Draws) {
        if let Some((then, answer)) = take(&self.answers, draws) {
            then(answer);
        }
    }

    pub fn is_idle(&self) -> bool {
        self.requests.lock().unwrap().is_empty() && self.answers.lock().unwrap().is_empty()
    }
}

impl Backend for Node {
    fn ask(&self, request: Request, then: Then<Answer>) {
        self.requests.lock().unwrap().push((request, then));
    }

    fn read(&self, _: Vec<Part>, _: Then<Bytes>) {
        panic!("nothing is read")
    }

    fn now(&self) -> Mono {
        panic!("nothing is cached")
    }
}

/// Fails with `why` unless the condition holds.
pub fn check(holds: bool, why: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(why()) }
}
