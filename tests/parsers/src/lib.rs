//! Properties that our own parsers must keep for any bytes. Each function panics if its property is broken.
//!
//! The test here changes the examples at random, from fixed seeds. `tests/fuzz/run` gives the same functions and
//! examples to libFuzzer.

mod protocols;
mod records;
mod texts;

pub struct Target {
    pub name: &'static str,
    pub check: fn(&[u8]),
    /// Sound inputs, from which the search begins.
    pub examples: fn() -> Vec<Vec<u8>>,
}

pub const TARGETS: [Target; 6] = [
    Target { name: "sql-script", check: texts::sql_script, examples: texts::sql_scripts },
    Target { name: "edn", check: texts::edn, examples: texts::histories },
    Target { name: "resp", check: protocols::resp, examples: protocols::pipelines },
    Target { name: "mysql", check: protocols::mysql, examples: protocols::conversations },
    Target { name: "pack", check: records::pack, examples: records::packs },
    Target { name: "log", check: records::log, examples: records::segments },
];

#[cfg(test)]
mod tests {
    use super::TARGETS;
    use plait_base::Draws;

    fn change(bytes: &mut Vec<u8>, other: &[u8], draws: &mut Draws) {
        let at = draws.below(bytes.len() as u64 + 1) as usize;
        let end = bytes.len().min(at + draws.between(1, 9) as usize);
        let from = draws.below(other.len() as u64) as usize;
        let part = &other[from..other.len().min(from + draws.between(1, 60) as usize)];
        let new = match draws.below(6) {
            0 => Vec::new(),
            1 => vec![*draws.pick(&[0, 0xff, b'9']); end - at],
            2 => part.to_vec(),
            3 => part[..part.len().min(3)].repeat(100),
            _ => bytes[at..end]
                .iter()
                .map(|byte| byte ^ u8::from(draws.chance(400)) << draws.below(8))
                .collect(),
        };
        bytes.splice(at..end, new);
    }

    #[test]
    fn changed_examples_keep_every_property() {
        for target in TARGETS {
            let examples = (target.examples)();
            for seed in 0..3000 {
                let mut draws = Draws::new(seed, target.name, 0);
                let mut bytes = draws.pick(&examples).clone();
                for _ in 0..draws.below(5) {
                    let other: &Vec<u8> = draws.pick(&examples);
                    change(&mut bytes, other, &mut draws);
                }
                let checked = std::panic::catch_unwind(|| (target.check)(&bytes));
                assert!(checked.is_ok(), "{}, seed {seed}: {}", target.name, bytes.escape_ascii());
            }
        }
    }
}
