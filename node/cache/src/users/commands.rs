//! Sets of commands that a selector allows.

use super::user::{SYNTAX, UNKNOWN_NAME};
use crate::args::{Args, is};
use crate::catalog::{self, CATEGORIES, category};
use crate::command::Row;
use crate::table::{self, everything};
use std::collections::BTreeMap;

const TWO_ARGUMENTS: &str = "Allowing first-arg of a subcommand is not supported";

#[derive(Debug, Clone)]
pub(super) struct Commands {
    /// True for each allowed command or subcommand, indexed by its number in the command table.
    allowed: Vec<bool>,
    /// True if the rules began by allowing all commands. Commands added in a later version are then allowed too.
    began_with_all: bool,
    /// Commands that are allowed only with certain first arguments. Maps the command's number to those arguments.
    first_arguments: BTreeMap<usize, Vec<String>>,
}

/// A command with its subcommands.
fn family(row: &'static Row) -> impl Iterator<Item = &'static Row> {
    std::iter::once(row).chain(row.subcommands)
}

impl Commands {
    pub fn none() -> Commands {
        Commands::with(false)
    }

    pub fn all() -> Commands {
        Commands::with(true)
    }

    fn with(all: bool) -> Commands {
        let allowed = vec![all; everything().count()];
        Commands { allowed, began_with_all: all, first_arguments: BTreeMap::new() }
    }

    pub fn is_all(&self) -> bool {
        self.began_with_all && !self.allowed.contains(&false)
    }

    pub fn allows(&self, row: &'static Row, args: Args) -> bool {
        let number = table::number(row);
        self.allowed[number]
            || self.first_arguments.get(&number).is_some_and(|words| {
                args.get(1).is_some_and(|given| words.iter().any(|word| is(given, word)))
            })
    }

    /// Allows or forbids a command with its subcommands.
    fn set(&mut self, row: &'static Row, allowed: bool) {
        self.first_arguments.remove(&table::number(row));
        family(row).for_each(|one| self.allowed[table::number(one)] = allowed);
    }

    fn set_category(&mut self, category: u32, allowed: bool) {
        everything()
            .filter(|row| catalog::of(row).categories & category != 0)
            .for_each(|row| self.set(row, allowed));
    }

    /// Applies a rule: `@category`, `command`, `command|subcommand`, or `command|argument` if the command has no
    /// subcommands.
    pub fn change(&mut self, name: &str, allowed: bool) -> Result<(), &'static str> {
        if let Some(name) = name.strip_prefix('@') {
            self.set_category(category(name.as_bytes()).ok_or(UNKNOWN_NAME)?, allowed);
            return Ok(());
        }
        if let Some(row) = table::named_in_full(name) {
            self.set(row, allowed);
            return Ok(());
        }
        let (command, argument) = name.rsplit_once('|').ok_or(UNKNOWN_NAME)?;
        let row = table::named_in_full(command).filter(|_| allowed).ok_or(UNKNOWN_NAME)?;
        match () {
            () if command.contains('|') => Err(TWO_ARGUMENTS),
            () if argument.is_empty() => Err(SYNTAX),
            () if !row.subcommands.is_empty() => Err(UNKNOWN_NAME),
            () if self.allowed[table::number(row)] => Ok(()),
            () => {
                let words = self.first_arguments.entry(table::number(row)).or_default();
                if !words.iter().any(|word| word == argument) {
                    words.push(argument.to_owned());
                }
                Ok(())
            }
        }
    }

    /// Describes this set as rules. The first rule allows all commands or none. Then come the categories that
    /// cover the most commands with the fewest exceptions, and finally single commands.
    pub fn describe(&self) -> String {
        let adds = !self.began_with_all;
        let sign = if adds { '+' } else { '-' };
        let mut made = Commands::with(self.began_with_all);
        let mut rules = String::from(if adds { "-@all" } else { "+@all" });
        // Commands not yet covered by a category rule.
        let mut left = Commands { first_arguments: BTreeMap::new(), ..self.clone() };
        let mut unused: Vec<usize> = (0..CATEGORIES.len()).collect();
        while let Some(best) = left.best_category(&unused, adds) {
            unused.retain(|at| *at != best);
            made.set_category(1 << best, adds);
            left.set_category(1 << best, !adds);
            rules.push_str(&format!(" {sign}@{}", CATEGORIES[best]));
        }
        for (number, row) in everything().enumerate() {
            let (name, allowed) = (table::full_name(number), self.allowed[number]);
            if made.allowed[number] != allowed {
                rules.push_str(&format!(" {}{name}", if allowed { '+' } else { '-' }));
                made.set(row, allowed);
            }
            if !allowed {
                let words = self.first_arguments.get(&number).into_iter().flatten();
                words.for_each(|word| rules.push_str(&format!(" +{name}|{word}")));
            }
        }
        rules
    }

    /// Chooses the best category for a rule that allows (if `adds`) or forbids all of its commands. A command is
    /// a match if the rule agrees with this set, and an exception otherwise. The category with the fewest
    /// exceptions wins; on a tie, the category with the most matches wins. Matches must outnumber exceptions.
    fn best_category(&self, unused: &[usize], adds: bool) -> Option<usize> {
        let count = |at: usize| {
            let members =
                everything().enumerate().filter(|(_, row)| catalog::of(row).categories >> at & 1 == 1);
            let (right, wrong): (Vec<_>, Vec<_>) =
                members.partition(|(number, _)| self.allowed[*number] == adds);
            (right.len(), wrong.len(), at)
        };
        let useful = unused.iter().map(|at| count(*at)).filter(|(right, wrong, _)| right > wrong);
        useful.min_by_key(|(right, wrong, _)| (*wrong, std::cmp::Reverse(*right))).map(|(_, _, at)| at)
    }
}
