//! One recorded event, and its sentence.

use serde_json::{Map, Value};

/// One event as it was written.
#[derive(Debug, Clone, PartialEq)]
pub struct Event {
    /// A node's name, or `cluster`.
    pub who: String,
    /// Microseconds since 1970, on the machine's clock.
    pub wall_us: u64,
    pub name: String,
    pub facts: Map<String, Value>,
    /// The whole event as a JSON document.
    pub document: Value,
}

impl Event {
    /// Parses one line. `None` if it is not an event, for example because it is only half written.
    pub fn parse(line: &str) -> Option<Event> {
        let document: Value = serde_json::from_str(line).ok()?;
        Some(Event {
            who: document["node"].as_str()?.to_owned(),
            wall_us: document["wall_us"].as_u64()?,
            name: document["event"].as_str()?.to_owned(),
            facts: document["facts"].as_object().cloned().unwrap_or_default(),
            document,
        })
    }

    /// Reads an event in the form of a log line, as in `lease_lost room=store why=it ran out`.
    pub fn of_line(who: &str, wall_us: u64, line: &str) -> Event {
        let mut words = line.split(' ');
        let name = words.next().unwrap_or_default().to_owned();
        let mut facts: Vec<(String, String)> = Vec::new();
        for word in words {
            let is_name =
                |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
            match (word.split_once('=').filter(|(name, _)| is_name(name)), facts.last_mut()) {
                (Some((name, value)), _) => facts.push((name.to_owned(), value.to_owned())),
                (None, Some((_, value))) => *value = format!("{value} {word}"),
                (None, None) => return Event { name: line.to_owned(), ..Event::of_line(who, wall_us, "") },
            }
        }
        let facts = facts.into_iter().map(|(name, value)| (name, value.into())).collect();
        Event { who: who.to_owned(), wall_us, name, facts, document: Value::Null }
    }

    /// A fact of the event; `?` if it has none with this name.
    pub fn fact(&self, name: &str) -> &str {
        self.facts.get(name).and_then(Value::as_str).unwrap_or("?")
    }

    /// Formats the event as one line, with the time in UTC. Example:
    /// `12:44:33.789  n2       leads now (term 3)`
    pub fn line(&self) -> String {
        format!("{}  {:<7}  {}", time_of_day(self.wall_us), self.who, self.words())
    }

