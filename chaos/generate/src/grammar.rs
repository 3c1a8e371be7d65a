//! Expands the rules of `grammar.txt`, which also describes their form. Each seed leaves out some alternatives of each rule.

use crate::draft::Object;
use plait_base::Draws;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// For an alternative of weight 1. A heavier one is left out less often.
const LEFT_OUT_PER_MILLE: u64 = 400;

struct Alternative {
    text: &'static str,
    weight: usize,
    is_portable: bool,
}

impl Alternative {
    fn parse(line: &'static str) -> Alternative {
        let text = line.trim_start_matches("! ");
        let weighted = text.split_once("* ").and_then(|(weight, rest)| Some((weight.parse().ok()?, rest)));
        let (weight, text) = weighted.unwrap_or((1, text));
        Alternative { text, weight, is_portable: !line.starts_with('!') }
    }
}

static RULES: LazyLock<BTreeMap<&str, Vec<Alternative>>> = LazyLock::new(|| {
    let mut rules: BTreeMap<&str, Vec<Alternative>> = BTreeMap::new();
    let mut name = "";
    for line in include_str!("../grammar.txt").lines() {
        if line.starts_with(' ') {
            rules.entry(name).or_default().push(Alternative::parse(line.trim()));
        } else if !line.starts_with('#') {
            name = line.trim_end_matches(':');
        }
    }
    rules
});

/// The values of `{A}`, `{B}` and `{C}`.
pub type Tables = [&'static str; 3];

/// Reads a reference such as `read:BCA`. Returns its rule, and the tables in their new order.
fn reordered(reference: &str, tables: Tables) -> (&str, Tables) {
    let (rule, letters) = reference.split_once(':').unwrap_or((reference, "ABC"));
    (rule, std::array::from_fn(|at| tables[usize::from(letters.as_bytes()[at] - b'A')]))
}

pub struct Grammar {
    seed: u64,
    is_portable: bool,
    draws: Draws,
    /// Each object comes after those that it uses.
    pub objects: Vec<Object>,
    names_given: usize,
}

impl Grammar {
    pub fn new(seed: u64, is_portable: bool) -> Grammar {
        let draws = Draws::new(seed, "generate.grammar", 0);
        Grammar { seed, is_portable, draws, objects: Vec::new(), names_given: 0 }
    }

    /// Begins a sequence of draws. The same number gives the same sequence again.
    pub fn start(&mut self, number: u64) {
        self.draws = Draws::new(self.seed, "generate.grammar", number);
    }

    pub fn expand(&mut self, rule: &str, tables: Tables) -> String {
        self.expand_in(rule, tables, "")
    }

    /// Draws an object, without adding it to [`Grammar::objects`].
    pub fn object(&mut self, rule: &str, tables: Tables) -> Object {
        self.names_given += 1;
        let name = format!("{}{}", rule.rsplit('_').next().unwrap_or(rule), self.names_given);
        let definition = self.expand_in(rule, tables, &name);
        Object { name, definition }
    }

    fn choose(&mut self, rule: &str) -> &'static str {
        let all = RULES.get(rule).unwrap_or_else(|| panic!("the grammar has no rule {rule}"));
        let allowed: Vec<&Alternative> =
            all.iter().filter(|it| it.is_portable || !self.is_portable).collect();

        let mut swarm = Draws::new(self.seed, rule, 0);
        let mut kept = allowed.clone();
        kept.retain(|it| !swarm.chance(LEFT_OUT_PER_MILLE / it.weight as u64));
        if kept.is_empty() {
            kept = allowed;
        }

        let texts: Vec<&str> = kept.iter().flat_map(|it| std::iter::repeat_n(it.text, it.weight)).collect();
        self.draws.pick::<&str>(&texts)
    }

    /// `name` is that of the object which is being defined.
    fn expand_in(&mut self, rule: &str, tables: Tables, name: &str) -> String {
        let mut rest = self.choose(rule);
        let mut text = String::new();

        while let Some((before, after)) = rest.split_once('{') {
            let (reference, after) = after.split_once('}').expect("each brace of the grammar is closed");
            text += before;
            rest = after;

            let (reference, tables) = reordered(reference, tables);
            match (reference, reference.strip_prefix('+')) {
                ("nothing", _) => {}
                ("space", _) => text.push(' '),
                ("name", _) => text += name,
                ("A", _) => text += tables[0],
                ("B", _) => text += tables[1],
                ("C", _) => text += tables[2],
                (_, None) => text += &self.expand_in(reference, tables, name),
                (_, Some(rule)) => {
                    let object = self.object(rule, tables);
                    text += &object.name;
                    self.objects.push(object);
                }
            }
        }
        text + rest
    }
}
