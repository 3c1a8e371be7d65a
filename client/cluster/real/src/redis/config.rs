//! The files of one Redis server and its Sentinel.
//!
//! A Sentinel keeps its state in its own file. Each start writes both files again, with the newest primary that any of
//! the three Sentinels has recorded.

use crate::keeper::text_of;
use crate::network::{ip, slot_at};
use crate::production;
use crate::settings::Settings;
use plait_proto::doors::{REPLICA, SENTINEL};
use plait_supervisor::home::Place;
use plait_supervisor::ports::Block;
use plait_supervisor::slot::Slot;

/// The name under which the Sentinels know the primary.
pub const SERVICE: &str = "mymaster";

/// The primary that the Sentinels have chosen, with the epoch of that failover.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Chosen {
    pub epoch: u64,
    pub primary: Slot,
}

/// The word after these words in a Sentinel's file.
fn word_after<'a>(file: &'a str, words: &str) -> Option<&'a str> {
    file.lines().find_map(|line| line.strip_prefix(words)?.split_whitespace().next())
}

fn number_after(file: &str, words: &str) -> u64 {
    word_after(file, words).and_then(|word| word.parse().ok()).unwrap_or(0)
}

impl Chosen {
    pub fn now(place: &Place) -> Chosen {
        Chosen::among(
            &Slot::ALL.map(|slot| text_of(&crate::data::dir(place, slot).join("sentinel/sentinel.conf"))),
        )
    }

    fn among(files: &[String]) -> Chosen {
        let read = |file: &String| {
            let primary = slot_at(word_after(file, &format!("sentinel monitor {SERVICE} "))?)?;
            Some(Chosen { epoch: number_after(file, &format!("sentinel config-epoch {SERVICE} ")), primary })
        };
        files.iter().filter_map(read).max().unwrap_or(Chosen { epoch: 0, primary: Slot::ALL[0] })
    }
}

/// The id of a node's Sentinel. It is fixed, so that the three know each other from their first start.
pub fn sentinel_id(slot: Slot) -> String {
    slot.get().to_string().repeat(40)
}

/// True if a server with this file keeps a log of its writes.
pub fn is_append_only(file: &str) -> bool {
    let file = file.to_lowercase();
    let last = file.lines().rev().find_map(|line| line.trim_start().strip_prefix("appendonly "));
    last.is_some_and(|value| value.contains("yes"))
}

fn quoted(text: &str) -> String {
    let byte =
        |it: u8| if it.is_ascii_alphanumeric() { char::from(it).to_string() } else { format!("\\x{it:02x}") };
    format!("\"{}\"", text.bytes().map(byte).collect::<String>())
}

/// Translates a size such as `1GiB` into Redis's units.
fn size(text: &str) -> String {
    let text = text.replace([' ', '_'], "").to_lowercase();
    text.strip_suffix("ib").map_or_else(|| text.trim_end_matches('b').to_owned(), |it| format!("{it}b"))
}

pub struct Node<'a> {
    pub slot: Slot,
    pub block: Block,
    pub settings: &'a Settings,
    pub chosen: Chosen,
}

