//! The sentence for each event.
//!
//! An event is shown after the name of its node, its unit or the `cluster`. So each text here is the rest of a sentence
//! whose subject is that name, and begins with a verb. `sentences.txt` has an example of each.
//! Recorded events never change, so a fact that is a riddle in the record is put into plain words here.

use crate::event::Event;
use crate::tell::counted;
use serde_json::Value;

impl Event {
    /// Describes the event in a sentence about `who`, without that name. An unknown event is shown as it was logged.
    pub fn words(&self) -> String {
        let topics = [process, cluster, fault, election, lease, log, snapshot, service];
        topics.iter().find_map(|topic| topic(self)).unwrap_or_else(|| self.as_logged())
    }

    fn as_logged(&self) -> String {
        self.facts.iter().fold(self.name.clone(), |text, (name, value)| {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            format!("{text} {name}={value}")
        })
    }

    /// The fact `why`, as a clause that can follow "because".
    pub(crate) fn cause(&self) -> String {
        match self.fact("why") {
            "it ran out" => "the lease has expired".into(),
            "a gap between this node's own ticks" => "it has stood still for a while".into(),
            "a vote or a higher term" => "an election has begun".into(),
            "plait failover" => "the command plait failover was given".into(),
            "asked over gRPC" => "a client has asked for that over gRPC".into(),
            "the life-line ended" => "its supervisor is gone".into(),
            signal if signal.starts_with("SIG") => format!("it has received {signal}"),
            why => why.into(),
        }
    }

    /// The service that the fact `room` stands for.
    fn service(&self) -> &str {
        match self.fact("room") {
            "store" => "database",
            room => room,
        }
    }

    /// A fact that is a number, with its noun, as in `1 request`.
    fn counted(&self, name: &str, noun: &str) -> String {
        counted(self.fact(name).parse().unwrap_or_default(), noun)
    }
}

/// A process starts or ends.
fn process(event: &Event) -> Option<String> {
    let fact = |name| event.fact(name);
    Some(match event.name.as_str() {
        // The supervisor and the node both report a start.
        "process_started" if event.facts.contains_key("pid") => format!("starts as process {}", fact("pid")),
        "process_started" => {
            format!("has read its data (member {}, seqno {})", fact("member"), fact("seqno"))
        }
        "process_ended" => {
            let what = match fact("state") {
                "crashed" => "has crashed",
                "killed" => "is down after a kill",
                "powered off" => "is down after a power cut",
                _ => "is down",
            };
            let why = event.facts.get("why").and_then(Value::as_str);
            format!("{what}: {}{}", fact("how"), why.map_or_else(String::new, |why| format!("; {why}")))
        }
        "killed" => "is killed: plait kill".into(),
        "stopped" => "is told to shut down cleanly: plait stop".into(),
        "paused" => "is paused: plait pause".into(),
        "resumed" => "is resumed: plait resume".into(),
        "powered_off" => "is powered off, and loses every write that was not synced: plait power-off".into(),
        "wiped" => "loses its disk: plait wipe".into(),
        "left_down" => format!("is not started again: {}", fact("why")),
        "stopping" => format!("shuts down, because {}", event.cause()),
        "data_directory_gone" => format!("shuts down, because its data directory is gone: {}", fact("why")),
        "panic" => format!("has met a defect of Plait at {}: {}", fact("where"), fact("what")),
        "unit_started" => "is started: plait start".into(),
        "unit_crashed" => format!("has crashed: {}", fact("how")),
        "state_changed" => match fact("state") {
            "Synced" => "serves (state Synced)".into(),
            "Joined" => "does not serve until it is sure that its data is up to date (state Joined)".into(),
            "Initialized" => "does not serve, because it has no leader (state Initialized)".into(),
            state => format!("waits for its data (state {state})"),
        },
        crate::real::EVENT => format!("reports that its {}", crate::real::words(event)),
        _ => return None,
    })
}

