//! Draws commands from the patterns in `commands.txt`, and puts them into transactions and scripts.
//!
//! Each seed uses a random subset of the patterns and few keys, so that its commands meet often.

use super::Words;
use super::session::may_write;
use plait_base::Draws;
use plait_replica::cache::Door;

const PATTERNS: &str = include_str!("commands.txt");
/// The sections of the patterns that have keys of their own.
const TYPES: [&str; 8] = ["string", "number", "list", "hash", "set", "zset", "stream", "sketch"];
/// Any argument may be replaced by one of these.
const BORDERS: [&str; 7] = ["", "0", "-1", "0.5", "nan", "inf", "9223372036854775807"];
/// The result of `DUMP` for a list.
const DUMP: &[u8] = b"\x0e\x01\x0d\x0d\0\0\0\x0a\0\0\0\x01\0\0\xf8\xff\x0a\0\xa9\xc64\xbet\x05\xc7\xb5";

/// The SHA1 sum of `script(0)`.
pub(super) const SCRIPT_SUM: &str = "2b3ce0c7ed0b4772d753b9e8a7a17e8b5920e36b";
/// A call of a script has so many words before its commands.
pub(super) const SCRIPT_HEAD_WORDS: usize = 4;

/// A script that runs the commands in its arguments, each of which ends with `;`. It returns its version and their
/// answers, unless its first argument is `fail`.
pub(super) fn script(version: u64) -> String {
    format!(
        "local answers, from = {{{version}}}, 2 \
         for at = 2, #ARGV do if ARGV[at] == ';' then \
         answers[#answers + 1] = redis.pcall(unpack(ARGV, from, at - 1)) from = at + 1 \
         end end \
         if ARGV[1] == 'fail' then error('it fails') end \
         return answers"
    )
}

fn library(version: u64) -> String {
    format!(
        "#!lua name=model\nlocal function run(KEYS, ARGV) {} end redis.register_function('run', run) \
         redis.register_function{{function_name='read', callback=run, flags={{'no-writes'}}}}",
        script(version)
    )
}

#[derive(Clone, Copy)]
struct Pattern {
    section: &'static str,
    text: &'static str,
    /// False if the command must keep its arguments, and stay out of scripts.
    is_plain: bool,
    writes: bool,
}

/// The patterns of each section.
fn sections() -> impl Iterator<Item = Vec<Pattern>> {
    PATTERNS.split("\n[").skip(1).map(|part| {
        let (section, lines) = part.split_once("]\n").expect("a section begins with its name");
        let mut patterns = Vec::new();
        for line in lines.lines() {
            let text = line.trim_start_matches("! ");
            let name = text.split([' ', '|', ',']).next().unwrap_or_default();
            patterns.push(Pattern {
                section,
                text,
                is_plain: text == line,
                writes: may_write(name.as_bytes()),
            });
        }
        patterns
    })
}

pub(super) struct Generator {
    /// A pattern occurs more often if it should be drawn more often.
    patterns: Vec<Pattern>,
    types: Vec<&'static str>,
    keys_per_type: u64,
    databases: &'static [u64],
    large_per_mille: u64,
    /// The blocking commands of the seed's types, and how often one is drawn on purpose.
    blocking: Vec<Pattern>,
    blocking_per_mille: u64,
    /// True if the seed turns the background removal of expired keys off and on.
    switches_expiry: bool,
    /// The cache's latest known time, for absolute expiry times.
    pub now_ms: u64,
}

impl Generator {
    pub fn new(seed: u64, keys: u32) -> Generator {
        let mut draws = Draws::new(seed, "model.cache", 0);
        let types: Vec<&str> = (0..draws.between(1, 4)).map(|_| *draws.pick(&TYPES)).collect();

        let mut patterns = Vec::new();
        for section in sections() {
            let name = section[0].section;
            let weight = match name {
                _ if TYPES.contains(&name) => 3 * u64::from(types.contains(&name)),
                "keys" | "scripts" => *draws.pick(&[0, 2, 2, 6]),
                _ => draws.below(2),
            };
            let chosen = section.iter().filter(|_| draws.chance(700));
            for pattern in chosen.chain([&section[0]; 3]) {
                patterns.extend((0..weight).map(|_| *pattern));
            }
        }

        let blocks = |it: &Pattern| types.contains(&it.section) && !it.is_plain;
        Generator {
            blocking: sections().flatten().filter(blocks).collect(),
            patterns,
            types,
            keys_per_type: u64::from(keys / 3).max(1),
            databases: draws.pick::<&[u64]>(&[&[0], &[0, 15], &[0, 1], &[0, 0, 1, 2, 3]]),
            large_per_mille: *draws.pick(&[0, 10, 50]),
            blocking_per_mille: *draws.pick(&[30, 250]),
            switches_expiry: draws.chance(400),
            now_ms: 0,
        }
    }