    /// Describes the event in a sentence about `who`. An event with no predefined sentence is shown as it was
    /// logged.
    pub fn words(&self) -> String {
        let fact = |name| self.fact(name);
        match self.name.as_str() {
            // Events from the supervisor: user commands, processes, the front door.
            "process_started" if self.facts.contains_key("pid") => {
                format!("its process starts (pid {})", fact("pid"))
            }
            "process_ended" => {
                let why = self
                    .facts
                    .get("why")
                    .and_then(Value::as_str)
                    .map_or_else(String::new, |why| format!("; {why}"));
                format!("its process has ended ({}): {}{why}", fact("state"), fact("how"))
            }
            "killed" => "is killed: plait kill".into(),
            "stopped" => "is told to end in good order: plait stop".into(),
            "paused" => "is paused: plait pause".into(),
            "resumed" => "is resumed: plait resume".into(),
            "powered_off" => {
                "is powered off, and loses every write that was not synced: plait power-off".into()
            }
            "fault_made" => format!("fault {} begins: {}", fact("id"), fact("fault")),
            "faults_healed" if self.facts.contains_key("faults") => format!("faults end: {}", fact("faults")),
            "front_door_moved" => match fact("to") {
                "none" => format!("the {} leads nowhere: no node is ready", fact("door")),
                to => format!("the {} leads to {to}", fact("door")),
            },
            "cluster_up" => "the cluster is up: plait up".into(),
            "cluster_down" => "the cluster is brought down: plait down".into(),
            "left_down" => format!("is not started again: {}", fact("why")),
            // Events from the nodes.
            "process_started" => {
                format!("has read its data: member {}, seqno {}", fact("member"), fact("seqno"))
            }
            "stopping" => format!("is stopping: {}", fact("why")),
            "campaigned" => format!("stands for election (term {})", fact("term")),
            "elected" => format!("leads now (term {})", fact("term")),
            "stepped_down" => format!("no longer leads (term {})", fact("term")),
            "vouched" => format!("may use its log: {} know of nothing that it lacks", fact("by")),
            "leader_changed" if fact("leader") == "none" => "knows no leader".into(),
            "leader_changed" if fact("leader") == self.who => {
                format!("knows that it leads (term {})", fact("term"))
            }
            "leader_changed" => format!("follows {} (term {})", fact("leader"), fact("term")),
            "handed_over" => format!("asks {} to lead: {}", fact("to"), fact("why")),
            "lease_usable" => format!("may read the {} by itself", fact("room")),
            "lease_lost" => format!("may no longer read the {} by itself: {}", fact("room"), fact("why")),
            "lease_refused" => {
                format!("gives {} no permission to read: it is {} entries behind", fact("slot"), fact("lag"))
            }
            "predecessor_awaited" => {
                format!("waits until old permissions to read the {} have expired", fact("room"))
            }
            "death_proved" => format!("no longer waits for {}: its process is proved dead", fact("slot")),
            "death_reported" => format!("is told that the process of {} has ended", fact("peer")),
            "peer_up" => format!("reaches {}", fact("peer")),
            "peer_down" => format!("no longer reaches {}", fact("peer")),
            "state_changed" => match fact("state") {
                "Synced" => "serves (state Synced)".into(),
                "Joined" => "has a leader, but may not serve yet (state Joined)".into(),
                "Initialized" => "does not serve, because it has no leader (state Initialized)".into(),
                state => format!("waits for its data (state {state})"),
            },
            "started" => format!("has read its log, which ends at entry {}", fact("last")),
            "bootstrapped" => "goes on alone with its own data: plait bootstrap".into(),
            "wiped" => "loses its disk: plait wipe".into(),
            "clients_turned_away" => {
                format!(
                    "has refused {} requests, and left {} without an outcome",
                    fact("refused"),
                    fact("unknown")
                )
            }
            "checkpoint_begun" => format!("writes a checkpoint (seqno {})", fact("seqno")),
            "ids_retired" => {
                format!("has dropped or emptied {}; its next id was {}", fact("table"), fact("next"))
            }
            "checkpoint_done" => format!("has written its checkpoint (seqno {})", fact("seqno")),
            "checkpoint_failed" => format!("can't write its checkpoint: {}", fact("why")),
            "log_cut" => format!("drops the entries of its log below {}", fact("below")),
            "member_removed" => format!("removes {} from the group", fact("member")),
            "learner_added" => format!("takes {} into the group, without a vote", fact("member")),
            "voter_added" => format!("lets {} vote", fact("member")),
            "duplicate_answered" => format!("skips entry {}, which repeats a write", fact("index")),
            "ids_reserved" => format!("reserves ids from {} to {}", fact("first"), fact("last")),
            "lock_freed" => format!("frees the lock {:?}", fact("name")),
            "lease_broken" => format!("has a lease, but lacks confirmed writes of the {}", fact("room")),
            "snapshot_begun" => format!("is sent all data by {}", fact("from")),
            "snapshot_received" => format!("has all data up to seqno {}", fact("seqno")),
            "torn_tail_cut" => format!("cuts off a half-written end of its log: {}", fact("why")),
            "cache_primary" => format!("is the primary of the cache (term {})", fact("term")),
            "cache_writes_lost" => format!(
                "has lost {} confirmed async writes of the cache; its file discarded-{} lists them",
                fact("writes"),
                fact("term")
            ),
            "content_damaged" => "finds a damaged content of a file, and asks the others for it".into(),
            "contents_refused" => format!("can't store contents of files: {}", fact("why")),
            "files_lost" => format!(
                "finds that no node has the contents of {:?} (lost files: {})",
                fact("path"),
                fact("files")
            ),
            "cache_client_too_slow" => {
                format!(
                    "disconnects a client of the cache that has not read {} bytes of messages",
                    fact("bytes")
                )
            }
            "clock_set" if fact("wall_ms") == "0" => "has the right time again".into(),
            "clock_set" => format!("has a clock that is wrong by {} ms", fact("wall_ms")),
            "fault_set" => match fact("rule") {
                "none" => format!("has a sound link to {} again", fact("to")),
                "cut" => format!("can no longer send to {}", fact("to")),
                rule => format!("has a bad link to {}: {rule}", fact("to")),
            },
            _ => self.other_words(),
        }
    }

