//! Routes each answer to the client that sent the request. A ticket identifies a table entry, which is reused
//! after the answer.

use crate::edge::files::Call;
use crate::inbox::{Answer, ReplyTo};
use plait_replica::{Mono, Reply, SessionId, Ticket};
use std::collections::HashMap;

#[derive(Debug, Default)]
pub struct Routes {
    places: Vec<Place>,
    free: Vec<u32>,
    /// For each session, its present request and the channel to its client.
    sessions: HashMap<u64, Session>,
    waiting: usize,
}

#[derive(Debug, Default)]
struct Place {
    /// How often this table entry has been used, so that an old ticket can't be mistaken for a new one.
    round: u32,
    waiting: Option<Home>,
    /// Time at which the request arrived, if it was stamped.
    asked: Option<Mono>,
}

/// Where an answer goes.
#[derive(Debug)]
enum Home {
    Session(SessionId, ReplyTo),
    Call(Call),
}

#[derive(Debug)]
struct Session {
    to: tokio::sync::mpsc::UnboundedSender<Answer>,
    ticket: Option<Ticket>,
}

impl Routes {
    /// Number of requests that wait for an answer.
    pub fn waiting(&self) -> usize {
        self.waiting
    }

    /// Remembers where the answer to a request must go. Returns the request's ticket.
    pub fn add(&mut self, session: SessionId, reply: ReplyTo) -> Ticket {
        let to = reply.to.clone();
        let ticket = self.place(Home::Session(session, reply));
        self.sessions.entry(session.0).or_insert_with(|| Session { to, ticket: None }).ticket = Some(ticket);
        ticket
    }

    /// Like `add`, for a request without a session.
    pub fn add_call(&mut self, call: Call) -> Ticket {
        self.place(Home::Call(call))
    }

    /// Notes the time at which the request with this new ticket arrived.
    pub fn stamp(&mut self, ticket: Ticket, now: Mono) {
        self.places[ticket.0 as u32 as usize].asked = Some(now);
    }

    pub fn stamped(&self, ticket: Ticket) -> Option<Mono> {
        let place = self.places.get(ticket.0 as u32 as usize)?;
        place.asked.filter(|_| place.round == (ticket.0 >> 32) as u32)
    }

    fn place(&mut self, home: Home) -> Ticket {
        let at = self.free.pop().unwrap_or_else(|| {
            self.places.push(Place::default());
            u32::try_from(self.places.len() - 1).expect("requests under way are bounded far below 2^32")
        });
        let place = &mut self.places[at as usize];
        place.round = place.round.wrapping_add(1);
        let ticket = Ticket(u64::from(place.round) << 32 | u64::from(at));
        (place.waiting, place.asked) = (Some(home), None);
        self.waiting += 1;
        ticket
    }

    fn take(&mut self, ticket: Ticket) -> Option<Home> {
        let (round, at) = ((ticket.0 >> 32) as u32, ticket.0 as u32);
        let place = self.places.get_mut(at as usize).filter(|place| place.round == round)?;
        let taken = place.waiting.take()?;
        self.free.push(at);
        self.waiting -= 1;
        Some(taken)
    }

    /// Sends an answer to its client. The answer is dropped if the client has disconnected.
    pub fn answer(&mut self, ticket: Ticket, reply: Reply) {
        let (session, home) = match self.take(ticket) {
            Some(Home::Session(session, home)) => (session, home),
            Some(Home::Call(call)) => return call.answer(reply),
            None => return,
        };
        if let Some(state) = self.sessions.get_mut(&session.0)
            && state.ticket == Some(ticket)
        {
            state.ticket = None;
        }
        let _ = home.to.send(Answer::Reply { id: home.id, lane: home.lane, reply });
    }

    /// Tells the client that the machine has ended its session.
    pub fn hang_up(&mut self, session: SessionId) {
        if let Some(state) = self.sessions.remove(&session.0) {
            let _ = state.to.send(Answer::Hangup { session });
        }
    }

    /// Forgets a session whose client has disconnected. Its open request will not be answered.
    pub fn closed(&mut self, session: SessionId) {
        if let Some(ticket) = self.sessions.remove(&session.0).and_then(|state| state.ticket) {
            self.take(ticket);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::mpsc;

    fn home(id: u64) -> (ReplyTo, mpsc::UnboundedReceiver<Answer>) {
        let (to, answers) = mpsc::unbounded_channel();
        (ReplyTo { to, id, lane: 0 }, answers)
    }

    fn id(answer: Answer) -> u64 {
        match answer {
            Answer::Reply { id, .. } => id,
            Answer::Hangup { .. } => panic!("a reply was due"),
        }
    }

    #[test]
    fn answers_go_home_and_old_tickets_go_nowhere() {
        let mut routes = Routes::default();
        let (first, mut first_answers) = home(1);
        let (second, mut second_answers) = home(2);
        let a = routes.add(SessionId(1), first);
        routes.answer(a, Reply::Done);
        let b = routes.add(SessionId(2), second);
        assert_ne!(a, b);
        routes.answer(a, Reply::Done);
        assert_eq!(routes.waiting(), 1);
        routes.answer(b, Reply::Done);
        assert_eq!(id(first_answers.try_recv().unwrap()), 1);
        assert_eq!(id(second_answers.try_recv().unwrap()), 2);
        assert_eq!(routes.waiting(), 0);
    }

    #[test]
    fn a_closed_session_hears_nothing_and_leaves_nothing() {
        let mut routes = Routes::default();
        let (reply, mut answers) = home(1);
        let ticket = routes.add(SessionId(7), reply);
        routes.closed(SessionId(7));
        assert_eq!(routes.waiting(), 0);
        routes.answer(ticket, Reply::Done);
        routes.hang_up(SessionId(7));
        assert!(answers.try_recv().is_err());
    }

    #[test]
    fn a_hang_up_reaches_an_idle_session() {
        let mut routes = Routes::default();
        let (reply, mut answers) = home(1);
        let ticket = routes.add(SessionId(7), reply);
        routes.answer(ticket, Reply::Done);
        routes.hang_up(SessionId(7));
        assert!(matches!(answers.try_recv(), Ok(Answer::Reply { .. })));
        assert!(matches!(answers.try_recv(), Ok(Answer::Hangup { session: SessionId(7) })));
    }
}
