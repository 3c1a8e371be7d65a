//! The login of Sentinel's clients on other hosts. It has the cache's configured password, and the errors of Redis.

use crate::edge::brake::Brake;
use plait_replica::cache::args::{Args, is};
use plait_wire::mysql::{Stored, auth};

const NEEDED: &[u8] = b"NOAUTH Authentication required.";
const WRONG: &[u8] = b"WRONGPASS invalid username-password pair or user is disabled.";
const USER: &[u8] = b"default";

pub(super) struct Login {
    password: Stored,
    brake: Brake,
}

impl Login {
    pub fn new(password: &str) -> Login {
        Login { password: auth::stored(password), brake: Brake::default() }
    }

    /// Returns the error for a command that is no AUTH or HELLO with the right password.
    pub async fn admit(&self, args: Args<'_>) -> Result<(), &'static [u8]> {
        let words: Vec<&[u8]> = (0..args.len()).map(|at| &args[at]).collect();
        let (user, password) = match words[..] {
            [name, password] if is(name, "auth") => (USER, password),
            [name, user, password] if is(name, "auth") => (user, password),
            [name, _, option, user, password, ..] | [name, _, _, _, option, user, password]
                if is(name, "hello") && is(option, "auth") =>
            {
                (user, password)
            }
            _ => return Err(NEEDED),
        };

        self.brake.pause().await;
        if user == USER && str::from_utf8(password).is_ok_and(|it| auth::is(it, &self.password)) {
            return Ok(());
        }
        self.brake.wrong();
        Err(WRONG)
    }
}
