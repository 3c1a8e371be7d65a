//! Login over gRPC: each call's metadata holds the name and password of a SQL user.
//!
//! A connection's passwords are checked one at a time, each after the delay of `Brake`, unless it has sent only right
//! ones. So a guess costs as much as a new connection, and the channels that share a connection don't lock each other out.

use super::accept::Place;
use super::brake::Brake;
use plait_proto::login;
use plait_proto::other_users;
use plait_wire::mysql::{Stored, auth};
use std::collections::BTreeMap;
use std::sync::Arc;
use tonic::{Request, Status};

/// The users that may log in.
pub struct Users {
    stored: BTreeMap<String, Stored>,
    brake: Brake,
}

impl Users {
    pub fn new(passwords: &BTreeMap<String, String>) -> Users {
        let stored =
            passwords.iter().map(|(user, password)| (user.clone(), auth::stored(password))).collect();
        Users { stored, brake: Brake::default() }
    }

    /// Accepts a call if it carries a valid user name and password.
    pub async fn admit<T>(&self, call: &Request<T>) -> Result<(), Status> {
        let place = call.extensions().get::<Arc<Place>>().cloned().unwrap_or_default();
        let Some((user, password)) = login::read(call.metadata()) else {
            return Err(Status::unauthenticated(
                "no user was named: send those of the SQL port as `authorization: Basic …` with each call",
            ));
        };

        let mut has_guessed = place.has_guessed.lock().await;
        if *has_guessed || !place.known() {
            self.brake.pause().await;
        }
        if !self.is_right(&user, &password) {
            *has_guessed = true;
            self.brake.wrong();
            return Err(Status::unauthenticated(format!("access denied for user '{user}'")));
        }
        if place.is_other_user && other_users::is_no_secret(&password) {
            let why = other_users::refusal(&format!("sql.users.{user}"));
            return Err(Status::unauthenticated(format!("access denied for user '{user}': {why}")));
        }
        place.is_known();
        Ok(())
    }

    /// Checks a password. The check takes the same time whether or not the user exists.
    fn is_right(&self, user: &str, password: &str) -> bool {
        let stored = self.stored.get(user);
        let nobody = Some(([0; 20], [0; 32]));
        auth::is(password, stored.unwrap_or(&nobody)) && stored.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(place: &Arc<Place>, user: &str, password: &str) -> Request<()> {
        let mut call = Request::new(());
        call.metadata_mut().insert(login::KEY, login::basic(user, password));
        call.extensions_mut().insert(place.clone());
        call
    }

    #[tokio::test]
    async fn a_right_password_passes_also_after_a_wrong_one() {
        let users = Users::new(&BTreeMap::from([("ann".into(), "secret".into()), ("bob".into(), "".into())]));
        let place = Arc::default();
        users.admit(&call(&place, "ann", "secret")).await.unwrap();
        users.admit(&call(&place, "bob", "")).await.unwrap();
        assert!(place.known());
        for (user, password) in
            [("ann", "secret "), ("ann", ""), ("bob", "x"), ("eve", ""), ("eve", "secret")]
        {
            let place = Arc::default();
            assert!(users.admit(&call(&place, user, password)).await.is_err(), "{user} {password}");
            assert!(!place.known());
            users.admit(&call(&place, "ann", "secret")).await.unwrap();
        }
        assert!(users.admit(&Request::new(())).await.unwrap_err().message().contains("no user was named"));
    }

    #[tokio::test(start_paused = true)]
    async fn the_guesses_of_one_connection_wait_one_after_another() {
        let users = Arc::new(Users::new(&BTreeMap::from([("ann".into(), "secret".into())])));
        let place = Arc::default();
        users.admit(&call(&place, "ann", "secret")).await.unwrap();

        let began = tokio::time::Instant::now();
        let mut guesses = tokio::task::JoinSet::new();
        for _ in 0..120 {
            let (users, guess) = (users.clone(), call(&place, "bob", "x"));
            guesses.spawn(async move { users.admit(&guess).await.is_err() });
        }

        assert_eq!(guesses.join_all().await, [true; 120]);
        assert!(began.elapsed().as_secs() >= 9, "ten guesses a second, after the first twenty");
    }
}
