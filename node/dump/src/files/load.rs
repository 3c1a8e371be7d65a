//! Builds a tree from the listing of a backup, and stores the contents in the packs of a new node.
//!
//! The attributes are set when all names exist. So no directory passes on its ACL, and no new entry changes its time.

use super::{KINDS, Line};
use anyhow::{Context, Result, anyhow, bail, ensure};
use plait_base::contents::{self, name_of};
use plait_base::room::{Place, Replicated};
use plait_base::{BootEpoch, Bytes, Digest, Index, ProposalId, Room, Seqno, Slot, Term};
use plait_host::disk::contents::Packs;
use plait_host::disk::{Contents, Done, Report};
use plait_replica::tree::op::{SetAttr, SetXattr};
use plait_replica::tree::{Answer, Change, Chunk, Data, Ino, Op, Query, Time, Tree};
use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;
use tokio::sync::mpsc::UnboundedReceiver;

/// Size of the chunks into which a file is cut, as a mount does it.
const CHUNK_BYTES: u64 = 1 << 20;
/// The chunks that gather before they are synced.
const UNSYNCED_BYTES_MAX: usize = 32 << 20;

struct Load {
    tree: Tree,
    seqno: Seqno,
    packs: Packs,
    done: UnboundedReceiver<Done>,
    chunks: Vec<(Digest, Bytes)>,
    bytes: usize,
}

/// Returns the tree and the seqno of its last operation.
pub fn load(lines: &[Line], dir: &Path, data_dir: &Path) -> Result<(Tree, Seqno)> {
    let (report, done) = Report::new();
    let packs = Packs::open(data_dir, false, report)?;
    let mut load = Load { tree: Tree::new(), seqno: Seqno::ZERO, packs, done, chunks: Vec::new(), bytes: 0 };
    let mut known = BTreeMap::from([(&b""[..], Ino::ROOT)]);
    let about = |line: &Line| String::from_utf8_lossy(line.path.bytes()).into_owned();
    for line in lines {
        let ino = load.name(line, &known).with_context(|| about(line))?;
        known.insert(line.path.bytes(), ino);
        if line.has_content() {
            load.content(ino, line, dir).with_context(|| about(line))?;
        }
    }
    for line in lines.iter().filter(|line| line.same_as.is_none()) {
        load.attributes(known[line.path.bytes()], line).with_context(|| about(line))?;
    }
    load.sync()?;
    load.packs.close();
    Ok((load.tree, load.seqno))
}

impl Load {
    fn change(&mut self, time: i64, change: Change) -> Result<Answer> {
        self.seqno = self.seqno.next();
        let (seqno, op) = (self.seqno, Op { time: Time(time), life: None, change }.encode_with(None));
        let id =
            ProposalId { slot: Slot::ALL[0], epoch: BootEpoch::ZERO, room: Room::Files, counter: seqno.0 };
        let answer = loop {
            let place = Place { index: Index(1), term: Term(1), seqno };
            if let Some(answer) = self.tree.apply(place, id, &op, &mut { u32::MAX }) {
                break answer;
            }
        };
        self.tree.publish();
        self.tree.take_news();
        answer.map_err(|errno| anyhow!("{errno}"))
    }

    /// Makes a name, unless it is one of the directories that every tree has.
    fn name(&mut self, line: &Line, known: &BTreeMap<&[u8], Ino>) -> Result<Ino> {
        let mut halves = line.path.bytes().rsplitn(2, |byte| *byte == b'/');
        let name = Bytes::copy_from_slice(halves.next().unwrap_or_default());
        let parent = *known.get(halves.next().unwrap_or_default()).context("its directory is not listed")?;
        ensure!(!matches!(&name[..], b"" | b"." | b".."), "it is no name");
        let kind = KINDS.iter().find(|(_, word)| *word == line.kind).context("its kind is unknown")?.0;
        let answer = match (self.tree.ask(&Query::Lookup { parent, name: name.clone() }).0, &line.same_as) {
            (Ok(Answer::Attr(attr)), _) if attr.ino.keeps_name() => Answer::Attr(attr),
            (_, Some(first)) => {
                let ino = *known.get(first.bytes()).context("its first name is not listed")?;
                self.change(0, Change::Link { ino, parent, name })?
            }
            (_, None) => {
                let target =
                    Bytes::copy_from_slice(line.target.as_ref().map_or(&[], |target| target.bytes()));
                let (uid, gid, device) = (line.uid, line.gid, line.device.unwrap_or_default());
                self.change(
                    0,
                    Change::Create { parent, name, kind, mode: 0, umask: 0, uid, gid, device, target },
                )?
            }
        };
        let Answer::Attr(attr) = answer else { bail!("it has no attributes") };
        Ok(attr.ino)
    }

    /// A chunk of zeros becomes a hole.
    fn content(&mut self, ino: Ino, line: &Line, dir: &Path) -> Result<()> {
        let file = std::fs::File::open(line.place(dir))?;
        ensure!(file.metadata()?.len() == line.size, "it does not have its size of {} bytes", line.size);
        for at in (0..line.size).step_by(CHUNK_BYTES as usize) {
            let mut bytes = vec![0; CHUNK_BYTES.min(line.size - at) as usize];
            (&file).read_exact(&mut bytes)?;
            if bytes.iter().any(|byte| *byte != 0) {
                let chunk = Chunk { name: name_of(&bytes), bytes: bytes.len() as u32 };
                self.change(
                    0,
                    Change::Write { ino, at: Some(at), data: Data { chunk, bytes: None }, keep_mode: true },
                )?;
                self.bytes += bytes.len();
                self.chunks.push((chunk.name, bytes.into()));
            }
            if self.bytes >= UNSYNCED_BYTES_MAX {
                self.sync()?;
            }
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<()> {
        if self.chunks.is_empty() {
            return Ok(());
        }
        self.bytes = 0;
        self.packs.submit(contents::Op::Keep {
            token: 0,
            chunks: std::mem::take(&mut self.chunks),
            hurry: true,
        });
        match self.done.blocking_recv() {
            Some(Done::Contents(contents::Answer::Kept { .. })) => Ok(()),
            Some(Done::Contents(contents::Answer::Failed { why, .. })) => bail!(why),
            other => bail!("the contents were not stored: {other:?}"),
        }
    }

    /// A new owner or size removes capabilities and set-id bits, so those come afterwards. The time of a change
    /// only rises, so all but the last one are made in 1970.
    fn attributes(&mut self, ino: Ino, line: &Line) -> Result<()> {
        if ino.never_changes() {
            return Ok(());
        }
        let [accessed, modified, changed] = line.times;
        let (uid, gid, size) = (Some(line.uid), Some(line.gid), line.has_content().then_some(line.size));
        self.change(0, Change::SetAttr { ino, set: SetAttr { uid, gid, size, ..SetAttr::default() } })?;
        for (name, value) in &line.xattrs {
            let [name, value] = [name, value].map(|text| Bytes::copy_from_slice(text.bytes()));
            self.change(0, Change::SetXattr { ino, name, value, how: SetXattr::Any })?;
        }
        let (mode, accessed, modified) = (Some(line.mode), Some(Time(accessed)), Some(Time(modified)));
        let set = SetAttr { mode, accessed, modified, ..SetAttr::default() };
        self.change(changed, Change::SetAttr { ino, set }).map(drop)
    }
}
