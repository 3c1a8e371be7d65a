//! Operations with terms, and files without a name.

use super::driver::{Driver, data};
use crate::op::Rename;
use crate::{Answer, Attr, Change, Errno, Ino, Op, Query, Terms, Time};
use plait_base::room::{Place, Replicated};
use plait_base::{BootEpoch, Index, ProposalId, Room, Seqno, Slot, Term};

const VAR: Ino = Ino(2);
const HOUR: i64 = 3_600_000_000_000;

fn apply(driver: &mut Driver, time: i64, terms: Option<Terms>, change: Change) -> Result<Answer, Errno> {
    driver.seqno += 1;
    let id = ProposalId { slot: Slot::ALL[0], epoch: BootEpoch(1), room: Room::Files, counter: driver.seqno };
    let place = Place { index: Index(driver.seqno), term: Term(1), seqno: Seqno(driver.seqno) };
    let op = Op { time: Time(time), life: None, change };
    let bytes = op.encode_with(terms);
    assert_eq!(Op::decode_with_terms(&bytes), Ok((op, terms)));
    let answer = driver.tree.apply(place, id, &bytes, &mut 1000).expect("the budget is enough");
    driver.publish();
    answer
}

fn attr(answer: Result<Answer, Errno>) -> Attr {
    let Ok(Answer::Attr(attr)) = answer else { panic!("{answer:?}") };
    attr
}

const UNNAMED: Change = Change::CreateUnnamed { parent: VAR, mode: 0o666, umask: 0o022, uid: 7, gid: 8 };

fn write(ino: Ino, at: u64, bytes: &[u8]) -> Change {
    Change::Write { ino, at: Some(at), data: data(bytes), keep_mode: false }
}

/// A tree in which n1 has a session, with an empty file that has no name.
fn with_unnamed() -> (Driver, Ino) {
    super::plant();
    let mut driver = Driver::new();
    assert_eq!(driver.change(UNNAMED), Err(Errno::Io), "no node could keep it");
    driver.change(Change::Begin { slot: Slot::ALL[0] }).unwrap();
    let made = attr(driver.change(UNNAMED));
    assert_eq!((made.links, made.mode, made.uid), (0, 0o644, 7));
    (driver, made.ino)
}

#[test]
fn a_write_that_overtakes_an_earlier_one_is_refused() {
    let (mut driver, ino) = with_unnamed();
    let terms = Some(Terms { size_min: 3 });
    assert_eq!(apply(&mut driver, HOUR, terms, write(ino, 3, b"def")), Err(Errno::Again));
    assert_eq!(driver.read(ino, 0, 10).unwrap(), b"");
    driver.change(write(ino, 0, b"abc")).unwrap();
    apply(&mut driver, HOUR, terms, write(ino, 3, b"def")).unwrap();
    assert_eq!(driver.read(ino, 0, 10).unwrap(), b"abcdef");
}

#[test]
fn times_go_back_only_with_terms_and_only_from_far_ahead() {
    let (mut driver, ino) = with_unnamed();
    let mut modified = |time, terms| {
        apply(&mut driver, time, terms, write(ino, 0, b"x")).unwrap();
        attr(driver.ask(Query::Attr { ino })).modified.0
    };
    let terms = Some(Terms::default());
    assert_eq!(modified(2 * HOUR, terms), 2 * HOUR);
    assert_eq!(modified(2 * HOUR - 1000, terms), 2 * HOUR + 1);
    assert_eq!(modified(HOUR, None), 2 * HOUR + 2, "as in disk format 7");
    assert_eq!(modified(HOUR, terms), HOUR);
}

#[test]
fn a_file_without_a_name_is_freed_with_its_session_unless_it_gets_one() {
    let (mut driver, first) = with_unnamed();
    let [second, never] = [(); 2].map(|()| attr(driver.change(UNNAMED)).ino);
    let name = |ino, replace| Change::Name { ino, parent: VAR, name: "file".into(), replace };
    assert_eq!(attr(driver.change(name(first, false))).links, 1);
    driver.change(write(second, 0, b"new")).unwrap();
    assert_eq!(driver.change(name(second, false)), Err(Errno::Exists));
    driver.change(name(second, true)).unwrap();
    let over_directory = Change::Name { ino: never, parent: Ino::ROOT, name: "var".into(), replace: true };
    assert_eq!(driver.change(over_directory), Err(Errno::ReadOnly));
    driver.change(Change::Ended { slot: Slot::ALL[0], life: 1 }).unwrap();
    assert_eq!((driver.at("var/file"), driver.read(second, 0, 10)), (Ok(second), Ok(b"new".to_vec())));
    assert_eq!(
        [first, never].map(|ino| driver.ask(Query::Attr { ino })),
        [Err(Errno::NotFound), Err(Errno::NotFound)]
    );
}

fn closed_now(driver: &mut Driver, ino: Ino) -> Change {
    let changed = attr(driver.ask(Query::Attr { ino })).changed;
    Change::ClosedAsOf { slot: Slot::ALL[0], life: 1, files: vec![(ino, changed)] }
}

#[test]
fn a_late_report_does_not_close_a_file_that_was_removed_again() {
    let terms = Some(Terms::default());
    let name = |ino| Change::Name { ino, parent: VAR, name: "file".into(), replace: true };
    let rename =
        Change::Rename { from: (VAR, "other".into()), to: (VAR, "file".into()), how: Rename::Replace };

    // The clock of the later changes stands still, is behind by a little or by much, or is ahead.
    for time in [HOUR, HOUR - 1000, 0, 2 * HOUR] {
        for way in ["unlink", "rename", "name"] {
            let (mut driver, ino) = with_unnamed();
            let [other, third] = [(); 2].map(|()| attr(driver.change(UNNAMED)).ino);
            driver
                .change(Change::Name { ino: other, parent: VAR, name: "other".into(), replace: false })
                .unwrap();
            apply(&mut driver, HOUR, terms, write(ino, 0, b"kept")).unwrap();
            let late = closed_now(&mut driver, ino);

            let removal = match way {
                "unlink" => Change::Unlink { parent: VAR, name: "file".into() },
                "rename" => rename.clone(),
                _ => name(third),
            };
            for change in [name(ino), removal, late] {
                apply(&mut driver, time, terms, change).unwrap();
            }
            assert_eq!(driver.read(ino, 0, 10), Ok(b"kept".to_vec()), "{way} at {time}");

            let current = closed_now(&mut driver, ino);
            apply(&mut driver, time, terms, current).unwrap();
            assert_eq!(driver.ask(Query::Attr { ino }), Err(Errno::NotFound), "{way} at {time}");
        }
    }
}
