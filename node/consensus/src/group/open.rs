//! Starts a node: with a new log, with its existing log, or as an empty node that must join.

use super::fast_quorum::FastQuorum;
use super::handover::Syncs;
use super::membership::{change_in, conf_state};
use super::replay::Replay;
use super::{Config, Effect, Group, Member, Observed, RoomState, forced};
use crate::consensus::Consensus;
use crate::event::Event;
use crate::log::{Log, to_raft};
use crate::members::Members;
use crate::proposals::{Origin, Queue};
use crate::wal::{HardState, Location, LogEntry, RecoverError, Recovered, Wal};
use crate::zoo::{self, Bug};
use plait_base::disk::{self, Disk, File, Op};
use plait_base::{
    BootEpoch, Bytes, ClusterId, FORMAT, FORMATS, Index, MemberId, Mono, Now, Reader, Room, Term, Writer,
    codec,
};
use raft::{RawNode, ReadOnlyOption};
use std::collections::{BTreeMap, VecDeque};

/// The part of a checkpoint that consensus needs.
#[derive(Debug, Clone)]
pub struct Image {
    pub index: Index,
    pub term: Term,
    pub members: Members,
    /// The hash chain of each room's state at `index`.
    pub chains: BTreeMap<Room, u64>,
}

/// Everything that a node reads at its start.
pub struct Boot<'a> {
    pub now: Now,
    pub disk: &'a dyn Disk,
    /// The newest checkpoint that could be opened; `None` if there is none.
    pub checkpoint: Option<Image>,
}

/// Why a node cannot start from what is on its disk.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The directory has an unknown format, belongs to another cluster, or cannot be read. Nothing was changed; a
    /// person has to look at it.
    #[error("{0}")]
    Refused(String),
    /// The log or the checkpoints are damaged or incomplete. If the other nodes are up, this node must start
    /// empty.
    #[error("{0}")]
    Damaged(String),
}

/// The bytes of a node's `identity` file: format, cluster, member, and whether its log was created (`started`).
pub fn identity(cluster: ClusterId, member: MemberId, started: bool) -> Bytes {
    let mut w = Writer::new();
    w.raw(b"plait-id").u16(FORMAT).raw(&cluster.0).u64(member.raft()).bool(started);
    let crc = crc32c::crc32c(&w.0);
    w.u32(crc);
    w.finish()
}

/// Why an identity file cannot be used.
enum NoIdentity {
    /// The file has a format that this build does not know.
    Foreign(String),
    /// The file is incomplete or damaged. If a log exists, the member id can be read from the log instead.
    Unreadable,
}

/// The content of an identity file.
struct Identity {
    cluster: ClusterId,
    member: MemberId,
    started: bool,
    format: u16,
}

fn read_identity(bytes: &[u8]) -> Result<Identity, NoIdentity> {
    let read = || -> Result<_, codec::Error> {
        let mut r = Reader::new(bytes);
        let magic = r.raw(8)?;
        let format = r.u16()?;
        if magic == b"plait-id" && !FORMATS.contains(&format) {
            return Err(codec::Error::Format(format));
        }
        let cluster = ClusterId(r.raw(16)?.try_into().expect("sixteen bytes"));
        let id = r.u64()?;
        let member = MemberId::from_raft(id).ok_or(codec::Error::Tag { what: "a member", tag: id })?;
        let started = r.bool()?;
        Ok((magic == b"plait-id", Identity { cluster, member, started, format }, r.u32()?))
    };
    match read() {
        // No build writes format 0. A new file is filled with zeros, so this write was torn after the magic.
        Err(codec::Error::Format(0)) => Err(NoIdentity::Unreadable),
        Err(codec::Error::Format(_)) if is_of_format(bytes) => Err(NoIdentity::Unreadable),
        Err(why @ codec::Error::Format(_)) => Err(NoIdentity::Foreign(format!("the identity file: {why}"))),
        Ok((true, identity, crc)) if crc == crc32c::crc32c(&bytes[..bytes.len() - 4]) => Ok(identity),
        _ => Err(NoIdentity::Unreadable),
    }
}

/// Detects a damaged format number. Returns true if the checksum matches once the file's format number is
/// replaced with one that this build opens. Such a file is not from another build.
fn is_of_format(bytes: &[u8]) -> bool {
    let Some((summed, crc)) = bytes.split_last_chunk::<4>() else { return false };
    let mut summed = summed.to_vec();
    summed.len() >= 10
        && FORMATS.into_iter().any(|format| {
            summed[8..10].copy_from_slice(&format.to_le_bytes());
            crc32c::crc32c(&summed).to_le_bytes() == *crc
        })
}

#[cfg(test)]
mod tests;

