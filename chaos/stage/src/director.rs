//! Steps the world, and lets the tasks go on whenever there is news.

use crate::END_NS;
use crate::stage::{Hand, Stage, Task};
use plait_world::world::World;
use std::task::{Context, Waker};

/// Number of instants between two calls of `is_late`.
const INSTANTS_PER_CHECK: u32 = 32;

/// The reason why [`Director::advance`] has returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Halt {
    /// The goal or a stop is reached, or the world is over.
    Arrived,
    Late,
    /// It is the time of the caller's appointment, and the world has nothing more to do at that instant.
    Appointment,
}

pub struct Director {
    pub hand: Hand,
    tasks: Vec<Task>,
}

impl Director {
    /// The stage is ready once the task `first` has ended.
    pub fn new(mut world: World, first: impl AsyncFnOnce(Hand) + 'static) -> Director {
        world.set_going();
        let hand = Hand::new(Stage::new(world));
        hand.spawn(async move |hand| {
            first(hand.clone()).await;
            hand.stage().is_ready = true;
        });
        Director { hand, tasks: Vec::new() }
    }

    pub fn into_stage(self) -> Stage {
        drop(self.tasks);
        let mut stage = self.hand.into_stage();
        stage.world.conclude();
        stage
    }

    /// Does all that is due until `to_ns`. `stops` is asked at the end of each instant.
    pub fn advance(
        &mut self,
        to_ns: u64,
        appointment_ns: Option<u64>,
        stops: &mut dyn FnMut(&Stage) -> bool,
        is_late: &dyn Fn() -> bool,
    ) -> Halt {
        self.hand.look().world.restore_gauges();

        let (to_ns, mut instants) = (to_ns.min(END_NS), 0_u32);
        loop {
            self.settle();
            let mut stage = self.hand.stage();
            let next_ns = stage.world.next_ns().min(stage.alarm_ns).min(appointment_ns.unwrap_or(u64::MAX));
            if stage.world.is_over() {
                return Halt::Arrived;
            }
            if next_ns > stage.now() {
                if stops(&stage) {
                    return Halt::Arrived;
                } else if next_ns > to_ns {
                    stage.world.pass(to_ns);
                    return Halt::Arrived;
                }
                instants += 1;
                if instants.is_multiple_of(INSTANTS_PER_CHECK) && is_late() {
                    return Halt::Late;
                }
            }
            stage.world.pass(next_ns);
            if next_ns == stage.world.next_ns() {
                stage.world.step();
            } else if appointment_ns == Some(next_ns) {
                return Halt::Appointment;
            }
        }
    }

    /// Lets all tasks go on, until none of them has anything new to see.
    fn settle(&mut self) {
        loop {
            let mut stage = self.hand.stage();
            if !stage.take_notes() && stage.alarm_ns > stage.now() && stage.spawned.is_empty() {
                return;
            }
            stage.alarm_ns = u64::MAX;
            self.tasks.extend(stage.spawned.drain(..).map(|start| start(self.hand.clone())));
            drop(stage);
            let before = self.tasks.len();
            self.tasks
                .retain_mut(|task| task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
            if self.tasks.len() < before {
                // Another task may wait for the one that has ended.
                self.hand.stage().alarm_ns = 0;
            }
        }
    }
}