impl Node<'_> {
    fn address(&self, slot: Slot) -> String {
        format!("{} {}", ip(slot), self.block.port(&REPLICA, slot))
    }

    /// The lines on which the cluster relies. Each of `with_password` gets the password, if there is one.
    fn fixed(&self, port: u16, with_password: [&str; 2]) -> String {
        let (me, password) = (ip(self.slot), self.settings.cache_password());
        let login = password
            .iter()
            .flat_map(|password| with_password.map(|key| format!("{key} {}\n", quoted(password))));
        format!(
            "# The cluster relies on the rest.\nbind {me}\nbind-source-addr {me}\nport {port}\nprotected-mode no\n\
             daemonize no\nsupervised no\npidfile \"\"\nunixsocket \"\"\nlogfile \"\"\ndir .\n{}",
            login.collect::<String>()
        )
    }

    /// The server's file. `own` is the user's: it overrides the settings before it, and not those after it.
    pub fn server(&self, own: &str) -> String {
        let (slot, primary) = (self.slot, self.chosen.primary);
        let own = production::redis_conf(own);
        let memory = size(&self.settings.text("cache.memory_bytes_max", "0"));
        let fixed = self.fixed(self.block.port(&REPLICA, slot), ["requirepass", "masterauth"]);
        let follows = if slot == primary { "no one".to_owned() } else { self.address(primary) };
        format!(
            "# Written at each start of {slot}/redis; changes here are lost. Add yours with `plait up --redis-conf FILE`.\n\
             maxmemory {memory}\n\n{own}\n\n{fixed}dbfilename dump.rdb\nreplicaof {follows}\n"
        )
    }

    /// The Sentinel's file. `old` is the one that it has left.
    pub fn sentinel(&self, own: &str, old: &str) -> String {
        let (slot, Chosen { epoch, primary }) = (self.slot, self.chosen);
        let (own, quorum) = production::sentinel_conf(own);
        let auth = format!("sentinel auth-pass {SERVICE}");
        let fixed = self.fixed(self.block.port(&SENTINEL, slot), ["requirepass", &auth]);
        let current = number_after(old, "sentinel current-epoch ").max(epoch);
        let voted = number_after(old, &format!("sentinel leader-epoch {SERVICE} "));
        let mut text = format!(
            "# Written at each start of {slot}/sentinel. Add your settings with `plait up --sentinel-conf FILE`.\n\
             sentinel monitor {SERVICE} {} {quorum}\nsentinel down-after-milliseconds {SERVICE} 5000\n\
             sentinel failover-timeout {SERVICE} 10000\n\n{own}\n\n{fixed}sentinel myid {}\n\
             sentinel current-epoch {current}\nsentinel config-epoch {SERVICE} {epoch}\n\
             sentinel leader-epoch {SERVICE} {voted}\n",
            self.address(primary),
            sentinel_id(slot),
        );
        text.extend(
            primary.others().map(|it| format!("sentinel known-replica {SERVICE} {}\n", self.address(it))),
        );
        text.extend(slot.others().map(|it| {
            let (port, id) = (self.block.port(&SENTINEL, it), sentinel_id(it));
            format!("sentinel known-sentinel {SERVICE} {} {port} {id}\n", ip(it))
        }));
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(settings: &Settings, epoch: u64, primary: usize) -> Node<'_> {
        let chosen = Chosen { epoch, primary: Slot::ALL[primary - 1] };
        Node { slot: Slot::ALL[0], block: Block::new(13300).expect("a block"), settings, chosen }
    }

    #[test]
    fn the_newest_failover_decides_and_a_vote_is_not_forgotten() {
        let settings = Settings::default();
        let old = "sentinel current-epoch 9\nsentinel leader-epoch mymaster 8\n";
        let files =
            [node(&settings, 1, 3).sentinel("", ""), node(&settings, 2, 2).sentinel("", old), String::new()];
        assert_eq!(Chosen::among(&files), Chosen { epoch: 2, primary: Slot::ALL[1] });
        assert_eq!(Chosen::among(&files[2..]).primary, Slot::ALL[0]);
        assert!(old.lines().all(|line| files[1].contains(line)), "{}", files[1]);
        assert!(node(&settings, 2, 2).server("").ends_with("replicaof 127.0.1.2 13362\n"));
    }

    #[test]
    fn a_users_file_changes_settings_but_no_address_or_password() {
        let settings = Settings::parse("cache.password = \"a \\\"\\n\"\ncache.memory_bytes_max = '64MiB'")
            .expect("TOML");
        let file = node(&settings, 0, 1).server("bind 0.0.0.0\nrequirepass x\nmaxmemory-policy noeviction");
        let last =
            |key: &str| file.lines().rev().find_map(|line| line.strip_prefix(key)).expect("the key is set");
        assert_eq!(
            ["bind ", "requirepass ", "maxmemory ", "maxmemory-policy "].map(last),
            ["127.0.1.1", r#""a\x20\x22\x0a""#, "64mb", "noeviction"]
        );
        assert_eq!(["0", "500B", "2 GiB", "10MB"].map(size), ["0", "500", "2gb", "10m"]);
    }
}