/// Something happens to the cluster as a whole, or to its site.
fn cluster(event: &Event) -> Option<String> {
    let fact = |name| event.fact(name);
    Some(match event.name.as_str() {
        "cluster_up" => "is up: plait up".into(),
        "cluster_down" => "is brought down: plait down".into(),
        "attached" => "is attached to this machine: plait attach".into(),
        "detached" => "is detached from this machine".into(),
        "front_door_moved" => match fact("to") {
            "none" => format!(
                "has no ready node, so the {} leads nowhere",
                fact("door").replace("front door", "proxy")
            ),
            to => format!("points the {} at {to}", fact("door").replace("front door", "proxy")),
        },
        "backup_stored" => format!("has stored the backup {}: plait backup create", fact("id")),
        "restored" => format!("is restored from the backup {}: plait backup restore", fact("id")),
        "site_up" => format!("has started its site, with {}: plait site up", fact("application")),
        "site_down" => "has stopped its site: plait site down".into(),
        "site_scaled" => format!("now has {}: plait site scale", event.counted("web", "web node")),
        "deploy_begun" => format!("begins the deploy of {}: plait deploy", fact("commit")),
        "deployed" => format!("has deployed {}; requests were held for {}", fact("commit"), fact("held")),
        "deploy_failed" => format!("could not deploy {}: {}", fact("commit"), fact("why")),
        "rolled_back" => format!("serves {} again: plait deploy --rollback", fact("commit")),
        _ => return None,
    })
}

/// A fault of links, clocks or disks begins or ends, or a node notices one.
fn fault(event: &Event) -> Option<String> {
    let fact = |name| event.fact(name);
    Some(match event.name.as_str() {
        "fault_made" => format!("gets fault {}: {}", fact("id"), fact("fault")),
        "faults_healed" if event.facts.contains_key("faults") => {
            let noun = if fact("faults").contains(',') { "faults" } else { "fault" };
            format!("no longer has {noun} {}", fact("faults"))
        }
        "faults_healed" => "no longer has any fault of its links, its clock or its disk".into(),
        "aim_fired" => format!("lets fault {} hit this request: {}", fact("id"), fact("request")),
        "fault_set" => match fact("rule") {
            "none" => format!("has a working link to {} again", fact("to")),
            "cut" => format!("can no longer send to {}", fact("to")),
            rule => format!("has a bad link to {}: {rule}", fact("to")),
        },
        "clock_set" if fact("wall_ms") == "0" => "has the right time again".into(),
        "clock_set" => format!("has a clock that is wrong by {} ms", fact("wall_ms")),
        "disk_set" if fact("full") == "true" => "has a full disk".into(),
        "disk_set" if fact("sync_ms") == "0" => "has a working disk again".into(),
        "disk_set" => format!("has a slow disk: each sync takes {} ms longer", fact("sync_ms")),
        "peer_up" => format!("reaches {}", fact("peer")),
        "peer_down" => format!("no longer reaches {}", fact("peer")),
        "death_reported" => format!("is told that the process of {} has ended", fact("peer")),
        "frame_refused" => format!("ignores an unreadable message from {}: {}", fact("from"), fact("why")),
        "message_refused" => format!("ignores an invalid message from {}: {}", fact("from"), fact("why")),
        _ => return None,
    })
}

/// The leader or the members change.
fn election(event: &Event) -> Option<String> {
    let fact = |name| event.fact(name);
    Some(match event.name.as_str() {
        "campaigned" => format!("stands for election (term {})", fact("term")),
        "elected" => format!("leads now (term {})", fact("term")),
        "stepped_down" => format!("no longer leads (term {})", fact("term")),
        "leader_changed" if fact("leader") == "none" => "knows no leader".into(),
        "leader_changed" if fact("leader") == event.who => {
            format!("knows that it leads (term {})", fact("term"))
        }
        "leader_changed" => format!("follows {} (term {})", fact("leader"), fact("term")),
        "handed_over" => format!("asks {} to lead: {}", fact("to"), event.cause()),
        "vouched" => match fact("by") {
            "" => "takes part again with the log on its disk".into(),
            by => format!(
                "has checked with {} that its log has lost nothing, and takes part",
                by.replace(',', " and ")
            ),
        },
        "bootstrapped" => "goes on alone with its own data: plait bootstrap".into(),
        "welcomed" => format!("has joined the cluster as the new member {}", fact("member")),
        "member_removed" => format!("removes the member {} from the cluster", fact("member")),
        "learner_added" => {
            format!("adds the member {} to the cluster, without a vote for now", fact("member"))
        }
        "voter_added" => format!("gives the member {} a vote", fact("member")),
        "versions_agreed" => format!(
            "now uses the versions that all nodes know (protocol {}, rules {})",
            fact("protocol"),
            fact("rules")
        ),
        _ => return None,
    })
}

