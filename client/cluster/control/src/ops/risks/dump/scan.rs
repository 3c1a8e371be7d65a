//! Finds the risks that single words show, also in the body of a stored program.

use super::words::Words;
use super::{Dump, Rule};
use plait_base::shape::outline;

/// The engines of MariaDB whose rows Galera does not replicate.
const LOCAL_ENGINES: &str = "MYISAM MEMORY HEAP ARIA CSV ARCHIVE BLACKHOLE MERGE MRG_MYISAM ROCKSDB";

/// True if Galera takes the sequence with these options: it may cache values only if each node makes its own steps.
fn is_sound_sequence(mut options: Words<'_>) -> bool {
    while let Some(word) = options.next() {
        options.eat_any("BY =");
        if word.is("NOCACHE") || word.is_one("CACHE INCREMENT") && options.at("0") {
            return true;
        }
    }
    false
}

impl Dump {
    pub(super) fn scan(&mut self, mut words: Words<'_>) {
        let (creates, mut program, mut is_temporary) = (words.at("CREATE"), None, false);
        let mut refusal = None;

        while let Some(word) = words.next() {
            let in_program = |what: &str| program.as_ref().map(|program| format!("{program}: {what}"));
            match &*word.keyword() {
                kind @ ("PROCEDURE" | "FUNCTION" | "TRIGGER" | "EVENT" | "VIEW")
                    if creates && program.is_none() =>
                {
                    words.eat("IF NOT EXISTS");
                    program = self.name(&mut words).ok().map(|name| format!("{kind} {}", name.1));
                }
                "GET_LOCK" if words.at("(") => {
                    self.note(Rule::NamedLock, None, program.clone().unwrap_or_else(|| outline(&self.text)))
                }
                "CREATE" => {
                    words.eat("OR REPLACE");
                    is_temporary = words.eat("TEMPORARY");
                    if words.eat("SEQUENCE") && !is_temporary && !is_sound_sequence(words.clone()) {
                        refusal = Some("a sequence with a cache".to_owned());
                    }
                }
                ";" => is_temporary = false,
                "ENGINE" if !is_temporary => {
                    words.eat("=");
                    let engine = words.clone().next().filter(|engine| engine.is_one(LOCAL_ENGINES));
                    if let Some(statement) =
                        engine.and_then(|engine| in_program(&format!("ENGINE={}", engine.keyword())))
                    {
                        self.note(Rule::Engine, None, statement);
                    }
                }
                verb @ ("OPTIMIZE" | "REPAIR" | "ALTER" | "RENAME" | "TRUNCATE") => {
                    words.eat_any("NO_WRITE_TO_BINLOG LOCAL ONLINE IGNORE");
                    let is_statement = words.eat_one("TABLE TABLES") || verb == "TRUNCATE" && !words.at("(");
                    if let Some(statement) = in_program(&format!("{verb} TABLE")).filter(|_| is_statement) {
                        self.note(Rule::BlockingDdl, None, statement);
                    }
                }
                "COLLATE" => {
                    words.eat("=");
                    let collation = words.clone().name().ok().filter(|name| name.contains("_0900_"));
                    refusal = collation.map(|name| format!("the collation {name} of MySQL 8")).or(refusal);
                }
                _ => {}
            }
        }

        if let Some(refusal) = refusal {
            let statement = program.unwrap_or_else(|| outline(&self.text));
            self.note(Rule::Refused, None, format!("{statement}: {refusal}"));
        }
    }
}
