//! The tap for a connection in the protocol of Redis. It passes the commands of a pipeline on one at a time.

use crate::link::{Ending, Link, Step};
use crate::request::{Failure, Kind, Outcome};
use crate::shape::{self, SCRIPTS, is_among};
use crate::taps::Connection;
use plait_wire::resp::{Commands, Extent, Limits, Parser};
use std::time::Duration;
use tokio::net::TcpStream;

/// After these commands the server speaks unasked.
const LISTENING: &str =
    "MONITOR PSUBSCRIBE PSYNC PUNSUBSCRIBE SSUBSCRIBE SUBSCRIBE SUNSUBSCRIBE SYNC UNSUBSCRIBE";
const BLOCKING: &str = "BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN XREAD XREADGROUP";
/// The beginnings of the keys of Plait's own probe and cron.
const OWN_KEYS: [&[u8]; 2] = [b"plait:probe:", b"plait:cron"];
/// An aim looks for its words in so many bytes of each argument.
const MATCHED_BYTES_MAX: usize = 1 << 10;
/// The news of a node's end takes time, as on a network. If it comes before phpredis has begun to read, that driver
/// connects again, and waits for an answer to nothing.
const CLOSE_AFTER: Duration = Duration::from_millis(20);

/// The answers of a Redis that has become a replica.
const READ_ONLY: &[u8] = b"-READONLY You can't write against a read only replica.\r\n";
const ABORTED: &[u8] = b"-EXECABORT Transaction discarded because of previous errors.\r\n";
const ABORTED_LATE: &[u8] =
    b"-EXECABORT Transaction discarded because of: READONLY You can't write against a read only replica.\r\n";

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
    /// True if the client may have chosen RESP3, in which a subscriber can also write.
    said_hello: bool,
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
                () = self.connection.refusal_ends() => return Err(Ending::Closed),
            }
        }
    }

    async fn ask(&mut self, words: &[&[u8]]) -> Step<Vec<u8>> {
        self.link.send_to_node(&encode(words)).await?;
        loop {
            match self.node_frame()? {
                Some(push) if push[0] == b'>' => self.link.send_to_client(&push).await?,
                Some(answer) => return Ok(answer),
                None => self.link.await_node().await?,
            }
        }
    }

    /// Gives the answer that a replica would give.
    async fn ask_as_replica(&mut self, name: &str, kind: Kind, words: &[&[u8]]) -> Step<Vec<u8>> {
        match (kind, self.multi) {
            (Kind::Commit, Some(Multi::Spoilt)) => self.ask(&[b"DISCARD"]).await.map(|_| ABORTED.to_vec()),
            (Kind::Commit, Some(Multi::Writing)) => {
                self.ask(&[b"DISCARD"]).await.map(|_| ABORTED_LATE.to_vec())
            }
            // A replica runs a script until it writes.
            (Kind::Write, _) if is_among(SCRIPTS, name) => {
                let answer = self.ask(&[&[format!("{name}_RO").as_bytes()], &words[1..]].concat()).await?;
                let text = String::from_utf8_lossy(&answer).to_lowercase();
                let has_written =
                    text.starts_with('-') && (text.contains("read-only") || text.contains("_ro"));

                Ok(if has_written { READ_ONLY.to_vec() } else { answer })
            }
            (Kind::Write, multi) => {
                self.multi = multi.map(|_| Multi::Spoilt);
                Ok(READ_ONLY.to_vec())
            }
            _ => self.ask(words).await,
        }
    }

    /// Takes in the answer to a command. Returns true if the command has made writes permanent.
    fn learn(&mut self, name: &str, kind: Kind, answer: &[u8]) -> bool {
        let is_done = answer[0] != b'-';
        let commits =
            matches!((kind, self.multi), (Kind::Write, None) | (Kind::Commit, Some(Multi::Writing)));
        self.multi = match (kind, self.multi) {
            (Kind::Commit | Kind::Rollback, _) => None,
            _ if name == "RESET" => None,
            (Kind::Begin, None) if is_done => Some(Multi::Reading),
            (Kind::Write, Some(Multi::Reading)) if is_done && !self.connection.is_refusing() => {
                Some(Multi::Writing)
            }
            (_, multi) => multi,
        };
        self.said_hello |= name == "HELLO";
        commits && is_done
    }

    /// Fails if answers no longer follow commands one by one after this one.
    async fn check_readable(&mut self, name: &str, words: &[&[u8]]) -> Step<()> {
        let mutes = name == "CLIENT" && words.get(1).is_some_and(|word| word.eq_ignore_ascii_case(b"REPLY"));
        if !mutes && !is_among(LISTENING, name) {
            return Ok(());
        }

        self.link.send_to_node(&encode(words)).await?;
        Err(Ending::Unread(match (mutes, self.said_hello) {
            (true, _) => Some("it uses CLIENT REPLY"),
            (false, true) => Some("it subscribes in RESP3, and may also write"),
            (false, false) => None,
        }))
    }

    async fn run(&mut self, words: &[&[u8]]) -> Step<()> {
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
        let begun =
            words.iter().map(|word| String::from_utf8_lossy(&word[..word.len().min(MATCHED_BYTES_MAX)]));
        let text = begun.collect::<Vec<_>>().join(" ");

        let failure = self.connection.arrive(request, &text, is_among(BLOCKING, &name)).await;
        let answer = match failure {
            Some(Failure::RequestLost) => return Err(Ending::Closed),
            _ if self.connection.is_refusing() => self.ask_as_replica(&name, kind, words).await?,
            _ => self.ask(words).await?,
        };

        let commits = self.learn(&name, kind, &answer);
        self.connection.answered(outcome(&answer), commits).await;
        if failure == Some(Failure::AnswerLost) {
            Err(Ending::Closed)
        } else {
            self.link.send_to_client(&answer).await
        }
    }

    async fn serve(&mut self) -> Step<std::convert::Infallible> {
        loop {
            let (bytes, commands) = self.command().await?;
            let words = commands.arguments.iter().map(|(from, to)| &bytes[*from as usize..*to as usize]);
            self.run(&words.collect::<Vec<_>>()).await?;
        }
    }
}

/// Carries a new connection to its end.
pub async fn carry<'a>(connection: Connection<'a>, client: &'a mut TcpStream, node: TcpStream) -> Ending {
    let (link, parser, extent) = (Link::new(client, node, Vec::new()), Parser::default(), Extent::default());
    let mut tap = Tap { link, connection, parser, extent, multi: None, said_hello: false };

    let Err(ending) = tap.serve().await;
    if ending == Ending::Closed {
        tokio::time::sleep(CLOSE_AFTER).await;
    }
    tap.connection.end(ending).await;
    // Either side may be gone already.
    let _ = tap.link.end(ending).await;
    ending
}
