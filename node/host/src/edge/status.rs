//! Puts a node's account of itself into the form in which the commands of `plait` read it.

use super::health::{self, Service};
use crate::inbox::{Account, PeerAccount};
use plait_base::MemberId;
use plait_proto::status::{CacheRole, Disk, Lease, Memory, NodeStatus, Peer, Promises, Reads};
use plait_replica::{MemoryStatus, SpaceStatus};

fn or_none(value: Option<impl ToString>) -> String {
    value.map_or("none".to_owned(), |value| value.to_string())
}

fn list(members: &[MemberId]) -> String {
    members.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

fn peer(peer: &PeerAccount) -> Peer {
    Peer { up: peer.up, frames_sent: peer.frames, frames_dropped: peer.dropped, fault: peer.rule.to_string() }
}

fn memory(parts: MemoryStatus, status: &plait_replica::Status) -> Memory {
    let MemoryStatus {
        budget,
        used,
        is_short,
        old_versions,
        sessions,
        cache_share,
        files,
        files_max,
        log,
        ..
    } = parts;
    let (rows, cache, cache_max) = (status.memory.bytes, status.cache.bytes, status.cache.bytes_max);
    let other = used.saturating_sub(rows + old_versions + sessions + cache + files + log);
    Memory {
        budget,
        used,
        short: is_short,
        exhausted: parts.is_exhausted,
        oldest_reader: parts.oldest_reader,
        rows,
        old_versions,
        sessions,
        cache,
        cache_max,
        cache_share,
        files,
        files_max,
        log,
        other,
    }
}

fn disk(space: SpaceStatus) -> Disk {
    let SpaceStatus {
        share,
        is_capped,
        rows,
        cache,
        files,
        removed,
        is_freeing,
        other,
        log,
        reserve,
        available,
        refuses,
    } = space;
    Disk {
        share,
        is_capped,
        rows,
        cache,
        files,
        removed,
        is_freeing,
        other,
        log,
        reserve,
        available,
        refuses,
    }
}

pub fn of(account: &Account) -> NodeStatus {
    let (status, unready) = (&account.status, account.unready());
    let plait_replica::Status { counters, cache, files, versions: [agreed, known], .. } = status;
    // A mount that was detached while files were open has not ended.
    let mounted = match &account.mounted {
        Ok(place) if !plait_mount::is_writable(place) => Err(plait_proto::status::MOUNT_LOST.to_owned()),
        other => other.clone(),
    };
    let promise = |service: Service| Some(service.promise(account));
    let read = match status.reads {
        plait_replica::Reads::Lease => Reads::Lease,
        plait_replica::Reads::Index => Reads::Index,
        plait_replica::Reads::Local => Reads::Local,
    };
    NodeStatus {
        schema: "plait.node-status/1".into(),
        format: Some(plait_base::FORMAT.into()),
        slot: account.slot.get(),
        member: or_none(status.member),
        epoch: format!("{:x}", status.epoch.0),
        state: status.state.word().into(),
        term: status.term,
        leader: or_none(status.leader),
        voters: list(&status.voters),
        learners: list(&status.learners),
        commit_index: status.commit_index,
        applied_index: status.applied_index,
        durable_index: status.durable_index,
        stable_index: status.stable_index,
        log_first_index: status.log_first_index,
        log_bytes: status.log_bytes,
        seqno: status.seqno.0,
        chain: status.chain.clone(),
        refused_entry: status.refused_entry.map(|index| index.0),
        protocol: Some(agreed.protocol.into()),
        rules: Some(agreed.rules.into()),
        protocol_known: known.protocol.into(),
        rules_known: known.rules.into(),
        agreeing: status.is_agreeing,
        read,
        lease: if status.lease_until.is_some() { Lease::Usable } else { Lease::None },
        sessions: status.sessions,
        proposals: status.proposals,
        checkpoint_generation: status.checkpoint_generation,
        checkpoint_seqno: status.checkpoint_seqno.0,
        local_commits: counters.local_commits,
        local_cert_failures: counters.local_cert_failures,
        local_replays: 0,
        replicated: counters.replicated,
        replicated_bytes: counters.replicated_bytes,
        received: counters.received,
        received_bytes: counters.received_bytes,
        unknown: counters.unknown,
        elections: counters.elections,
        entries_applied: counters.entries_applied,
        persists: counters.persists,
        frames_sent: counters.frames_sent,
        frame_bytes_sent: counters.frame_bytes_sent,
        checkpoints: counters.checkpoints,
        snapshots_sent: counters.snapshots_sent,
        snapshots_received: counters.snapshots_received,
        lease_refusals: counters.lease_refusals,
        sql_memory_bytes: status.memory.bytes,
        sql_memory_bytes_max: status.memory.bytes_max.unwrap_or(0),
        sql_memory_full: status.memory.is_full,
        memory: account.memory.map(|parts| memory(parts, status)),
        disk: account.space.map(disk),
        cache_role: if cache.primary { CacheRole::Primary } else { CacheRole::Replica },
        cache_applied: cache.applied,
        cache_chain: format!("{:016x}", cache.chain),
        files_chain: format!("{:016x}", files.chain),
        cache_keys: cache.keys,
        cache_bytes: cache.bytes,
        cache_clients: cache.clients,
        cache_writes_lost: cache.lost,
        files: files.files,
        files_bytes: files.bytes,
        files_chunks_missing: files.missing,
        files_chunks_lost: files.lost.chunks,
        files_lost: files.lost.files,
        files_extents: files.extents,
        files_open: files.open,
        ready: unready.is_none(),
        unready_because: unready,
        reach: Some(account.reach.clone()),
        snapshot_bytes: account.receiving.map(|it| it.bytes),
        state_bytes: account.state_bytes,
        snapshot_reads_back: account.receiving.is_some_and(|it| it.reads_back),
        draining: account.draining,
        uptime_ms: account.uptime_ms,
        requests: account.requests,
        files_mounted_at: mounted.as_ref().ok().map(|place| place.display().to_string()),
        files_not_mounted_because: mounted.err(),
        files_current: Some(files.current),
        files_lost_paths: files.lost.paths.clone(),
        files_disk_full: files.refusal.as_ref().is_some_and(|refusal| refusal.full),
        files_disk_error: files.refusal.as_ref().map(|refusal| refusal.why.clone()),
        galera_compat: status.galera_compat,
        loses_updates: status.loses_updates,
        sql_globals: status.globals.values().map(|(name, text)| (name.to_owned(), text.to_owned())).collect(),
        cache_classic: status.cache_classic,
        cache_async_databases: health::async_databases(account),
        cache_out_of_memory: cache.out_of_memory,
        probes: true,
        promises: Promises {
            sql: promise(Service::Sql),
            cache: promise(Service::Cache),
            files: promise(Service::Files),
        },
        disk_syncs: account.disk.syncs,
        disk_groups: account.disk.groups,
        disk_queued_bytes: account.disk.queued_bytes,
        peers: account
            .slot
            .others()
            .map(|slot| (slot.to_string(), peer(&account.peers[slot.at()])))
            .collect(),
    }
}
