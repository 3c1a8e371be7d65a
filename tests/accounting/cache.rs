//! Each command of the cache that writes. The recipes are in `cache.txt`.

use crate::{Misses, alone, draws, export, weight};
use plait_base::budget::{Budget, Reading};
use plait_base::room::{Checkpointed, Place, Replicated};
use plait_base::{BootEpoch, Index, Mono, Now, ProposalId, Room, Seqno, Slot, Term, Wall};
use plait_cache::{Cache, Door, Importer, Pipeline, Role, Server, table};

const NOW: Now = Now { mono: Mono(1), wall: Wall(1_700_000_000_000_000) };
const LIBRARY: &str = "#!lua name=l{i}\nredis.register_function('f{i}', function() return '{v}' end)";

fn recipes() -> impl Iterator<Item = &'static str> {
    include_str!("cache.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// The number of rounds and of keys, and the length of `{v}`.
#[derive(Debug, Clone, Copy)]
struct Shape {
    rounds: u64,
    keys: u64,
    bytes: u64,
}

/// A primary with one client, whose changes are committed at once.
struct Primary {
    cache: Cache,
    server: Server,
    entries: u64,
    now: Now,
    answer: Vec<u8>,
}

impl Primary {
    fn new() -> Primary {
        let (mut cache, mut server) = (Cache::new(0), Server::new(1));
        cache.enter(Term(1));
        cache.leads(Some(Term(1)));
        server.open(NOW.mono, 1, Door::Primary, String::new(), String::new());
        Primary { cache, server, entries: 0, now: NOW, answer: Vec::new() }
    }

    fn counted(&self) -> u64 {
        self.cache.keyspace().bytes_with_settings() as u64
    }

    fn ask(&mut self, words: &[Vec<u8>]) {
        self.server.receive(
            self.now.mono,
            1,
            Pipeline::of(&words.iter().map(Vec::as_slice).collect::<Vec<_>>()),
        );
        self.server.run(&mut self.cache, self.now, Role::Primary, &mut { u32::MAX });
        self.cache.end_wave(self.now.mono, true);

        while let Some(op) = self.cache.propose() {
            self.entries += 1;
            let place = Place { index: Index(self.entries), term: Term(1), seqno: Seqno(self.entries) };
            let id = ProposalId { slot: Slot::ALL[0], epoch: BootEpoch(1), room: Room::Cache, counter: 0 };
            while self.cache.apply(place, id, &op, &mut { u32::MAX }).is_none() {}
        }
        while self.cache.work(&mut { u32::MAX }) {}

        self.server.catch_up(&mut self.cache);
        self.answer = self.server.release(&mut self.cache).into_iter().flat_map(|sent| sent.bytes).collect();
    }

    /// Frees what goes by itself: Lua's garbage, and the messages that a new primary keeps for late subscribers.
    fn settle(&mut self, recipe: &str) {
        self.now.mono = NOW.mono + std::time::Duration::from_secs(60);
        let idle = if recipe.starts_with("FUNCTION") {
            "FUNCTION STATS; EVAL collectgarbage() 0"
        } else {
            "PUBLISH a b"
        };
        assert_eq!(self.run(idle, Shape { rounds: 9, keys: 1, bytes: 1 }), None);
    }

    fn word(&self, pattern: &str, i: u64, shape: Shape) -> Vec<u8> {
        if pattern == "{answer}" {
            let content = self.answer.splitn(2, |byte| *byte == b'\n').last().unwrap();
            return content.strip_suffix(b"\r\n").unwrap_or_default().to_vec();
        }

        let text = pattern.strip_prefix("code:").map_or(pattern.to_owned(), |code| code.replace('_', " "));
        let text = text.replace("{library}", LIBRARY).replace("{k}", &format!("key{}", i % shape.keys));
        text.replace("{i}", &i.to_string()).replace("{v}", &"v".repeat(shape.bytes as usize)).into_bytes()
    }

    /// Runs one phase of a recipe. Returns its first error.
    fn run(&mut self, phase: &str, shape: Shape) -> Option<String> {
        let mut error = None;
        for i in (1..=shape.rounds).filter(|i| !phase.starts_with("most ") || i % 20 != 0) {
            for command in phase.trim_start_matches("most ").split("; ") {
                self.ask(&command.split(' ').map(|word| self.word(word, i, shape)).collect::<Vec<_>>());
                if self.answer.first().is_none_or(|first| *first == b'-')
                    && !self.answer.starts_with(b"-BUSYGROUP")
                {
                    error.get_or_insert_with(|| format!("{command}: {}", self.answer.escape_ascii()));
                }
            }
        }
        error
    }
}

fn restarted(primary: &mut Primary) -> Cache {
    let mut importer = Importer::new(0);
    export(&mut primary.cache, Seqno(primary.entries), |key, value| importer.row(key, value).unwrap());
    importer.finish(&primary.cache.head()).unwrap()
}

fn restored(cache: &Cache) -> Cache {
    let (mut file, mut copy) = (Vec::new(), Cache::new(0));
    cache.write_rdb(0, &mut |bytes| std::io::Write::write_all(&mut file, bytes)).unwrap();
    copy.read_rdb(&file).unwrap();
    copy
}

fn grown(recipe: &str, shape: Shape) -> Primary {
    let mut primary = Primary::new();
    recipe.split(" | ").for_each(|phase| assert_eq!(primary.run(phase, shape), None));
    primary
}

#[test]
fn each_write_takes_about_its_estimate_also_after_a_restart_and_a_restore() {
    let (_turn, mut misses) = (alone(), Misses::default());
    for recipe in recipes() {
        let mut draws = draws(recipe);
        // Each change of a library or a user reads all of them again.
        let most = if recipe.starts_with("FUNCTION") || recipe.starts_with("ACL") { 120 } else { 2000 };
        let fixed = weight(grown(recipe, Shape { rounds: 1, keys: 1, bytes: 1 }).server);

        for (keys, bytes_max) in [(1, 8), (1, 300), (most, 8), (most, 300)] {
            let shape =
                Shape { rounds: draws.between(most / 2, most), keys, bytes: draws.between(1, bytes_max) };
            let (mut primary, name) = (grown(recipe, shape), format!("{shape:?} {recipe}"));
            primary.settle(recipe);
            let counted = primary.counted();
            misses.compare("restarted", &name, counted, weight(restarted(&mut primary)));
            misses.compare("restored", &name, counted, weight(restored(&primary.cache)));
            misses.compare("grown", &name, counted, weight(primary).saturating_sub(fixed));
        }
    }
    misses.assert_none();
}

#[test]
fn no_write_grows_a_cache_beyond_its_share_or_on_an_exhausted_node() {
    let (_turn, shape) = (alone(), Shape { rounds: 40, keys: 1, bytes: 100 });
    let without_share = Budget::new(8 << 20, 0, Reading::default);
    let exhausted = Budget::new(1 << 30, 0, || Reading { allocated: 1 << 30, footprint: 0 });

    for (recipe, budget) in recipes().flat_map(|recipe| [(recipe, &without_share), (recipe, &exhausted)]) {
        let (first, last) = recipe.rsplit_once(" | ").unwrap_or(("PING", recipe));
        let mut primary = grown(first, shape);
        let before = primary.counted();
        primary.server.budget = budget.clone();

        let error = primary.run(last, shape);
        assert!(primary.counted() <= before, "{recipe}");
        if last.starts_with("most ") {
            assert_eq!(error, None, "removing must work");
        }
    }
}

#[test]
fn each_write_has_a_recipe() {
    let _turn = alone();
    let commands = recipes().flat_map(|recipe| recipe.split([';', '|']));
    let commands: Vec<String> =
        commands.map(|it| it.trim().trim_start_matches("most ").to_lowercase() + " ").collect();
    let is_missing = |name: &&str| !commands.iter().any(|it| it.starts_with(&(name.replace('|', " ") + " ")));
    assert_eq!(table::writing().filter(is_missing).collect::<Vec<_>>(), [""; 0]);
}
