//! The tap for a connection in the protocol of Redis. It passes the commands of a pipeline on one at a time.

mod replica;
mod subscriptions;

use crate::connection::{Answered, Connection};
use crate::link::{Ending, Link, Step};
use crate::request::{Kind, Outcome};
use crate::shape::{self, is_among};
use plait_proto::tls::TlsAcceptor;
use plait_wire::resp::{Commands, Extent, Limits, Parser};
use std::time::Duration;
use subscriptions::Subscriptions;
use tokio::net::TcpStream;

/// A connection that echoes this word is no part of the application, and is not read any further.
pub const ASIDE: &str = "plait:aside";
/// After these commands the server only streams, and the client can't write.
const STREAMING: &str = "MONITOR PSYNC SYNC";
/// The beginnings of the keys of Plait's own probe and cron.
pub const OWN_KEYS: [&[u8]; 2] = [b"plait:probe:", b"plait:cron"];
/// An aim looks for its words in so many bytes of each argument.
const MATCHED_BYTES_MAX: usize = 1 << 10;
/// The news of a node's end takes time, as on a network. If it comes before phpredis has begun to read, that driver
/// connects again, and waits for an answer to nothing.
const CLOSE_AFTER: Duration = Duration::from_millis(20);

/// So many values of an answer are recorded.
const SHOWN_MAX: usize = 6;

const GARBLED: Ending = Ending::Unread(Some("it does not keep to the protocol of Redis"));

/// The state between MULTI and its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Multi {
    Reading,
    Writing,
    /// The tap has refused one of its commands.
    Spoilt,
}

struct Tap<'a> {
    link: Link<'a>,
    connection: Connection<'a>,
    parser: Parser,
    extent: Extent,
    multi: Option<Multi>,
    /// True if a command between MULTI and its end publishes.
    has_published: bool,
    is_watching: bool,
    database: u32,
    subscriptions: Subscriptions,
}

fn encode(words: &[&[u8]]) -> Vec<u8> {
    let mut bytes = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        bytes.extend([format!("${}\r\n", word.len()).as_bytes(), word, b"\r\n"].concat());
    }
    bytes
}

fn outcome(answer: &[u8]) -> Outcome {
    let Some(error) = answer.strip_prefix(b"-") else { return Outcome::Done };
    Outcome::Error(
        error.iter().take_while(|byte| byte.is_ascii_uppercase()).map(|byte| char::from(*byte)).collect(),
    )
}

/// The parts of an answer in their order, without its nesting. Each has its type's byte, and its line or its string.
fn parts(mut answer: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    std::iter::from_fn(move || {
        let line = answer.split_off(..answer.windows(2).position(|pair| pair == b"\r\n")? + 2)?;
        let (kind, text) = line[..line.len() - 2].split_first()?;
        match str::from_utf8(text).ok().and_then(|it| it.parse::<usize>().ok()) {
            Some(length) if b"$=!".contains(kind) => {
                Some((*kind, &answer.split_off(..length + 2)?[..length]))
            }
            // The NULL of RESP2 is told as that of RESP3.
            None if *kind == b'$' => Some((b'_', text)),
            _ => Some((*kind, text)),
        }
    })
}

/// The number of values in an answer that are neither empty nor zero, nor among the names of the `streams` that were asked.
fn yields(answer: &[u8], streams: &[&[u8]]) -> u64 {
    let counts = |text: &[u8]| !matches!(text, b"" | b"0") && !streams.contains(&text);
    parts(answer).filter(|(kind, text)| b"$+:,=(".contains(kind) && counts(text)).count() as u64
}

/// The beginning of the answer to a `command`.
fn returned(command: &str, answer: &[u8]) -> String {
    let values: Vec<&[u8]> =
        parts(answer).filter(|(kind, _)| b"$+:,=(".contains(kind)).map(|it| it.1).take(SHOWN_MAX).collect();
    if values.is_empty() {
        return "nothing".to_owned();
    }
    crate::shown_value(command, Some(&String::from_utf8_lossy(&values.join(&b' '))))
}

