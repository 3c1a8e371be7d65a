//! The checker on the recordings of real sweeps. `NAME.lines` has all that it must say of `NAME.json`.
//!
//! With `PLAIT_GOLDEN=write`, those files are replaced.

use crate::check::recording::{Recording, Run};
use crate::check::{Checker, Effect};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

fn recordings() -> Vec<(PathBuf, Recording)> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("recordings");
    let paths = dir.read_dir().unwrap().map(|entry| entry.unwrap().path());
    let read = |path: PathBuf| (path.clone(), serde_json::from_slice(&fs::read(path).unwrap()).unwrap());

    let all: Vec<_> = paths.filter(|path| path.extension().unwrap() == "json").map(read).collect();
    assert!(!all.is_empty());
    all
}

fn effect(run: &Run) -> Effect {
    Effect::of(run.clone())
}

fn trained(recording: &Recording) -> Checker {
    let mut checker = Checker::default();
    recording.references.iter().for_each(|run| checker.add(effect(run)));
    checker
}

/// The line of each case, if it has one.
fn lines(recording: &Recording) -> Vec<Option<String>> {
    let checker = trained(recording);
    recording.cases.values().map(|run| Some(checker.check(&effect(run), &|_| false)?.line(true))).collect()
}

#[test]
fn each_program_gets_its_lines() {
    for (path, recording) in recordings() {
        let distinct: BTreeSet<String> = lines(&recording).into_iter().flatten().collect();
        let text: String = distinct.iter().map(|line| format!("{line}\n")).collect();

        let path = path.with_extension("lines");
        if std::env::var("PLAIT_GOLDEN").is_ok_and(|it| it == "write") {
            fs::write(&path, &text).unwrap();
        }
        assert_eq!(text, fs::read_to_string(&path).unwrap(), "{}", path.display());
    }
}

#[test]
fn other_names_of_columns_give_the_same_verdicts() {
    let verdicts = |recording: &Recording| lines(recording).iter().map(Option::is_some).collect::<Vec<_>>();
    for (path, mut recording) in recordings() {
        let before = verdicts(&recording);

        let runs = recording.references.iter_mut().chain(recording.cases.values_mut());
        let changes = runs.flat_map(|run| &mut run.changes);
        for row in changes.flat_map(|it| [&mut it.old, &mut it.new]).flatten() {
            *row = row.iter().map(|(name, value)| (name.chars().rev().collect(), value.clone())).collect();
        }
        assert_eq!(verdicts(&recording), before, "{}", path.display());
    }
}

#[test]
fn each_damaged_cell_of_a_real_order_is_found_or_listed() {
    for (path, recording) in recordings() {
        let checker = trained(&recording);
        let sound = &recording.references[1];

        for (at, change) in sound.changes.iter().enumerate() {
            for (name, value) in change.new.iter().flatten() {
                let column = change.store.column(name);
                let damages = [None, Some("x".to_owned()), Some("-12345".to_owned())];

                for damage in damages.into_iter().filter(|it| it != value) {
                    let mut run = sound.clone();
                    run.changes[at].new.as_mut().unwrap().insert(name.clone(), damage);

                    let is_found = checker.check(&effect(&run), &|_| false).is_some();
                    assert!(
                        is_found || checker.varying().contains(&column),
                        "{column} in {}",
                        path.display()
                    );
                }
            }
        }
    }
}