impl Consensus {
    /// Opens a node from its disk. The first `flush` returns the disk writes needed at startup.
    pub fn open(config: Config, boot: Boot) -> Result<Consensus, OpenError> {
        let refused = |why: disk::Error| OpenError::Refused(why.to_string());
        let files = boot.disk.list().map_err(refused)?;
        let recovered = match Wal::survey(boot.disk, config.cluster, config.segment_bytes) {
            Ok(recovered) => recovered,
            Err(why @ RecoverError::DamagedMiddle { .. }) => return Err(OpenError::Damaged(why.to_string())),
            Err(why) => return Err(OpenError::Refused(why.to_string())),
        };
        if config.bootstrap && recovered.is_none() {
            return Err(OpenError::Refused("it has no log from which the cluster could go on".to_owned()));
        }
        let known = match files.contains(&File::Identity) {
            true => match read_identity(&boot.disk.read(File::Identity).map_err(refused)?) {
                Ok(known) => Some(known),
                Err(NoIdentity::Foreign(why)) => return Err(OpenError::Refused(why)),
                Err(NoIdentity::Unreadable) => None,
            },
            false => None,
        };
        // The identity file is rewritten only after the log is on disk. So if the file is damaged, the log gives the
        // member id. If there is no log, this node has never taken part.
        let by_log = || {
            let member = recovered.as_ref()?.member;
            Some(Identity { cluster: config.cluster, member, started: false, format: FORMAT })
        };
        let Some(Identity { cluster, member, started, format }) = known.or_else(by_log) else {
            return match boot.checkpoint {
                None => Ok(Consensus::joining(config, boot.now)),
                Some(_) => {
                    Err(OpenError::Damaged("there is a checkpoint here and no log beside it".to_owned()))
                }
            };
        };
        if cluster != config.cluster || member.slot != config.slot {
            return Err(OpenError::Refused(format!(
                "this directory belongs to {member} of cluster {cluster}, not to {} of cluster {}",
                config.slot, config.cluster
            )));
        }
        let Some(mut found) = recovered else {
            if started || boot.checkpoint.is_some() {
                return Err(OpenError::Damaged("its log was made once and is not there".to_owned()));
            }
            return Ok(Consensus::member_of(Member::create(config, boot.now.mono, member, Vec::new())));
        };
        if found.member != member {
            return Err(OpenError::Refused(format!(
                "the log belongs to {}, the identity file to {member}",
                found.member
            )));
        }
        let applied = boot.checkpoint.as_ref().map_or(Index::ZERO, |image| image.index);
        let unloaded = left_on_disk(&found, applied, config.log_memory_bytes);
        found.load(boot.disk, unloaded).map_err(refused)?;

        // An identity file of an older format is written again before the node takes part. From then on, an older
        // build refuses the directory, whose log may get operations that it does not know.
        let noted = started && format == FORMAT;
        Member::resume(config, boot.now.mono, found, boot.checkpoint, noted).map(Consensus::member_of)
    }
}

/// The number of old entries that a start does not load. They are all committed.
///
/// A node votes only when it has applied those, so it loads as many as SQL writes between two checkpoints. Entries that are
/// in the checkpoint get little memory, because the rows are loaded next.
fn left_on_disk(found: &Recovered, applied: Index, memory_bytes: u64) -> usize {
    let committed = found.hard.commit.max(applied);
    let mut bytes = 0;
    for (at, entry) in found.entries.iter().enumerate().rev() {
        bytes += found.locations[at].entry_bytes();
        let bytes_max =
            if entry.index <= applied { memory_bytes / 8 } else { memory_bytes.saturating_mul(3) };
        if bytes > bytes_max && entry.index <= committed {
            return at + 1;
        }
    }
    0
}

/// The state from which a member starts.
struct Start<'a> {
    member: MemberId,
    epoch: BootEpoch,
    wal: Wal,
    hard: HardState,
    /// Index and term of the entry just before the start of the log.
    base: (Index, Term),
    entries: &'a [LogEntry],
    /// See [`Recovered::unloaded`].
    unloaded: usize,
    locations: &'a [Location],
    checkpoint: Option<Image>,
}

impl Member {
    /// The first start of a member: performs `ops`, creates the log, and then records in the identity file that
    /// the log exists.
    pub(crate) fn create(config: Config, now: Mono, member: MemberId, mut ops: Vec<Op>) -> Member {
        let mut wal = Wal::create(config.cluster, member, config.segment_bytes, &mut ops);
        let epoch = BootEpoch::new(member.incarnation, 1, config.nonce);
        wal.boot(epoch, &mut ops);
        let (hard, base) = (HardState::default(), (Index::ZERO, Term::ZERO));
        let start = Start {
            member,
            epoch,
            wal,
            hard,
            base,
            entries: &[],
            unloaded: 0,
            locations: &[],
            checkpoint: None,
        };
        let mut me = Member::begin(config, now, start);
        let token = me.persist(ops);
        me.note_started_after(token);
        me.begin_inquiry(0, false);
        me
    }

