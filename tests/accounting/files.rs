//! Each operation of the file tree.

use crate::{Misses, alone, draws, export, weight};
use plait_base::room::{Checkpointed, Place, Replicated};
use plait_base::{BootEpoch, Bytes, Digest, Index, ProposalId, Room, Seqno, Slot, Term};
use plait_files::op::{Allocate, Hint, Rename, SetAttr, SetXattr};
use plait_files::{Answer, Change, Chunk, Data, Importer, Ino, Kind, Lock, Op, Scan, Time, Tree};
use std::collections::BTreeSet;

const SLOT: Slot = Slot::ALL[0];
const VAR: Ino = Ino::WRITABLE[0];

/// Lists the variants of `Change`. A new one does not compile until it is listed, and then needs a recipe.
macro_rules! operations {
    ($($name:ident)*) => {
        const OPERATIONS: &[&str] = &[$(stringify!($name)),*];

        fn name_of(change: &Change) -> &'static str {
            match change {
                $(Change::$name { .. } => stringify!($name)),*
            }
        }
    };
}
operations!(Create Link Unlink RemoveDirectory Rename SetAttr Write Allocate Clone SetXattr RemoveXattr Lock Unlock Closed
    ClosedAsOf Begin Ended Merge CreateUnnamed Name Hint Bound);

struct Files {
    tree: Tree,
    seqno: u64,
    life: u32,
    /// The length of names and values.
    bytes: usize,
    used: BTreeSet<&'static str>,
}

impl Files {
    fn change(&mut self, change: Change) -> Answer {
        self.seqno += 1;
        self.used.insert(name_of(&change));
        let place = Place { index: Index(self.seqno), term: Term(1), seqno: Seqno(self.seqno) };
        let id = ProposalId { slot: SLOT, epoch: BootEpoch(1), room: Room::Files, counter: self.seqno };
        let op = Op { time: Time(1), life: None, change };

        let answer =
            self.tree.apply(place, id, &op.encode(), &mut { u32::MAX }).expect("the budget is large");
        self.tree.publish();
        self.tree.take_news();
        answer.unwrap_or_else(|errno| panic!("{op:?}: {errno:?}"))
    }

    fn begin(&mut self) {
        let Answer::Life(life) = self.change(Change::Begin { slot: SLOT }) else {
            panic!("it begins a life")
        };
        self.life = life;
    }

    fn text(&self) -> Bytes {
        format!("user.{:01$}", self.seqno, self.bytes).into()
    }

    fn inode(&mut self, change: Change) -> Ino {
        let Answer::Attr(attr) = self.change(change) else { panic!("it makes an inode") };
        attr.ino
    }

    fn create(&mut self, kind: Kind) -> (Ino, Bytes) {
        let (name, target) = (self.text(), if kind == Kind::Link { self.text() } else { Bytes::new() });
        let create = Change::Create {
            parent: VAR,
            name: name.clone(),
            kind,
            mode: 0o700,
            umask: 0,
            uid: 0,
            gid: 0,
            device: 0,
            target,
        };
        (self.inode(create), name)
    }

    fn chunk(&self, bytes: u64) -> Chunk {
        Chunk { name: Digest::of(&[&self.text()]), bytes: bytes as u32 }
    }

    fn write(&mut self, ino: Ino) {
        let data = Data { chunk: self.chunk(100), bytes: None };
        self.change(Change::Write { ino, at: None, data, keep_mode: true });
    }

    fn written(&mut self) -> Ino {
        let (ino, _) = self.create(Kind::File);
        self.write(ino);
        ino
    }

    fn set_xattr(&mut self, ino: Ino) -> Bytes {
        let name = self.text();
        self.change(Change::SetXattr { ino, name: name.clone(), value: self.text(), how: SetXattr::Any });
        name
    }

    fn lock(&self, from: u64, to: u64) -> Lock {
        Lock { slot: SLOT, life: self.life, owner: 1, pid: 1, flock: false, exclusive: true, from, to }
    }
}

