//! Writes a converted state in the current format, with the code that a node uses, and reads it back.
//!
//! The nodes begin as the first members of a new Raft group. Each has one checkpoint, and a log that begins
//! after it.

use crate::Error;
use crate::format3::State;
use crate::stage::{self, Progress};
use plait_base::disk::{File, Persist};
use plait_base::{Bytes, Index, MemberId, Seqno, Term, kv};
use plait_consensus::wal::{HardState, Wal};
use plait_host::config::Config;
use plait_host::disk::checkpoints::{Bounds, SledCheckpoints};
use plait_host::disk::file::{FileDisk, Mode};
use plait_host::disk::{Checkpoints, Done, Files, Report};
use plait_replica::{FirstCheckpoint, Services};

pub struct Fresh {
    checkpoint: FirstCheckpoint,
    index: Index,
    term: Term,
    seqno: Seqno,
}

impl Fresh {
    pub(crate) fn new(state: State) -> Fresh {
        // Position 0 means that there is no checkpoint. Only a cluster that never had a leader is there.
        let (index, term) = (state.index.max(Index(1)), state.term.max(Term(1)));
        let seqno = state.store.applied();
        Fresh { checkpoint: FirstCheckpoint::new(state.store, index, term), index, term, seqno }
    }

    /// A state whose last operation has `seqno`.
    pub fn of(services: Services, seqno: Seqno) -> Fresh {
        let (index, term) = (services.index.max(Index(1)), Term(1));
        Fresh {
            checkpoint: FirstCheckpoint::of(Services { index, ..services }, term, seqno),
            index,
            term,
            seqno,
        }
    }

    pub fn for_one_node(&mut self) {
        self.checkpoint.for_one_node();
    }

    /// Writes all files of the node into `config.data_dir`.
    pub fn write(&mut self, config: &Config, progress: Progress) -> Result<(), Error> {
        self.write_checkpoint(config, progress).map_err(Error::at(&config.data_dir))?;
        progress(None);
        self.write_own(config, progress)
    }

    /// Writes the files in which the nodes differ: the log and the identity.
    pub fn write_own(&self, config: &Config, progress: Progress) -> Result<(), Error> {
        let (dir, member) = (&config.data_dir, MemberId::first(config.slot));
        self.write_log(config, member).map_err(Error::at(dir))?;
        let identity = plait_consensus::identity(config.cluster, member, true);
        stage::write(&dir.join(File::Identity.to_string()), &identity, progress)
    }

    pub fn write_checkpoint(&mut self, config: &Config, progress: Progress) -> Result<(), String> {
        let (report, mut done) = Report::new();
        let bounds = Bounds { cache_bytes: config.host.checkpoint_cache_bytes, bytes_per_s: 0 };
        let mut storage =
            SledCheckpoints::open(&config.data_dir, bounds, report).map_err(|e| e.to_string())?;
        let written = self.checkpoint.write(&mut |op| {
            let answered = !matches!(op, kv::Op::Begin { .. });
            storage.submit(op);
            if !answered {
                return Ok(());
            }
            let answer = done.blocking_recv();
            progress(None);
            match answer {
                Some(Done::Checkpoint(kv::Answer::Failed { why, .. })) => Err(why),
                Some(_) => Ok(()),
                None => Err("the thread that writes the checkpoint has ended".to_owned()),
            }
        });
        storage.close();
        written
    }

    fn write_log(&self, config: &Config, member: MemberId) -> Result<(), String> {
        let mut ops = Vec::new();
        let mut wal = Wal::create(config.cluster, member, config.limits.segment_bytes, &mut ops);
        wal.reset(self.index, self.term, Bytes::new(), &mut ops);
        wal.append(&[], Some(HardState { term: self.term, vote: 0, commit: self.index }), &mut ops);
        let (report, mut done) = Report::new();
        let mode = Mode { power: false, no_sync: false };
        let mut files = FileDisk::open(&config.data_dir, mode, report).map_err(|e| e.to_string())?;
        files.submit(Persist { token: 1, ops });
        let answer = done.blocking_recv();
        files.close();
        match answer {
            Some(Done::Persisted { .. }) => Ok(()),
            Some(Done::DiskFailed { why, .. } | Done::DirectoryGone { why }) => Err(why),
            other => Err(format!("the log was not written: {other:?}")),
        }
    }

    /// Opens the files as a node does at its start. That compares all rows with the digest of the state.
    pub fn verify(&self, config: &Config) -> Result<(), Error> {
        let status = plait_host::cli::examine(config).map_err(Error::at(&config.data_dir))?;
        let (found, written) = ((status.durable_index, status.seqno), (self.index.0, self.seqno));
        if found == written {
            return Ok(());
        }
        let dir = config.data_dir.display();
        Err(Error::Differs(format!(
            "{dir} was written at entry and seqno {written:?}, and opens at {found:?}"
        )))
    }
}