    /// Creates the state of an empty node that has just joined as `member`.
    pub(crate) fn joined(config: Config, now: Mono, member: MemberId) -> Member {
        let ops = identity_ops(config.cluster, member, false);
        let mut me = Member::create(config, now, member, ops);
        me.event(Event::Welcomed { member });
        me
    }

    /// Keeps the node out of the group until two writes are durable. First the log is written up to `token`. Then
    /// the identity file is updated to record that the log exists.
    fn note_started_after(&mut self, token: u64) {
        self.started_at = u64::MAX;
        self.note_at = Some(token);
    }

    pub(super) fn note_started(&mut self) {
        self.started_at = self.persist(identity_ops(self.config.cluster, self.group.member, true));
    }

    /// Restarts a member from its existing log. If `noted` is false, the identity file is written again.
    fn resume(
        config: Config,
        now: Mono,
        found: Recovered,
        checkpoint: Option<Image>,
        noted: bool,
    ) -> Result<Member, OpenError> {
        let Recovered {
            mut wal,
            member,
            epoch,
            mut hard,
            mut base,
            mut entries,
            mut unloaded,
            mut locations,
            mut ops,
            cut_tail,
            ..
        } = found;
        let found_to = wal.promised();
        let starts = if epoch.incarnation() == member.incarnation { epoch.starts() + 1 } else { 1 };
        if starts > BootEpoch::STARTS_MAX {
            return Err(OpenError::Damaged(format!(
                "{member} was started {} times, the most there can be",
                epoch.starts()
            )));
        }
        let draw = if zoo::on(Bug::NameUsedTwice) { 0 } else { config.nonce };
        let epoch = BootEpoch::new(member.incarnation, starts, draw);
        wal.boot(epoch, &mut ops);
        if let Some(image) = log_replaced_by(checkpoint.as_ref(), base, &entries, hard.commit)? {
            hard.term = hard.term.max(image.term);
            hard.commit = image.index;
            wal.reset(image.index, image.term, Bytes::new(), &mut ops);
            wal.append(&[], Some(hard), &mut ops);
            base = (image.index, image.term);
            entries.clear();
            unloaded = 0;
        }
        locations.truncate(entries.len());
        if config.bootstrap {
            let applied = checkpoint.as_ref().map_or(Index::ZERO, |image| image.index);
            let rest = &entries[entries.partition_point(|entry| entry.index <= applied)..];
            let (last, term) = (entries.last().map_or(base.0, |entry| entry.index), Term(hard.term.0 + 1));
            let forced = forced::entries(member, members_at(&config, checkpoint.as_ref()), rest, last, term);
            hard = HardState { term, vote: 0, commit: Index(last.0 + forced.len() as u64) };
            locations.extend(wal.append(&forced, Some(hard), &mut ops));
            entries.extend(forced);
        }
        let start = Start {
            member,
            epoch,
            wal,
            hard,
            base,
            entries: &entries,
            unloaded,
            locations: &locations,
            checkpoint,
        };
        let mut me = Member::begin(config, now, start);
        me.started_at = me.persist(ops);
        if !noted {
            me.note_started_after(me.started_at);
        }
        if let Some(torn) = &cut_tail {
            me.event(Event::TornTailCut { after: torn.last_valid, why: torn.why.to_string() });
        }
        me.begin_inquiry(found_to, cut_tail.is_some());
        Ok(me)
    }

