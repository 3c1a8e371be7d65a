//! The address of a cluster's console, and the token that it asks for.

use crate::context::Context;
use crate::exposure::Exposure;
use crate::fail::{Fail, Res};
use crate::home::{self, Place};
use crate::ports::Block;
use crate::supervise::talk::{self, Ask};
use crate::supervise::{CONSOLE, Role};
use crate::tail;
use std::time::{Duration, Instant};

const READY_MAX: Duration = Duration::from_secs(20);
const LOOK_EVERY: Duration = Duration::from_millis(5);
const TOKEN_BYTES: usize = 16;

/// The token that the console has made. `None` if there is none yet, or the file has something else.
pub fn token(place: &Place) -> Option<String> {
    let text = std::fs::read_to_string(place.console_token()).ok()?;
    let token = text.trim();
    (token.len() == 2 * TOKEN_BYTES && token.bytes().all(|byte| byte.is_ascii_hexdigit()))
        .then(|| token.to_owned())
}

/// Makes a token, unless the cluster has one. It stays the same across restarts, so that an open page can reconnect.
pub fn make_token(place: &Place) -> Res<String> {
    if let Some(token) = token(place) {
        return Ok(token);
    }
    let token = home::secret()?;
    home::replace(&place.console_token(), &token).map(|()| token)
}

/// Starts the console if it does not run, waits until it answers, and returns its address with the token.
pub async fn address(ctx: &Context) -> Res<String> {
    let place = &ctx.place;
    let block = Block::new(talk::view(place).await?.port_base)?;
    talk::deed(place, &Ask::StartUnit { name: CONSOLE.into() }, talk::ANSWER_MAX).await?;
    let deadline = Instant::now() + ctx.patience(READY_MAX);
    loop {
        let unit = talk::units(place).await?.into_iter().find(|unit| unit.role == Role::Console);
        match (unit, token(place)) {
            (Some(unit), Some(token)) if unit.ready => {
                let host = Exposure::of(place).host;
                return Ok(format!("http://{host}:{}/?token={token}", block.console()));
            }
            (Some(unit), None) if unit.ready => {
                let why = format!("{} is missing or was changed", place.console_token().display());
                return Err(Fail::state("the console's token is not known", why).next(format!(
                    "make a new one: {}, then {}",
                    ctx.command("down"),
                    ctx.command("up")
                )));
            }
            (Some(unit), _) if unit.pid.is_some() && Instant::now() < deadline => {
                tokio::time::sleep(LOOK_EVERY).await
            }
            _ if std::net::TcpListener::bind(crate::ports::local(block.console())).is_err() => {
                let fail = block.refusal("the console", block.console());
                return Err(Fail {
                    why: format!("{}: {}", fail.what, fail.why),
                    what: "the console does not run".into(),
                    ..fail
                });
            }
            _ => {
                return Err(Fail::state("the console does not run", tail::tail(&place.log(CONSOLE), 5))
                    .next(format!("try again: {}", ctx.command("console"))));
            }
        }
    }
}