/// A node gets or loses a lease, which is the permission to answer reads from its own copy.
fn lease(event: &Event) -> Option<String> {
    let fact = |name| event.fact(name);
    let service = event.service();
    Some(match event.name.as_str() {
        "lease_usable" => format!("has a lease, and may read the {service} from its own copy"),
        "lease_lost" => {
            format!("may no longer read the {service} from its own copy, because {}", event.cause())
        }
        "lease_refused" => {
            let slot = fact("slot");
            let why = match fact("lag") {
                "0" => "has not yet shown that it keeps up".to_owned(),
                "1" => "is 1 log entry behind".to_owned(),
                lag => format!("is {lag} log entries behind"),
            };
            format!("gives {slot} no lease for the {service}, because {slot} {why}")
        }
        "predecessor_awaited" => {
            format!("acknowledges no write to the {service} until the former leader's leases have expired")
        }
        "death_proved" => {
            format!("no longer waits for the lease of {}, whose process has certainly ended", fact("slot"))
        }
        "lease_broken" => {
            format!("had a lease although it lacks acknowledged writes of the {service}; this is a defect")
        }
        _ => return None,
    })
}

/// A node reads, applies or shortens its log.
fn log(event: &Event) -> Option<String> {
    let fact = |name| event.fact(name);
    Some(match event.name.as_str() {
        "started" => format!("has read its log, which ends at entry {}", fact("last")),
        "torn_tail_cut" => format!("cuts off a half-written end of its log: {}", fact("why")),
        "log_cut" => format!("drops the entries of its log below {}", fact("below")),
        "entries_unreadable" => {
            format!(
                "can't read the entries {} to {} of its log: {}",
                fact("first"),
                fact("last"),
                fact("why")
            )
        }
        "entry_refused" => format!("stops taking part, because entry {} has crashed it twice", fact("index")),
        "ordered" => {
            format!(
                "applies entry {} as write {} (verdict: {})",
                fact("index"),
                fact("seqno"),
                fact("verdict")
            )
        }
        "cache_ordered" => {
            format!("applies entry {}, with changes of the cache from {}", fact("index"), fact("origin"))
        }
        "duplicate_answered" => format!("skips entry {}, which repeats a write", fact("index")),
        "held" => format!("delays its answer until no node can miss write {}", fact("seqno")),
        "hold_expired" => format!("gives up waiting until no node can miss write {}", fact("seqno")),
        "unresolved" if fact("sent") == "true" => {
            "has sent a write to a leader, and has not learned its outcome in time".into()
        }
        "unresolved" => "could not send a write to a leader in time".into(),
        "chain_differs" => {
            format!("finds that its data differs from that of {} at entry {}", fact("slot"), fact("index"))
        }
        "diverged" => {
            format!("finds that its data differs from that of both other nodes at entry {}", fact("index"))
        }
        _ => return None,
    })
}

/// A node writes all its data to its disk as a checkpoint, or gets it from another node as a snapshot.
fn snapshot(event: &Event) -> Option<String> {
    let fact = |name| event.fact(name);
    Some(match event.name.as_str() {
        "checkpoint_begun" => format!("writes a checkpoint (seqno {})", fact("seqno")),
        "checkpoint_done" => format!("has written its checkpoint (seqno {})", fact("seqno")),
        "checkpoint_failed" => format!("can't write its checkpoint: {}", fact("why")),
        "checkpoint_unreadable" => format!("can't read one of its two checkpoints: {}", fact("why")),
        "checkpoint_lags" => "lets the writers of the cache and the files wait for its checkpoint".into(),
        "snapshot_prepared" => {
            format!("has prepared a copy of all data for another node (seqno {})", fact("seqno"))
        }
        "snapshot_begun" => format!("begins to fetch a copy of all data from {}", fact("from")),
        "snapshot_resumed" => format!("goes on fetching a copy of all data from {}", fact("from")),
        "snapshot_received" => {
            format!("has received a copy of all data from {} (seqno {})", fact("from"), fact("seqno"))
        }
        "snapshot_failed" => {
            format!("gives up fetching a copy of all data from {}: {}", fact("from"), fact("why"))
        }
        "snapshot_installed" => {
            format!("has replaced its log up to entry {} by the received copy", fact("index"))
        }
        _ => return None,
    })
}

