//! Connects the host to the simulator's disks. Disk operations take simulated time.

use crate::trace::Trace;
use plait_base::{Digest, Draws, contents, disk, kv};
use plait_host::disk::{Checkpoints, Contents, Done, Figures, Files, ReadContents, Report};
use plait_world::world::contents::SimContents;
use plait_world::world::disk::SimDisk;
use plait_world::world::kv::{Done as KvDone, SimKv};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::sleep;

/// A node's persistent storage, which survives when its process ends.
#[derive(Clone, Default)]
pub struct Medium {
    disk: Arc<Mutex<SimDisk>>,
    kv: Arc<Mutex<SimKv>>,
    contents: Arc<Mutex<SimContents>>,
}

impl Medium {
    /// Replaces all files by those of another medium. Of its log, only the durable part is copied.
    pub fn copy_from(&self, other: &Medium) {
        use disk::Disk;
        let log = other.disk();
        self.disk().wipe();
        for file in log.list().expect("files in memory can be listed") {
            self.disk().place(file, &log.read(file).expect("it was listed"));
        }

        *self.kv() = other.kv().clone();
        *self.contents() = other.contents().copied();
    }

    pub fn disk(&self) -> MutexGuard<'_, SimDisk> {
        self.disk.lock().expect("nothing panics with a disk locked")
    }

    pub fn kv(&self) -> MutexGuard<'_, SimKv> {
        self.kv.lock().expect("nothing panics with a disk locked")
    }

    pub fn contents(&self) -> MutexGuard<'_, SimContents> {
        self.contents.lock().expect("nothing panics with a disk locked")
    }
}

/// A copy of the node's storage (`Medium`), for the node to read at startup.
struct Stored {
    files: Vec<(disk::File, Vec<u8>)>,
    kv: SimKv,
    contents: plait_replica::tree::packs::Reader,
}

impl disk::Disk for Stored {
    fn list(&self) -> Result<Vec<disk::File>, disk::Error> {
        Ok(self.files.iter().map(|(file, _)| *file).collect())
    }

    fn read(&self, file: disk::File) -> Result<Vec<u8>, disk::Error> {
        let found = self.files.iter().find(|(name, _)| *name == file).map(|(_, bytes)| bytes.clone());
        found.ok_or_else(|| disk::Error { file: file.to_string(), why: "no such file".into() })
    }
}

/// Files of one node while it runs.
pub struct SimFiles {
    who: String,
    medium: Medium,
    stored: Arc<Stored>,
    report: Report,
    trace: Trace,
    draws: Arc<Mutex<Draws>>,
    figures: Figures,
}

/// Checkpoints of one node while it runs.
pub struct SimCheckpoints {
    who: String,
    medium: Medium,
    stored: Arc<Stored>,
    report: Report,
    trace: Trace,
}

/// Simulated store for the file contents (chunks) of a running node.
pub struct SimChunks {
    who: String,
    medium: Medium,
    stored: Arc<Stored>,
    report: Report,
    trace: Trace,
}

/// Opens the storage left by the node's previous process.
pub fn open(
    who: &str,
    medium: &Medium,
    report: Report,
    trace: &Trace,
    draws: Draws,
) -> Result<(SimFiles, SimCheckpoints, SimChunks), disk::Error> {
    use disk::Disk;
    let files = {
        let disk = medium.disk();
        let names = disk.list()?;
        names.into_iter().map(|file| Ok((file, disk.read(file)?))).collect::<Result<_, disk::Error>>()?
    };
    medium.contents().open().map_err(|why| disk::Error { file: "contents".to_owned(), why })?;
    let contents = medium.contents().reader().clone();
    let stored = Arc::new(Stored { files, kv: medium.kv().clone(), contents });
    let files = SimFiles {
        who: who.to_owned(),
        medium: medium.clone(),
        stored: stored.clone(),
        report: report.clone(),
        trace: trace.clone(),
        draws: Arc::new(Mutex::new(draws)),
        figures: Figures::default(),
    };
    let checkpoints = SimCheckpoints {
        who: who.to_owned(),
        medium: medium.clone(),
        stored: stored.clone(),
        report: report.clone(),
        trace: trace.clone(),
    };
    let chunks =
        SimChunks { who: who.to_owned(), medium: medium.clone(), stored, report, trace: trace.clone() };
    Ok((files, checkpoints, chunks))
}

impl Files for SimFiles {
    fn stored(&self) -> &dyn disk::Disk {
        &*self.stored
    }

    fn submit(&mut self, persist: disk::Persist) {
        self.trace.add(&self.who, "persists", format!("{persist:?}").as_bytes());
        self.figures.persists += 1;
        if self.medium.disk().persist(persist) {
            let (medium, report, draws) = (self.medium.clone(), self.report.clone(), self.draws.clone());
            tokio::spawn(async move {
                loop {
                    let took = draws.lock().expect("nothing panics with the draws locked").between(100, 3000);
                    sleep(Duration::from_micros(took)).await;
                    let Some((token, more)) = medium.disk().synced() else { return };
                    report.done(Done::Persisted { token });
                    if !more {
                        return;
                    }
                }
            });
        }
    }

    fn read_range(&mut self, read: disk::Read) {
        self.trace.add(&self.who, "reads", format!("{read:?}").as_bytes());
        let (found, report) = (self.medium.disk().read_range(&read), self.report.clone());
        tokio::spawn(async move {
            sleep(Duration::from_micros(200)).await;
            report.done(Done::Read { token: read.token, found });
        });
    }

    fn figures(&self) -> Figures {
        self.figures
    }

    fn power_off(&mut self) -> Result<(), String> {
        Err("in a simulation the world takes the power away".into())
    }

    fn close(&mut self) {}
}

impl Checkpoints for SimCheckpoints {
    fn stored(&self) -> &dyn kv::Kv {
        &self.stored.kv
    }

    fn submit(&mut self, op: kv::Op) {
        self.trace.add(&self.who, "checkpoints", format!("{op:?}").as_bytes());
        if let KvDone::Answer(answer) = self.medium.kv().apply(op, false) {
            let report = self.report.clone();
            tokio::spawn(async move {
                sleep(Duration::from_millis(2)).await;
                report.done(Done::Checkpoint(answer));
            });
        }
    }

    fn close(&mut self) {}
}

impl Contents for SimChunks {
    fn stored(&self) -> &dyn contents::Contents {
        &self.stored.contents
    }

    fn submit(&mut self, op: contents::Op) {
        self.trace.add(&self.who, "contents", format!("{op:?}").as_bytes());
        self.stored.contents.announce(&op);
        let (medium, report) = (self.medium.clone(), self.report.clone());
        tokio::spawn(async move {
            sleep(Duration::from_millis(1)).await;
            let mut contents = medium.contents();
            let mut answers = contents.perform(op);
            while contents.has_work() {
                answers.extend(contents.step());
            }
            answers.into_iter().for_each(|answer| report.done(Done::Contents(answer)));
        });
    }

    fn reader(&self) -> Arc<dyn ReadContents> {
        Arc::new(SimReader(self.medium.clone()))
    }

    fn power_off(&mut self) {}

    fn close(&mut self) {}
}

struct SimReader(Medium);

impl ReadContents for SimReader {
    fn read(&self, name: &Digest, from: u32, out: &mut [u8]) -> bool {
        self.0.contents().reader().read(name, from, out).is_ok()
    }

    fn scrub(&self) -> (u64, u64) {
        (0, 0)
    }
}
