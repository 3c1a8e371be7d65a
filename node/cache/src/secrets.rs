//! Passwords in commands. The slow log and `MONITOR` must not show them.

use crate::args::{Args, is};

/// The arguments of a command, with the secret ones replaced by `(redacted)`.
pub(crate) fn hide(args: Args<'_>) -> Vec<&[u8]> {
    let mut shown: Vec<&[u8]> = args.iter().collect();
    let word = |n: usize, word: &str| args.get(n).is_some_and(|arg| is(arg, word));
    let mut hide = |from: usize, count: usize| {
        shown.iter_mut().skip(from).take(count).for_each(|arg| *arg = b"(redacted)");
    };
    if word(0, "auth") {
        hide(1, usize::MAX);
    } else if word(0, "acl") && word(1, "setuser") {
        hide(2, usize::MAX);
    } else if word(0, "config") && word(1, "set") {
        (2..args.len()).step_by(2).filter(|at| word(*at, "requirepass")).for_each(|at| hide(at + 1, 1));
    } else if word(0, "hello") {
        (2..args.len()).filter(|at| word(*at, "auth")).take(1).for_each(|at| hide(at + 1, 2));
    } else if word(0, "migrate") {
        (6..args.len()).filter(|at| word(*at, "auth")).take(1).for_each(|at| hide(at + 1, 1));
        (6..args.len()).filter(|at| word(*at, "auth2")).take(1).for_each(|at| hide(at + 1, 2));
    }
    shown
}
