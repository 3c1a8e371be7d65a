//! Tests of merging, against a file that is a plain list of bytes.

use super::driver::{Driver, data};
use crate::op::SetAttr;
use crate::{Answer, Change, Errno, Ino, Kind, Merge, Query, Scan, Search};
use plait_base::{Bytes, Draws};

fn create(driver: &mut Driver, path: &str, kind: Kind) -> Ino {
    let ((parent, name), target) = (driver.parent(path).unwrap(), Bytes::new());
    driver
        .change(Change::Create {
            parent,
            name,
            kind,
            mode: 0o755,
            umask: 0,
            uid: 0,
            gid: 0,
            device: 0,
            target,
        })
        .unwrap();
    driver.at(path).unwrap()
}

fn write(driver: &mut Driver, ino: Ino, at: Option<u64>, bytes: &[u8]) {
    driver.change(Change::Write { ino, at, data: data(bytes), keep_mode: false }).unwrap();
}

fn truncate(driver: &mut Driver, ino: Ino, size: u64) {
    driver.change(Change::SetAttr { ino, set: SetAttr { size: Some(size), ..SetAttr::default() } }).unwrap();
}

/// Finds the next merge, and joins its pieces as the storage does.
fn plan(driver: &Driver, scan: &mut Scan, extents_min: usize) -> Option<(Merge, Vec<u8>)> {
    let merge = driver.tree.next_merge(scan, extents_min, &mut { u32::MAX })?;
    let joined = merge.pieces.iter().flat_map(|piece| match piece.from {
        Some((name, from)) => driver.chunks[&name][from as usize..][..piece.bytes as usize].to_vec(),
        None => vec![0; piece.bytes as usize],
    });
    let joined = joined.collect();
    Some((merge, joined))
}

fn perform(driver: &mut Driver, (merge, joined): (Merge, Vec<u8>)) -> Result<Answer, Errno> {
    let chunk = data(&joined).chunk;
    let answer = driver.change(merge.change(chunk));
    driver.chunks.insert(chunk.name, joined.into());
    answer
}

/// Merges all that is worth it, and returns the number of bytes that were rewritten.
fn merge_all(driver: &mut Driver, mut scan: Scan) -> usize {
    let mut rewritten = 0;
    while let Some(planned) = plan(driver, &mut scan, 16) {
        rewritten += planned.1.len();
        assert_eq!(perform(driver, planned), Ok(Answer::Done));
    }
    rewritten
}

#[test]
fn merges_change_nothing_that_a_reader_sees() {
    super::plant();
    let (mut merged, mut refused) = (0, 0);
    for seed in 0..100 {
        let mut draws = Draws::new(seed, "merges", 0);
        let mut driver = Driver { budget: *draws.pick(&[1, 3, 1000]), ..Driver::new() };
        let ino = create(&mut driver, "var/file", Kind::File);
        let (mut model, mut planned) = (Vec::new(), None);
        for step in 1..120 {
            let at = draws.below(model.len() as u64 + 20) as usize;
            match draws.below(10) {
                0..6 => {
                    let end = at + draws.between(1, 12) as usize;
                    model.resize(model.len().max(end), 0);
                    model[at..end].fill(step);
                    write(&mut driver, ino, Some(at as u64), &model[at..end]);
                }
                6 => {
                    model.resize(at, 0);
                    truncate(&mut driver, ino, at as u64);
                }
                _ => match planned.take() {
                    None => planned = plan(&driver, &mut Scan::all(), 2),
                    Some(planned) => {
                        let shown = |driver: &Driver| match driver.ask(Query::Attr { ino }) {
                            Ok(Answer::Attr(attr)) => (attr.size, attr.modified, attr.changed),
                            other => panic!("{other:?}"),
                        };
                        let before = shown(&driver);
                        *if perform(&mut driver, planned).is_ok() { &mut merged } else { &mut refused } += 1;
                        assert_eq!(shown(&driver), before);
                    }
                },
            }
            assert_eq!(driver.read(ino, 0, u64::MAX).as_ref(), Ok(&model), "seed {seed}, step {step}");
        }
    }
    assert!(merged > 100 && refused > 100, "{merged} merged, {refused} refused");
}

#[test]
fn a_growing_log_keeps_few_extents_and_is_rewritten_a_few_times() {
    for lines_in_a_pass in [5, 1500] {
        let mut driver = Driver::new();
        let ino = create(&mut driver, "var/log", Kind::File);
        let mut rewritten = 0;
        for line in 1..=15_000 {
            write(&mut driver, ino, None, format!("{line:099}\n").as_bytes());
            if line % lines_in_a_pass == 0 {
                rewritten += merge_all(&mut driver, Scan::file(ino, true));
                rewritten += merge_all(&mut driver, Scan::file(ino, false));
            }
        }
        assert!(driver.tree.extents() < 100, "{} extents", driver.tree.extents());
        assert!(rewritten < 8 * 1_500_000, "{rewritten} bytes");
    }
}

#[test]
fn a_truncated_file_lets_go_of_its_large_chunk() {
    let mut driver = Driver::new();
    let ino = create(&mut driver, "var/file", Kind::File);
    write(&mut driver, ino, None, &vec![7; 1 << 20]);
    assert_eq!(merge_all(&mut driver, Scan::all()), 0);
    truncate(&mut driver, ino, 10);
    assert_eq!(merge_all(&mut driver, Scan::all()), 10);
    assert_eq!(driver.tree.chunks().map(|chunk| chunk.bytes).collect::<Vec<_>>(), [10]);
}

#[test]
fn a_search_names_each_file_that_uses_a_chunk_once() {
    let mut driver = Driver::new();
    create(&mut driver, "pub/media/shop", Kind::Directory);
    for (path, contents) in
        [("pub/media/shop/a", ["sound", "lost"]), ("var/b", ["lost"; 2]), ("var/c", ["sound"; 2])]
    {
        let ino = create(&mut driver, path, Kind::File);
        contents.iter().for_each(|content| write(&mut driver, ino, None, content.as_bytes()));
    }
    let mut search = Search::default();
    while !search.step(&driver.tree, |name| *name == data(b"lost").chunk.name, 1) {}
    assert_eq!((search.files, search.paths), (2, vec!["pub/media/shop/a".to_owned(), "var/b".to_owned()]));
}