    /// Describes an event of a disk, of the memory or of the site, or one that has no sentence.
    fn other_words(&self) -> String {
        match self.name.as_str() {
            "disk_set" if self.fact("full") == "true" => "has a full disk".into(),
            "disk_set" if self.fact("sync_ms") == "0" => "has a sound disk again".into(),
            "disk_set" => format!("has a slow disk: each sync takes {} ms longer", self.fact("sync_ms")),
            "checkpoint_lags" => "lets the writers of the cache and the files wait for its checkpoint".into(),
            "session_ended_for_memory" => "has ended a SQL session, because its memory is short".into(),
            "site_up" => format!("the site is up, with {}: plait site up", self.fact("application")),
            "backup_stored" => format!("the backup {} is stored: plait backup create", self.fact("id")),
            "restored" => format!("is restored from the backup {}: plait backup restore", self.fact("id")),
            "site_scaled" => format!("the number of web nodes is {}: plait site scale", self.fact("web")),
            "deploy_begun" => format!("the deploy of {} begins: plait deploy", self.fact("commit")),
            "deployed" => {
                format!("{} is deployed; requests were held for {}", self.fact("commit"), self.fact("held"))
            }
            "deploy_failed" => {
                format!("the deploy of {} has failed: {}", self.fact("commit"), self.fact("why"))
            }
            "rolled_back" => format!("{} serves again: plait deploy --rollback", self.fact("commit")),
            "versions_agreed" => format!(
                "all nodes now use protocol {} and rules {}",
                self.fact("protocol"),
                self.fact("rules")
            ),

            "aim_fired" => format!("fault {} has hit its request: {}", self.fact("id"), self.fact("request")),
            "site_down" => "the site is brought down: plait site down".into(),
            "unit_started" => "is started: plait start".into(),
            crate::real::EVENT => format!("its {}", crate::real::words(self)),
            "unit_crashed" => format!("has crashed: {}", self.fact("how")),
            name => self.facts.iter().fold(name.to_owned(), |text, (name, value)| {
                let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                format!("{text} {name}={value}")
            }),
        }
    }

    /// Describes an event that can stop writes, as in `n1 was killed`. `None` for all other events.
    pub fn harm(&self) -> Option<String> {
        let who = &self.who;
        Some(match self.name.as_str() {
            crate::real::EVENT => {
                let (_, clause) = crate::Trouble::of(self)
                    .filter(|(trouble, _)| !trouble.is_effect() && *trouble != crate::Trouble::None)?;
                format!("{who}'s {} {clause}", self.fact("server"))
            }
            // A unit of the site has no part in writes.
            _ if who != "cluster"
                && !crate::incident::NODES.contains(&who.as_str())
                && crate::real::server_of(who).is_none() =>
            {
                return None;
            }
            "killed" => format!("{who} was killed"),
            "stopped" => format!("{who} was stopped"),
            "paused" => format!("{who} was paused"),
            "powered_off" => format!("{who} was powered off"),
            "fault_made" => format!("this was done: {}", self.fact("fault")),
            "process_ended" if self.fact("state") == "crashed" => format!("{who} crashed"),
            _ => return None,
        })
    }
}

/// Formats microseconds since 1970 as a time of day in UTC, with milliseconds.
pub fn time_of_day(wall_us: u64) -> String {
    let ms = wall_us / 1000 % 86_400_000;
    format!("{:02}:{:02}:{:02}.{:03}", ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn line(who: &str, wall_us: u64, name: &str, facts: Value) -> String {
        json!({ "schema": "plait.event/1", "node": who, "wall_us": wall_us, "event": name, "facts": facts })
            .to_string()
    }

    #[test]
    fn an_event_reads_as_one_line() {
        let elected = line("n1", 1_795_574_673_449_054, "elected", json!({ "term": "3" }));
        let event = Event::parse(&elected).expect("it is an event");
        assert_eq!(event.line(), "02:44:33.449  n1       leads now (term 3)");
        let other =
            Event::parse(&line("n1", 0, "unheard_of", json!({ "below": "7" }))).expect("it is an event");
        assert_eq!(other.words(), "unheard_of below=7");
        assert_eq!(Event::parse(&elected[..40]), None, "half a line is none");
    }

    #[test]
    fn a_log_line_is_read_with_the_spaces_in_its_values() {
        let event = Event::of_line("n2", 5, "lease_lost room=store why=it ran out");
        assert_eq!(event.words(), "may no longer read the store by itself: it ran out");
        assert_eq!(Event::of_line("n2", 5, "is killed at last").words(), "is killed at last");
    }
}