    /// Draws one command, or the commands of a transaction.
    pub fn sequence(&self, door: Door, draws: &mut Draws) -> Vec<Words> {
        if !self.blocking.is_empty() && draws.chance(self.blocking_per_mille) {
            return vec![self.expand(*draws.pick(&self.blocking), door, draws)];
        }

        let steps: &[&str] = match draws.below(20) {
            0 => &["select %db"],
            1 | 2 => &["multi", "*", "*", "exec"],
            3 => &["watch %any |%any", "*", "multi", "*", "exec|exec|exec|discard"],
            4 if draws.chance(300) => &["*", "wait 1|2|2 1|20|500"],
            5 if draws.chance(500) => {
                &["pexpire %any %ms|40|80", "watch %any %any", "*", "multi", "*", "exec"]
            }
            6 if self.switches_expiry && draws.chance(100) => &["config set active-expire no|no|yes"],
            7 => &["multi", "*", "select %db", "*", "*", "exec|exec|exec|discard", "*"],
            _ => return vec![self.command(door, false, draws)],
        };

        let mut commands = Vec::new();
        for step in steps {
            match *step {
                "*" => commands.extend((0..draws.below(4)).map(|_| self.command(door, false, draws))),
                text => commands.push(self.expand(Pattern { text, ..self.patterns[0] }, door, draws)),
            }
        }
        commands
    }

    fn command(&self, door: Door, is_in_script: bool, draws: &mut Draws) -> Words {
        let pattern = loop {
            let pattern = *draws.pick(&self.patterns);
            let suits_port = door == Door::Primary || !pattern.writes || draws.chance(50);
            if suits_port && (pattern.is_plain || !is_in_script) {
                break pattern;
            }
        };

        let mut words = self.expand(pattern, door, draws);
        if pattern.is_plain && words.len() > 1 && draws.chance(40) {
            let at = draws.between(1, words.len() as u64 - 1) as usize;
            match draws.chance(300) {
                true => words.truncate(at),
                false => words[at] = (*draws.pick(&BORDERS)).into(),
            }
        }
        words
    }

    fn expand(&self, pattern: Pattern, door: Door, draws: &mut Draws) -> Words {
        let mut words = Words::new();
        for choices in pattern.text.split(' ') {
            let choice = *draws.pick(&choices.split('|').collect::<Vec<_>>());
            for word in choice.split_terminator(',') {
                match word {
                    "%command" => words.extend(self.command(door, true, draws)),
                    "%dump" => words.push(DUMP.to_vec()),
                    _ => words.push(self.word(word, pattern.section, draws).into()),
                }
            }
        }
        words
    }

    fn word(&self, word: &str, section: &str, draws: &mut Draws) -> String {
        let Some(kind) = word.strip_prefix('%') else { return word.to_owned() };
        let duration_ms = |draws: &mut Draws| *draws.pick(&[1_u64, 20, 200, 2000, 3_600_000, 3_600_000]);
        match kind {
            "key" if draws.chance(950) => format!("{section}{}", draws.below(self.keys_per_type)),
            "key" | "any" => format!("{}{}", draws.pick(&self.types), draws.below(self.keys_per_type)),
            "value" if draws.chance(self.large_per_mille) => {
                format!("v{}", draws.between(100, 999)).repeat(*draws.pick(&[20, 100, 400, 1700]))
            }
            "value" if draws.chance(700) => format!("v{}", draws.below(10_000)),
            "value" | "member" => format!("m{}", draws.below(6)),
            "db" => draws.pick(self.databases).to_string(),
            "count" => draws.between(1, 4).to_string(),
            "int" => (draws.below(11) as i64 - 5).to_string(),
            "float" => (draws.below(40) as f64 / 4.0 - 5.0).to_string(),
            "offset" => draws.below(200).to_string(),
            "id" => format!("1-{}", draws.below(8)),
            "ms" => duration_ms(draws).to_string(),
            "seconds" => duration_ms(draws).div_ceil(1000).to_string(),
            "at-ms" => (self.now_ms + duration_ms(draws)).to_string(),
            "at-seconds" => ((self.now_ms + duration_ms(draws)) / 1000).to_string(),
            "script" => script(0),
            "sum" => SCRIPT_SUM.to_owned(),
            "library" => library(draws.below(4)),
            _ => unreachable!("{word} is no kind of argument"),
        }
    }
}