impl Tap<'_> {
    /// The node's next answer or push, if it is whole.
    fn node_frame(&mut self) -> Step<Option<Vec<u8>>> {
        let bytes = self.extent.of(self.link.from_node.rest()).map_err(|_| GARBLED)?;
        Ok(bytes.map(|bytes| self.link.from_node.take(bytes)))
    }

    /// The client's next command, as its bytes and the places of its words in them.
    async fn command(&mut self) -> Step<(Vec<u8>, Commands)> {
        let (limits, mut commands) = (Limits { batch_bytes: 0, ..Limits::DEFAULT }, Commands::default());
        loop {
            let taken = self
                .parser
                .parse(self.link.from_client.rest(), limits, &mut commands)
                .map_err(|_| GARBLED)?;
            let bytes = self.link.from_client.take(taken);
            if !commands.ends.is_empty() {
                return Ok((bytes, commands));
            }

            while let Some(push) = self.node_frame()? {
                self.link.send_to_client(&push).await?;
            }
            tokio::select! {
                came = self.link.await_client() => came?,
                () = self.connection.is_over() => return Err(Ending::Closed),
            }
        }
    }

    /// Returns the whole answer to a command. Messages that come meanwhile are passed on.
    async fn ask(&mut self, words: &[&[u8]]) -> Step<Vec<u8>> {
        self.link.send_to_node(&encode(words)).await?;
        let (mut answer, mut confirmations) = (Vec::new(), self.subscriptions.confirmations(words));
        loop {
            let Some(frame) = self.node_frame()? else {
                tokio::select! {
                    came = self.link.await_node() => came?,
                    () = self.connection.is_over() => return Err(Ending::Closed),
                }
                continue;
            };

            let is_confirmation = confirmations > 0 && self.subscriptions.confirm(&frame);
            let is_message = !is_confirmation && self.subscriptions.is_message(&frame);
            if is_message && answer.is_empty() {
                self.link.send_to_client(&frame).await?;
                continue;
            }

            answer.extend(frame);
            confirmations -= usize::from(is_confirmation);
            if !is_message && (!is_confirmation || confirmations == 0) {
                return Ok(answer);
            }
        }
    }

    /// Takes in the answer to a command. Returns true if the command has made writes permanent, or has published.
    fn learn(&mut self, name: &str, kind: Kind, words: &[&[u8]], answer: &[u8]) -> bool {
        let is_done = answer[0] != b'-';
        let publishes = is_among("PUBLISH SPUBLISH", name);
        // A script keeps what it has written before an error.
        let has_run = is_done
            || is_among(shape::SCRIPTS, name)
                && !self.connection.is_refusing()
                && !answer.starts_with(b"-NOSCRIPT");
        let commits = match self.multi {
            None => has_run && (kind == Kind::Write || publishes),
            Some(multi) => {
                let is_watch_broken = answer.starts_with(b"*-1") || answer[0] == b'_';
                kind == Kind::Commit
                    && is_done
                    && !is_watch_broken
                    && (multi == Multi::Writing || self.has_published)
            }
        };

        self.multi = match (kind, self.multi) {
            (Kind::Commit | Kind::Rollback, _) => None,
            _ if name == "RESET" => None,
            (Kind::Begin, None) if is_done => Some(Multi::Reading),
            (Kind::Write, Some(Multi::Reading)) if is_done && !self.connection.is_refusing() => {
                Some(Multi::Writing)
            }
            (_, multi) => multi,
        };
        self.has_published = self.multi.is_some() && (self.has_published || publishes);
        self.is_watching = match name {
            "WATCH" => self.is_watching || is_done,
            "EXEC" | "DISCARD" | "UNWATCH" | "RESET" => false,
            _ => self.is_watching,
        };
        match (name, words) {
            ("RESET", _) => (self.database, self.subscriptions) = Default::default(),
            ("SELECT", [_, number]) if is_done => {
                self.database = String::from_utf8_lossy(number).parse().unwrap_or(0)
            }
            _ => {}
        }
        commits
    }

    /// Fails if the connection can't or must not be read after this command.
    async fn check_readable(&mut self, name: &str, words: &[&[u8]]) -> Step<()> {
        let has =
            |wanted: &str| words.get(1).is_some_and(|word| word.eq_ignore_ascii_case(wanted.as_bytes()));
        let why = match name {
            "CLIENT" if has("REPLY") => Some("it uses CLIENT REPLY"),
            _ if self.multi.is_some() && name.ends_with("SUBSCRIBE") => Some("it subscribes inside MULTI"),
            _ if is_among(STREAMING, name) || name == "ECHO" && has(ASIDE) => None,
            _ => return Ok(()),
        };
        self.link.send_to_node(&encode(words)).await.and(Err(Ending::Unread(why)))
    }

    async fn run(&mut self, words: &[&[u8]], bytes: &[u8]) -> Step<()> {
        let name = String::from_utf8_lossy(words[0]).to_ascii_uppercase();
        self.check_readable(&name, words).await?;
        if words.iter().take(4).any(|word| OWN_KEYS.iter().any(|own| word.starts_with(own))) {
            let answer = self.ask(words).await?;
            return self.link.send_to_client(&answer).await;
        }

        let mut request = shape::of_command(words);
        let kind = request.kind;
        if kind == Kind::Commit && self.multi != Some(Multi::Writing) {
            request.kind = Kind::Read;
        }
        request.may_be_refused = request.kind >= Kind::Write;
        request.may_commit = request.kind == Kind::Commit || kind == Kind::Write && self.multi.is_none();
        request.database = self.database;
        request.holds_lock = self.is_watching;
        self.note_script(&name, words);

        let begun =
            words.iter().map(|word| String::from_utf8_lossy(&word[..word.len().min(MATCHED_BYTES_MAX)]));
        let text = begun.collect::<Vec<_>>().join(" ");

        self.connection.arrive(&mut self.link, request, &text, bytes).await?;
        let answer = match self.connection.is_refusing() {
            true => self.ask_as_replica(&name, kind, words).await?,
            false => self.ask(words).await?,
        };

        let answered = Answered {
            commits: self.learn(&name, kind, words, &answer),
            outcome: outcome(&answer),
            is_deadlock: false,
            yields: yields(&answer, if name.starts_with("XREAD") { words } else { &[] }),
            is_open: self.multi.is_some(),
            bytes: &answer,
            returned: self.connection.keeps_answer(kind).then(|| returned(&text, &answer)),
        };
        let failure = self.connection.answered(&mut self.link, answered).await?;
        self.link.send_to_client(&answer).await?;
        Connection::delivered(failure)
    }

    async fn serve(&mut self, tls: Option<TlsAcceptor>) -> Step<!> {
        if let Some(acceptor) = &tls {
            self.link.secure(acceptor).await?;
        }

        loop {
            let (bytes, commands) = self.command().await?;
            let words = commands.arguments.iter().map(|(from, to)| &bytes[*from as usize..*to as usize]);
            self.run(&words.collect::<Vec<_>>(), &bytes).await?;
        }
    }
}

/// Carries a new connection to its end. With `tls`, it begins with a handshake.
pub async fn carry<'a>(
    connection: Connection<'a>,
    client: &'a mut TcpStream,
    node: TcpStream,
    tls: Option<TlsAcceptor>,
) -> Ending {
    let (link, parser, extent) = (Link::new(client, node, Vec::new()), Parser::default(), Extent::default());
    let mut tap = Tap {
        link,
        connection,
        parser,
        extent,
        multi: None,
        has_published: false,
        is_watching: false,
        database: 0,
        subscriptions: Subscriptions::default(),
    };

    let Err(ending) = if tap.connection.is_away() { Err(Ending::Closed) } else { tap.serve(tls).await };
    if ending == Ending::Closed {
        tokio::time::sleep(CLOSE_AFTER).await;
    }
    tap.connection.end(ending).await;
    // Either side may be gone already.
    let _ = tap.link.end(ending).await;
    ending
}
