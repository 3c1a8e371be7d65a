//! The files of `plait load buyers` that other programs use, and the faults of its modelled site.
//!
//! Without a real site, the CDN, the balancers and the web servers exist only inside the load. A fault of one of them is
//! just an event in the cluster's record, which the load follows. So it has the same command and explanation as a real one.

use crate::events::{self, Kind};
use crate::fail::{Fail, Res};
use crate::home::{Lock, Place};
use crate::supervise::plan;
use crate::supervise::talk::{Deed, Done};
use plait_words::unit::{MODELLED as UNITS, UnitState};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

/// The file with the present state of the newest load, which the console shows.
pub fn snapshot_file(place: &Place) -> PathBuf {
    place.run().join("buyers.json")
}

/// The load holds this lock while its modelled site exists.
pub fn model_lock(place: &Place, patience: Duration) -> Res<Option<Lock>> {
    Lock::take(&place.run().join("model.lock"), patience)
}

fn model_runs(place: &Place) -> bool {
    matches!(model_lock(place, Duration::ZERO), Ok(None))
}

/// The nodes and units that don't run, by the record of faults.
pub fn unit_states(place: &Place) -> BTreeMap<String, UnitState> {
    let mut states = BTreeMap::new();
    for fault in events::recorded_faults(place).into_iter().filter(|fault| fault.to_us.is_none()) {
        let state = match fault.kind {
            Kind::Frozen => UnitState::Paused,
            Kind::Down if fault.word == "stop" => UnitState::Stopped,
            Kind::Down | Kind::PowerOff => UnitState::Killed,
            _ => continue,
        };
        for name in fault.nodes {
            states.entry(name).and_modify(|known| *known = state.max(*known)).or_insert(state);
        }
    }
    states
}

fn record(place: &Place, event: &str, unit: &str) -> Res<()> {
    events::write(place, event, unit, Vec::new())
        .map_err(|error| Fail::file("write", &place.events(), &error))
}

fn done_with(text: String) -> Done {
    Done { text, ..Done::default() }
}

/// Kills, stops, pauses, resumes or starts a modelled unit. `None` if no load models a unit with this name.
pub(super) fn act(place: &Place, unit: &str, deed: Deed) -> Option<Res<Done>> {
    let has_unit = match unit.split_once('/') {
        Some((node, _)) => crate::cluster::slots(place).iter().any(|slot| slot.to_string() == node),
        None => crate::cluster::slots(place).len() > 1,
    };
    if !UNITS.contains(&unit) || !has_unit || !plan::read(place).is_empty() {
        return None;
    }

    // A load that was killed has left its faults behind, and those can still be ended.
    let state = unit_states(place).get(unit).copied().unwrap_or_default();
    let ends_fault = matches!(deed, Deed::Start | Deed::Resume) && state != UnitState::Running;
    if !model_runs(place) && !ends_fault {
        return None;
    }

    let (event, done) = match (deed, state) {
        (Deed::Kill, UnitState::Running | UnitState::Paused) => ("killed", "killed"),
        (Deed::Stop, UnitState::Running | UnitState::Paused) => ("stopped", "stopped"),
        (Deed::Pause, UnitState::Running) => ("paused", "paused"),
        (Deed::Resume | Deed::Start, UnitState::Paused) => ("resumed", "goes on"),
        (Deed::Start, UnitState::Stopped | UnitState::Killed) => ("unit_started", "started"),
        (Deed::Start, UnitState::Running) => return Some(Ok(done_with(format!("{unit} runs already")))),
        _ => {
            let fail = Fail::state(format!("nothing is done to {unit}"), format!("it is {}", state.word()));
            return Some(Err(fail.next(format!("let it run: plait start {unit}"))));
        }
    };
    Some(record(place, event, unit).map(|()| done_with(format!("{unit} {done}, in the model of the site"))))
}

/// Ends the faults of all modelled units. It does nothing while a real site runs, whose units have the same names.
pub fn revive_model(place: &Place) -> Res<()> {
    if !plan::read(place).is_empty() {
        return Ok(());
    }

    for unit in unit_states(place).keys().filter(|name| UNITS.contains(&name.as_str())) {
        record(place, "unit_started", unit)?;
    }
    Ok(())
}