/// Something happens in the database, the cache or the files.
fn service(event: &Event) -> Option<String> {
    let fact = |name| event.fact(name);
    Some(match event.name.as_str() {
        "clients_turned_away" => {
            let refused = format!("has refused {}", event.counted("refused", "request"));
            let unknown = format!("could not tell the outcome of {}", event.counted("unknown", "write"));
            match (fact("refused"), fact("unknown")) {
                (_, "0") => refused,
                ("0", _) => unknown,
                _ => format!("{refused}, and {unknown}"),
            }
        }
        "ids_reserved" => format!("reserves ids from {} to {}", fact("first"), fact("last")),
        "ids_retired" => {
            format!("has dropped or emptied the table {}, whose next id was {}", fact("table"), fact("next"))
        }
        "added_over_newer" => {
            format!("applies the addition in write {} to a row that has changed since", fact("seqno"))
        }
        "setting_retired" => format!("ignores the setting {}, which is gone", fact("key")),
        "lock_freed" => format!("frees the lock {:?}", fact("name")),
        "lock_given_away" => {
            format!("frees the lock {:?}, because {} is silent or dead", fact("name"), fact("slot"))
        }
        "session_ended_for_memory" => "has ended a SQL session, because its memory is short".into(),
        "statement_panicked" => {
            format!("has closed a SQL session because of a defect of Plait: {}", fact("why"))
        }

        "cache_primary" => format!("is the primary of the cache (term {})", fact("term")),
        "cache_writes_lost" => format!(
            "has lost {} of the cache, listed in its file discarded-{}",
            event.counted("writes", "acknowledged async write"),
            fact("term")
        ),
        "cache_client_too_slow" => {
            format!("disconnects a client of the cache that has not read {} bytes of messages", fact("bytes"))
        }
        "script_logged" => {
            format!("runs a Lua script that logs this (level {}): {}", fact("level"), fact("text"))
        }

        "files_released" => {
            format!("frees the file locks and open files of {}, whose process has ended", fact("slot"))
        }
        "content_damaged" => "finds a damaged part of a file, and asks the other nodes for that part".into(),
        "contents_refused" => format!("can't store contents of files: {}", fact("why")),
        "files_lost" => {
            format!(
                "finds that no node has the contents of {:?} (lost files: {})",
                fact("path"),
                fact("files")
            )
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pairs of lines: an event as it is logged, and below it, indented, as a person sees it.
    const EXAMPLES: &str = include_str!("../sentences.txt");

    fn examples() -> impl Iterator<Item = (&'static str, Event)> {
        EXAMPLES.lines().filter(|line| !line.starts_with(' ')).map(|line| {
            let (who, logged) = line.split_once(' ').expect("a name, and an event");
            (line, Event::of_line(who, 0, logged))
        })
    }

    /// `PLAIT_GOLDEN=write` rewrites the sentences. Read them in the diff.
    #[test]
    fn each_event_is_a_sentence_about_its_node() {
        let mut shown = String::new();
        for (line, event) in examples() {
            let words = event.words();
            let verb = words.split([' ', ',', ':']).next().unwrap_or_default();
            let is_verb = verb.ends_with('s') && !verb.contains('_') && verb != "its";
            let begins_verb = ["can", "can't", "could", "had", "may", "no", "now"].contains(&verb);
            assert!((is_verb || begins_verb) && !words.contains('?'), "{line}: {words}");

            shown.push_str(&format!("{line}\n    {} {words}\n", event.who));
        }

        #[allow(clippy::disallowed_methods, reason = "a test may ask whether to write its golden files")]
        if std::env::var("PLAIT_GOLDEN").is_ok_and(|what| what == "write") {
            return std::fs::write("sentences.txt", shown).expect("the file is writable");
        }
        assert_eq!(shown, EXAMPLES);
    }

    #[test]
    fn each_event_of_a_node_has_an_example() {
        let sources = [
            include_str!("../../../../node/consensus/src/event.rs"),
            include_str!("../../../../node/replica/src/event.rs"),
        ];
        let name_in = |line: &'static str| line.split_once(" => \"")?.1.strip_suffix("\",");
        let names: Vec<&str> = sources.iter().flat_map(|source| source.lines()).filter_map(name_in).collect();
        assert!(names.contains(&"elected") && names.contains(&"state_changed"), "{names:?}");

        for name in names {
            assert!(examples().any(|(_, event)| event.name == name), "add {name} to sentences.txt");
        }
    }
}
