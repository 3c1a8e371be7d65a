//! The table of all commands.

use crate::args::{Args, is};
use crate::command::{Cx, Row, flag};
use crate::fail::{Done, Fail};
use crate::family;
use hashbrown::HashTable;
use indexmap::IndexMap;
use plait_wire::resp::Reply;
use std::sync::LazyLock;

static TABLE: LazyLock<HashTable<&'static Row>> = LazyLock::new(|| {
    let (mut table, hash) = (HashTable::new(), |row: &&Row| hash(row.name.as_bytes()));
    for row in all() {
        table.insert_unique(hash(&row), row, hash);
    }
    table
});

/// Hashes the name of a command, ignoring case.
fn hash(name: &[u8]) -> u64 {
    let mix = |hash: u64, byte: &u8| (hash ^ u64::from(byte | 0x20)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    name.iter().take(NAME_BYTES_MAX).fold(0, mix)
}

/// The full name of each command and subcommand, such as `config|get`, keyed by the address of its `Row`.
static NUMBERS: LazyLock<IndexMap<usize, String, foldhash::fast::FixedState>> = LazyLock::new(|| {
    let address = |row: &'static Row| std::ptr::from_ref(row).addr();
    let with_subcommands = |row: &'static Row| {
        let subcommands = row.subcommands.iter();
        let subcommands = subcommands.map(move |sub| (address(sub), format!("{}|{}", row.name, sub.name)));
        std::iter::once((address(row), row.name.to_owned())).chain(subcommands)
    };
    all().flat_map(with_subcommands).collect()
});

/// The number of a command or subcommand. Numbers start at 0 and have no gaps.
pub(crate) fn number(row: &'static Row) -> usize {
    NUMBERS.get_index_of(&std::ptr::from_ref(row).addr()).expect("rows come from the table")
}

/// The full name of the command with this number, such as `config|get`.
pub(crate) fn full_name(number: usize) -> &'static str {
    NUMBERS.get_index(number).expect("there is a command with this number").1
}

/// Finds the command or subcommand named at the start of `args`. The remaining arguments are not checked.
pub(crate) fn named(args: Args) -> Option<&'static Row> {
    let row = get(args.get(0)?)?;
    let same = |sub: &&Row| args.get(1).is_some_and(|word| word.eq_ignore_ascii_case(sub.name.as_bytes()));
    row.subcommands.iter().find(same).or(Some(row).filter(|row| row.subcommands.is_empty()))
}

/// The command or subcommand with this full name, such as `config|get`.
pub(crate) fn named_in_full(name: &str) -> Option<&'static Row> {
    match name.split_once('|') {
        None => get(name.as_bytes()),
        Some((name, word)) => {
            get(name.as_bytes())?.subcommands.iter().find(|sub| sub.name.eq_ignore_ascii_case(word))
        }
    }
}

/// Maximum length of a command's name. A longer word is not a command.
const NAME_BYTES_MAX: usize = 32;

/// All commands, in the order of their families.
pub fn all() -> impl Iterator<Item = &'static Row> {
    family::ALL.iter().flat_map(|(_, rows)| *rows)
}

/// All commands in the order of their numbers. Each command is followed by its subcommands.
pub(crate) fn everything() -> impl Iterator<Item = &'static Row> {
    all().flat_map(|row| std::iter::once(row).chain(row.subcommands))
}

/// The full names of all commands that may write.
pub fn writing() -> impl Iterator<Item = &'static str> {
    everything().filter(|row| row.has(flag::WRITE | flag::MAY_WRITE)).map(|row| full_name(number(row)))
}

/// The command with this name, in upper or lower case.
pub fn get(name: &[u8]) -> Option<&'static Row> {
    TABLE.find(hash(name), |row| is(name, row.name)).copied()
}

/// Finds the command named in `args`. If the command has subcommands, returns the named subcommand.
pub(crate) fn find(args: Args) -> Result<&'static Row, Fail> {
    let name = args.get(0).unwrap_or_default();
    let Some(row) = get(name) else { return Err(unknown(args)) };
    let arity = |row: &'static Row, name: &str| match row.takes(args.len()) {
        true => Ok(row),
        false => Err(Fail::arity(name)),
    };
    let Some(word) = args.get(1).filter(|_| !row.subcommands.is_empty()) else { return arity(row, row.name) };
    let word = String::from_utf8_lossy(word);
    match row.subcommands.iter().find(|sub| sub.name.eq_ignore_ascii_case(&word)) {
        Some(sub) => arity(sub, &format!("{}|{}", row.name, sub.name)),
        None => Err(Fail::from(format!(
            "ERR unknown subcommand '{}'. Try {} HELP.",
            word.chars().take(128).collect::<String>(),
            row.name.to_uppercase()
        ))),
    }
}

/// The error for a subcommand that does not recognise its arguments.
pub(crate) fn misused(args: Args) -> Fail {
    let word = String::from_utf8_lossy(&args[1]);
    let name = String::from_utf8_lossy(&args[0]).to_uppercase();
    Fail::from(format!("ERR unknown subcommand or wrong number of arguments for '{word}'. Try {name} HELP."))
}

/// `HELP` of a command with subcommands.
pub(crate) fn help(_: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let row = get(&args[0]).expect("this command was just found");
    write_help(row.name, row.subcommands, out);
    Ok(())
}

/// Writes the help text for these subcommands.
pub(crate) fn write_help(name: &str, subcommands: &[Row], out: &mut Reply) {
    out.array(2 * subcommands.len() + 1);
    let name = name.to_uppercase();
    out.simple(&format!("{name} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"));
    for sub in subcommands {
        out.simple(&sub.name.to_uppercase());
        out.simple(&format!("    {}", sub.summary));
    }
}

fn unknown(args: Args) -> Fail {
    let text = |bytes: &[u8]| String::from_utf8_lossy(&bytes[..bytes.len().min(128)]).into_owned();
    let mut shown = String::new();
    for arg in args.skip(1).iter() {
        if shown.len() >= 128 {
            break;
        }
        shown.push_str(&format!("'{}' ", text(&arg[..arg.len().min(128 - shown.len())])));
    }
    Fail::from(format!(
        "ERR unknown command '{}', with args beginning with: {shown}",
        text(args.get(0).unwrap_or_default())
    ))
}