/// A name, and one round of changes.
type Recipe = (&'static str, fn(&mut Files));

const RECIPES: &[Recipe] = &[
    ("empty files", |it| drop(it.create(Kind::File))),
    ("directories", |it| drop(it.create(Kind::Directory))),
    ("symbolic links", |it| drop(it.create(Kind::Link))),
    ("hard links", |it| {
        let (ino, _) = it.create(Kind::File);
        (0..9).for_each(|_| drop(it.change(Change::Link { ino, parent: VAR, name: it.text() })));
    }),
    ("renamed files", |it| {
        let (_, name) = it.create(Kind::File);
        it.change(Change::Rename { from: (VAR, name), to: (VAR, it.text()), how: Rename::Replace });
    }),
    ("removed files that are open", |it| {
        let (_, name) = it.create(Kind::File);
        it.change(Change::Unlink { parent: VAR, name });
    }),
    ("removed files and directories", |it| {
        let ((ino, file), (directory, name)) = (it.create(Kind::File), it.create(Kind::Directory));
        it.change(Change::Unlink { parent: VAR, name: file });
        it.change(Change::RemoveDirectory { parent: VAR, name });
        it.change(Change::Closed { slot: SLOT, life: it.life, files: vec![ino, directory] });
    }),
    ("files that never get a name", |it| {
        let ino = it.inode(Change::CreateUnnamed { parent: VAR, mode: 0o600, umask: 0, uid: 0, gid: 0 });
        let Ok(Answer::Attr(attr)) = it.tree.ask(&plait_files::Query::Attr { ino }).0 else {
            panic!("it is kept")
        };
        it.change(Change::ClosedAsOf { slot: SLOT, life: it.life, files: vec![(ino, attr.changed)] });
    }),
    ("files that get their name later", |it| {
        let ino = it.inode(Change::CreateUnnamed { parent: VAR, mode: 0o600, umask: 0, uid: 0, gid: 0 });
        it.change(Change::Name { ino, parent: VAR, name: it.text(), replace: false });
    }),
    ("appends", |it| {
        let ino = it.written();
        (0..9).for_each(|_| it.write(ino));
    }),
    ("merged appends", |it| {
        let ino = it.written();
        (0..9).for_each(|_| it.write(ino));
        let merge =
            it.tree.next_merge(&mut Scan::file(ino, false), 2, &mut { u32::MAX }).expect("they are short");
        it.change(merge.change(it.chunk(merge.bytes())));
    }),
    ("holes and truncations", |it| {
        let ino = it.written();
        (1..9).for_each(|n| {
            drop(it.change(Change::Allocate { ino, at: 2 * n, bytes: 1, how: Allocate::Hole }))
        });
        it.change(Change::SetAttr { ino, set: SetAttr { size: Some(50), ..SetAttr::default() } });
    }),
    ("clones", |it| {
        let (from, to) = (it.written(), it.written());
        (1..9).for_each(|n| {
            drop(it.change(Change::Clone { from, from_at: 0, to, to_at: 200 * n, bytes: 100 }))
        });
    }),
    ("extended attributes", |it| {
        let (ino, _) = it.create(Kind::File);
        let name = it.set_xattr(ino);
        (0..9).for_each(|_| drop(it.set_xattr(ino)));
        it.change(Change::RemoveXattr { ino, name });
    }),
    ("split locks", |it| {
        let (ino, _) = it.create(Kind::File);
        it.change(Change::Lock { ino, lock: it.lock(0, 99) });
        (1..9).for_each(|n| drop(it.change(Change::Unlock { ino, lock: it.lock(2 * n, 2 * n) })));
    }),
    ("sessions, hints and bounds", |it| {
        it.change(Change::Ended { slot: SLOT, life: it.life });
        it.begin();
        it.change(Change::Hint(Hint::Closing(VAR)));
        it.change(Change::Bound { bytes_max: it.seqno, files_max: it.seqno });
    }),
];

/// A restore builds its tree with these operations too.
#[test]
fn each_operation_takes_about_its_estimate_also_after_a_restart() {
    let (_turn, mut misses, mut used) = (alone(), Misses::default(), BTreeSet::new());
    for ((name, round), bytes_max) in RECIPES.iter().flat_map(|recipe| [(recipe, 8), (recipe, 240)]) {
        let mut draws = draws(name);
        let bytes = draws.between(1, bytes_max) as usize;
        let mut files = Files { tree: Tree::new(), seqno: 0, life: 0, bytes, used };
        files.begin();
        (0..draws.between(1000, 2000)).for_each(|_| round(&mut files));

        let mut importer = Importer::new();
        export(&mut files.tree, Seqno(files.seqno), |key, value| importer.row(key, value).unwrap());
        files.tree.take_news();
        let counted = files.tree.memory_bytes();
        misses.compare("restarted", name, counted, weight(importer.finish(&files.tree.head()).unwrap()));
        misses.compare("grown", name, counted, weight(files.tree));
        used = files.used;
    }

    assert_eq!(used, OPERATIONS.iter().copied().collect());
    misses.assert_none();
}