    fn begin(config: Config, now: Mono, start: Start) -> Member {
        let Start { member, epoch, wal, mut hard, base, entries, unloaded, locations, checkpoint } = start;
        let applied = checkpoint.as_ref().map_or(Index::ZERO, |c| c.index);
        let chains = checkpoint.as_ref().map(|c| c.chains.clone()).unwrap_or_default();
        let members = members_at(&config, checkpoint.as_ref());
        let mut effects = Vec::new();
        if config.bootstrap {
            effects.push(Effect::Event(Event::Bootstrapped { member }));
        }
        let last = entries.last().map_or(base.0, |e| e.index);
        hard.commit = hard.commit.max(applied).min(last);
        let mut log = Log::new(hard, conf_state(&members.voters, &members.learners), base);
        let mut changes = BTreeMap::new();
        for (entry, location) in entries[..unloaded].iter().zip(locations) {
            log.push_stored(entry.term, *location);
            if entry.index > applied {
                changes.extend(change_in(&to_raft(entry)).map(|change| (entry.index, change)));
            }
        }
        let last_unloaded = log.last();
        log.append(&entries[unloaded..].iter().map(to_raft).collect::<Vec<_>>(), &locations[unloaded..]);
        log.count_after(applied);

        let raw = raw_node(&config, member, applied.max(last_unloaded), log);
        effects.push(Effect::Event(Event::Started { member, epoch, term: hard.term, last }));
        let group = Group {
            member,
            epoch,
            witnesses: *wal.witnesses(),
            wal,
            members,
            observed: Observed::of(&raw),
            written_vote: (hard.term, hard.vote),
            durable_term: hard.term,
            raw,
            in_flight: VecDeque::new(),
            durable_last: last,
            fast_quorum: FastQuorum::default(),
            sync_awaited: false,
            syncs: Syncs::default(),
            quiet: Default::default(),
            changes,
            origin: Origin::new(member.slot, epoch, config.proposals_max),
            leaderless_since: None,
            queue: Queue::default(),
            applied,
            rooms: (config.rooms.iter())
                .map(|room| {
                    let chain = chains.get(room).copied().unwrap_or_default();
                    RoomState::new(*room, applied, chain, now, epoch, config.lengths)
                })
                .collect(),
            confirmed: 0,
            found: 0,
            inquiry: None,
            marks: Default::default(),
            peers: Default::default(),
            needless_below: Index::ZERO,
            reading: BTreeMap::new(),
            rounds: 0,
            snapshots: BTreeMap::new(),
            noted_at: 0,
            promoted_at: 0,
            refill: Default::default(),
            replay: Replay::of(applied, last_unloaded),
        };
        Member {
            next_tick: now + config.tick,
            config,
            group,
            token: 0,
            started_at: 0,
            note_at: None,
            durable: 0,
            read_token: 0,
            deferred: Vec::new(),
            written: VecDeque::new(),
            outbox: BTreeMap::new(),
            effects,
        }
    }
}

/// The members of a checkpoint, or the founders if there is none.
fn members_at(config: &Config, checkpoint: Option<&Image>) -> Members {
    let founders = if config.single { Members::one } else { Members::genesis };
    checkpoint.map_or_else(founders, |image| image.members.clone())
}

/// Compares the log with the checkpoint. Returns the checkpoint if the log must be reset to begin there. This
/// happens if the node stopped between storing a snapshot and resetting its log, or if the log's tail was
/// never committed.
fn log_replaced_by<'a>(
    checkpoint: Option<&'a Image>,
    base: (Index, Term),
    entries: &[LogEntry],
    committed: Index,
) -> Result<Option<&'a Image>, OpenError> {
    let damaged = |why: String| Err(OpenError::Damaged(why));
    let Some(image) = checkpoint else {
        return match base.0 {
            Index::ZERO => Ok(None),
            after => damaged(format!(
                "the log begins after {after} and no checkpoint that reaches so far could be opened"
            )),
        };
    };
    if image.index < base.0 {
        return damaged(format!(
            "the log begins after {} and the newest checkpoint that could be opened ends at {}",
            base.0, image.index
        ));
    }
    let term = match image.index.0 - base.0.0 {
        0 => Some(base.1),
        n => entries.get(n as usize - 1).map(|entry| entry.term),
    };
    if term == Some(image.term) {
        return Ok(None);
    }
    let last = entries.last().map_or(base.0, |entry| entry.index);
    if last > image.index && image.index < committed {
        return damaged(format!(
            "entry {} of the log is of another term than the checkpoint says",
            image.index
        ));
    }
    Ok(Some(image))
}

fn raw_node(config: &Config, member: MemberId, applied: Index, log: Log) -> RawNode<Log> {
    let mine = config.election_ticks[config.slot.at()] as usize;
    let shortest = config.election_ticks.iter().min().copied().expect("three slots") as usize;
    let settings = raft::Config {
        id: member.raft(),
        election_tick: shortest,
        heartbeat_tick: config.heartbeat_ticks as usize,
        applied: applied.0,
        max_size_per_msg: config.entry_bytes_max as u64,
        max_inflight_msgs: 256,
        check_quorum: true,
        pre_vote: true,
        // The election time-out range contains a single value, so that nothing depends on raft-rs's random numbers.
        min_election_tick: mine,
        max_election_tick: mine + 1,
        read_only_option: ReadOnlyOption::Safe,
        // Batching is off because raft-rs 0.7.0 adds entries to an empty append message without checking their log
        // positions.
        batch_append: false,
        max_uncommitted_size: 64 << 20,
        max_committed_size_per_ready: 4 << 20,
        ..raft::Config::default()
    };
    let quiet = slog::Logger::root(slog::Discard, slog::o!());
    RawNode::new(&settings, log, &quiet)
        .unwrap_or_else(|why| panic!("what was recovered is a state that Raft can start from: {why}"))
}

fn identity_ops(cluster: ClusterId, member: MemberId, started: bool) -> Vec<Op> {
    let bytes = identity(cluster, member, started);
    let create = Op::Create { file: File::Identity, bytes: bytes.len() as u64 };
    vec![create, Op::Write { file: File::Identity, at: 0, bytes }]
}
