//! The statement KILL, which ends another connection of this node or its statement.

use super::Talk;
use crate::inbox::Asked;
use plait_wire::mysql::Okay;

/// The statement `KILL [HARD | SOFT] [CONNECTION | QUERY] number`.
#[derive(Debug, PartialEq, Eq)]
pub struct Kill {
    /// True for `QUERY`: only the present statement ends, and the connection stays.
    query: bool,
    number: u32,
}

impl Kill {
    pub fn read(text: &str) -> Option<Kill> {
        let mut words = text.trim_end_matches([';', ' ', '\n']).split_ascii_whitespace().peekable();
        let mut next_is = |word: &str| words.next_if(|next| next.eq_ignore_ascii_case(word)).is_some();
        if !next_is("KILL") {
            return None;
        }
        let _how = next_is("HARD") || next_is("SOFT");
        let query = next_is("QUERY");
        let _plainly = !query && next_is("CONNECTION");
        let number = words.next()?.parse().ok()?;
        words.next().is_none().then_some(Kill { query, number })
    }
}

impl<S> Talk<S> {
    /// Executes `KILL`. The door handles this statement itself, because it knows the connections.
    pub(super) async fn kill(&mut self, kill: Kill) {
        let owner = self.shared.places.user(kill.number);
        if !self.may_kill && owner.is_some_and(|user| user != self.client.user) {
            let message = format!("You are not owner of thread {}", kill.number);
            return self.conn.err(1095, "HY000", &message, &mut self.out);
        }
        let killed = match kill.query {
            true => self.shared.places.session(kill.number),
            false => self.shared.places.end(kill.number),
        };
        if let Some(session) = killed.filter(|_| kill.query) {
            let _ = self.shared.doors.asked.send(Asked::Interrupt { session }).await;
        }
        match killed {
            Some(_) => self.conn.ok(&Okay::default(), false, &mut self.out),
            None => {
                let message = format!("Unknown thread id: {}", kill.number);
                self.conn.err(1094, "HY000", &message, &mut self.out);
            }
        }
    }
}
