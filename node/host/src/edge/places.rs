//! Connection limits. Each connection holds a permit, called a *place*. There are many places for clients,
//! and few for *strangers*: connections that have not logged in.
//!
//! A connection that sends nothing still costs a file descriptor. Thousands of such connections must not shut
//! out everybody else. So when all places for strangers are taken, a new connection replaces the oldest
//! stranger.
//! Invariant: there are never more than `clients_max` clients. The number of strangers may exceed its bound
//! by one until the disconnected stranger has ended.
//! Not here: how long a login may take (`mysql`), users and passwords.

use plait_replica::SessionId;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::sync::Notify;

/// All connection permits (places) of one door.
#[derive(Debug)]
pub struct Places {
    clients_max: usize,
    strangers_max: usize,
    /// Limit on all connections, whether or not they have logged in.
    all_max: usize,
    inside: Mutex<Inside>,
}

#[derive(Debug, Default)]
struct Inside {
    /// Maps each connection number to the signal that closes the connection.
    ends: HashMap<u32, Arc<Notify>>,
    /// Connections that have not logged in, the oldest first.
    strangers: VecDeque<u32>,
}

impl Inside {
    fn clients(&self) -> usize {
        self.ends.len() - self.strangers.len()
    }
}

/// The permit of one connection. It is released on drop.
#[derive(Debug)]
pub struct Place {
    places: Arc<Places>,
    number: u32,
    session: SessionId,
    end: Arc<Notify>,
}

impl Places {
    pub fn new(clients_max: usize, strangers_max: usize) -> Arc<Places> {
        let strangers_max = strangers_max.max(1);
        Arc::new(Places { clients_max, strangers_max, all_max: usize::MAX, inside: Mutex::default() })
    }

    /// Creates a single pool of `all_max` permits. Connections that have not logged in may use any permit not
    /// held by a logged-in client.
    pub fn shared(all_max: usize) -> Arc<Places> {
        Arc::new(Places { clients_max: all_max, strangers_max: all_max, all_max, inside: Mutex::default() })
    }

    fn inside(&self) -> MutexGuard<'_, Inside> {
        self.inside.lock().expect("nothing panics with the places locked")
    }

    pub fn clients(&self) -> usize {
        self.inside().clients()
    }

    pub fn clients_max(&self) -> usize {
        self.clients_max
    }

    /// Takes a permit for a new connection. Returns `None` if the limit on logged-in clients is reached, because
    /// the connection could not log in anyway.
    pub fn enter(self: &Arc<Places>, number: u32, session: SessionId) -> Option<Place> {
        let mut inside = self.inside();
        if inside.clients() >= self.clients_max {
            return None;
        }
        if (inside.strangers.len() >= self.strangers_max || inside.ends.len() >= self.all_max)
            && let Some(oldest) = inside.strangers.pop_front()
            && let Some(end) = inside.ends.remove(&oldest)
        {
            end.notify_one();
        }
        let end = Arc::new(Notify::new());
        inside.ends.insert(number, Arc::clone(&end));
        inside.strangers.push_back(number);
        Some(Place { places: Arc::clone(self), number, session, end })
    }

    /// Ends the connection with this number, if there is one.
    pub fn end(&self, number: u32) {
        self.inside().ends.get(&number).inspect(|end| end.notify_one());
    }
}

impl Place {
    /// Records that the connection has logged in. Returns false if the limit on logged-in clients is reached.
    pub fn log_in(&self) -> bool {
        let mut inside = self.places.inside();
        let Some(at) = inside.strangers.iter().position(|number| *number == self.number) else {
            // The connection has already logged in, or was disconnected a moment ago.
            return true;
        };
        if inside.clients() >= self.places.clients_max {
            return false;
        }
        inside.strangers.remove(at);
        true
    }

    pub fn number(&self) -> u32 {
        self.number
    }

    pub fn session(&self) -> SessionId {
        self.session
    }

    /// Notified when this connection must end.
    pub fn end(&self) -> Arc<Notify> {
        Arc::clone(&self.end)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut inside = self.places.inside();
        // A connection that was evicted before login has already lost its permit, and its number may have been
        // reused.
        if inside.ends.get(&self.number).is_some_and(|end| Arc::ptr_eq(end, &self.end)) {
            inside.ends.remove(&self.number);
            inside.strangers.retain(|number| *number != self.number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn is_sent_away(place: &Place) -> bool {
        tokio::time::timeout(std::time::Duration::ZERO, place.end.notified()).await.is_ok()
    }

    #[tokio::test]
    async fn the_stranger_who_waited_longest_makes_room() {
        let places = Places::new(10, 2);
        let (first, second) =
            (places.enter(1, SessionId(1)).unwrap(), places.enter(4, SessionId(4)).unwrap());
        assert!(second.log_in());
        let third = places.enter(7, SessionId(7)).unwrap();
        assert!(!is_sent_away(&first).await);
        let fourth = places.enter(10, SessionId(10)).unwrap();
        assert!(is_sent_away(&first).await && !is_sent_away(&third).await && !is_sent_away(&second).await);
        drop(first);
        assert!(fourth.log_in() && third.log_in());
        let inside = places.inside();
        assert_eq!((inside.clients(), inside.strangers.len()), (3, 0));
        drop(inside);
    }

    #[tokio::test]
    async fn clients_have_a_bound_and_can_be_ended_by_number() {
        let places = Places::new(1, 2);
        let (one, two) = (places.enter(1, SessionId(1)).unwrap(), places.enter(4, SessionId(4)).unwrap());
        assert!(one.log_in() && one.log_in() && !two.log_in());
        assert!(places.enter(7, SessionId(7)).is_none());
        places.end(1);
        assert!(is_sent_away(&one).await && !is_sent_away(&two).await);
        drop(one);
        assert!(two.log_in());
    }
}
