//! Lists, reads and writes small files by their paths, as `plait files` does.

use crate::clients::{Connection, refused};
use crate::command::{cannot, wrong};
use crate::stage::Hand;
use plait_base::{Bytes, Slot};
use plait_load::{Got, Service};
use plait_replica::tree::{Answer, Change, Entry, Errno, Ino, Kind, Query, Request as Ask, op};
use plait_replica::{Reply, Request};
use plait_scenario::{Answer as StepAnswer, FileCall};
use plait_words::answer::ROWS_MAX;
use plait_words::command::FilesVerb;
use plait_words::fail::{Fail, Res};
use serde_json::{Value, json};

const FILE_BYTES_MAX: usize = 64 << 10;

pub enum Verb {
    List(String),
    Read(String),
    Write {
        path: String,
        text: String,
    },
    /// Copies a file of the lab.
    Put {
        source: String,
        path: String,
    },
    Remove(String),
}

pub fn prepare(verb: &FilesVerb) -> Res<Verb> {
    Ok(match verb.clone() {
        FilesVerb::Ls { path } => Verb::List(path),
        FilesVerb::Cat { path } => Verb::Read(path),
        FilesVerb::Write { path, text } => Verb::Write { path, text },
        FilesVerb::Put { from, to } => Verb::Put { source: from.to_string_lossy().into_owned(), path: to },
        FilesVerb::Rm { path, recursive: false } => Verb::Remove(path),
        _ => {
            return Err(cannot(
                "`files` with these words",
                "it has ls, cat, write, put, and rm without --recursive",
            ));
        }
    })
}

fn failed(errno: Errno) -> Fail {
    Fail::state("the files refuse", errno.to_string())
}

/// The errno behind a failure. One that the node itself has caused is `Io`.
pub fn errno(fail: &Fail) -> Errno {
    Errno::ALL.into_iter().find(|errno| failed(*errno) == *fail).unwrap_or(Errno::Io)
}

struct Files<'a>(&'a Hand, Connection);

impl Files<'_> {
    async fn ask(&self, request: Ask) -> Res<Answer> {
        match self.1.ask(self.0, Request::Files(request)).await? {
            Reply::Files(answer) => answer.map_err(failed),
            other => Err(refused(self.1.slot, &other)),
        }
    }

    async fn change(&self, change: Change) -> Res<Answer> {
        self.ask(Ask::Change { change, life: None, by_kernel: false }).await
    }

    async fn find(&self, path: &str) -> Res<Ino> {
        let mut parent = Ino::ROOT;
        for name in path.split('/').filter(|name| !["", "."].contains(name)) {
            parent = ino(self.ask(Ask::Ask(Query::Lookup { parent, name: name.to_owned().into() })).await?)?;
        }
        Ok(parent)
    }

    /// The directory of a path, and its last name.
    async fn place(&self, path: &str) -> Res<(Ino, Bytes)> {
        let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
        Ok((self.find(directory).await?, name.to_owned().into()))
    }

    async fn create(&self, path: &str, kind: Kind) -> Res<Answer> {
        let (parent, name) = self.place(path).await?;
        self.change(Change::Create {
            parent,
            name,
            kind,
            mode: 0o755,
            umask: 0,
            uid: 0,
            gid: 0,
            device: 0,
            target: Bytes::new(),
        })
        .await
    }

    async fn list(&self, path: &str, max: usize) -> Res<Vec<Entry>> {
        let (ino, mut all) = (self.find(path).await?, Vec::<Entry>::new());
        while all.len() < max {
            let after = all.last().map_or(0, |entry| entry.cookie);
            match self.ask(Ask::Ask(Query::List { ino, after, entries_max: ROWS_MAX })).await? {
                Answer::List(entries, _) if !entries.is_empty() => all.extend(entries),
                _ => break,
            }
        }
        all.retain(|entry| entry.name != "." && entry.name != "..");
        Ok(all)
    }

    async fn read(&self, path: &str) -> Res<Vec<u8>> {
        let query = Query::Parts { ino: self.find(path).await?, at: 0, bytes: FILE_BYTES_MAX as u64 };
        let Answer::Parts(_, parts) = self.ask(Ask::Ask(query)).await? else { return Err(failed(Errno::Io)) };
        let mut bytes = Vec::new();
        for part in parts {
            let Some((chunk, from)) = part.from else {
                bytes.resize(bytes.len() + part.bytes as usize, 0);
                continue;
            };
            // That request drops the node's own copy, and a single node has no other.
            if !self.0.look().world.plan().single {
                self.ask(Ask::Fetch { chunks: vec![chunk] }).await?;
            }
            let whole =
                self.0.until(crate::SECOND, |stage| stage.world.chunk(self.1.slot, &chunk.name)).await;
            bytes.extend(&whole.ok_or_else(|| failed(Errno::Io))?[from as usize..][..part.bytes as usize]);
        }
        Ok(bytes)
    }

    /// The file gets its name last, so nobody sees a part of it.
    async fn write(&self, path: &str, bytes: Bytes) -> Res<String> {
        if bytes.len() > FILE_BYTES_MAX {
            return Err(wrong(format!("a file has at most {} KiB here", FILE_BYTES_MAX >> 10)));
        }
        let ((parent, name), done) =
            (self.place(path).await?, format!("{path} is saved, with {} bytes", bytes.len()));
        let ino = ino(self
            .change(Change::CreateUnnamed { parent, mode: 0o644, umask: 0, uid: 0, gid: 0 })
            .await?)?;
        self.ask(Ask::Open { ino }).await?;
        let named = async {
            if !bytes.is_empty() {
                let name = plait_base::contents::name_of(&bytes);
                self.ask(Ask::Write { ino, at: Some(0), name, bytes, keep_mode: false, life: None }).await?;
            }
            self.change(Change::Name { ino, parent, name, replace: true }).await
        };
        let named = named.await;
        let _ = self.ask(Ask::Close { ino }).await;
        named.map(|_| done)
    }

    async fn run(&self, verb: Verb) -> Res<Value> {
        let done = match verb {
            Verb::List(path) => {
                let line = |Entry { name, attr, .. }: &Entry| match (String::from_utf8_lossy(name), attr.kind)
                {
                    (name, Kind::Directory) => format!("{name}/"),
                    (name, _) => format!("{name} ({} bytes)", attr.size),
                };
                let all = self.list(&path, 2 * ROWS_MAX).await?;
                let lines: Vec<String> = all
                    .iter()
                    .take(ROWS_MAX)
                    .map(line)
                    .chain((all.len() > ROWS_MAX).then(|| "…".to_owned()))
                    .collect();
                if all.is_empty() { "the directory is empty".to_owned() } else { lines.join("\n") }
            }
            Verb::Read(path) => {
                let bytes = self.read(&path).await?;
                let text = String::from_utf8_lossy(&bytes);
                return Ok(json!({ "done": text, "text": text.trim(), "bytes": bytes.len() }));
            }
            Verb::Write { path, text } => self.write(&path, text.into()).await?,
            Verb::Put { source, path } => {
                let bytes = self.0.look().local_files.get(source.trim_start_matches("./")).cloned();
                self.write(
                    &path,
                    bytes.ok_or_else(|| wrong(format!("{source} is no file of the lab")))?.into(),
                )
                .await?
            }
            Verb::Remove(path) => {
                let (parent, name) = self.place(&path).await?;
                self.change(Change::Unlink { parent, name }).await.map(|_| format!("{path} is removed"))?
            }
        };
        Ok(json!({ "done": done }))
    }
}

fn ino(answer: Answer) -> Res<Ino> {
    if let Answer::Attr(attr) = answer { Ok(attr.ino) } else { Err(failed(Errno::Io)) }
}

pub async fn run(hand: &Hand, slot: Option<Slot>, verb: Verb) -> Res<Value> {
    let connection = Connection::open(hand, Service::Files, slot).await?;
    let result = Files(hand, connection).run(verb).await;
    connection.close(hand);
    result
}

/// Carries out a call of a scenario.
pub async fn call(hand: &Hand, connection: Connection, call: &FileCall) -> Res<StepAnswer> {
    let files = Files(hand, connection);
    let done = StepAnswer::Done(0);
    let change = match call {
        FileCall::Read(path) => return Ok(StepAnswer::rows(vec![vec![Some(files.read(path).await?)]])),
        FileCall::List(path) => {
            let name = |entry: &Entry| match entry.attr.kind {
                Kind::Directory => [&entry.name[..], b"/"].concat(),
                _ => entry.name.to_vec(),
            };
            return Ok(StepAnswer::of_names(files.list(path, usize::MAX).await?.iter().map(name).collect()));
        }
        FileCall::Write { path, text } => return files.write(path, text.clone().into()).await.map(|_| done),
        FileCall::MakeDirectory(path) => return files.create(path, Kind::Directory).await.map(|_| done),
        FileCall::Rename { from, to } => {
            let from = files.place(from).await?;
            let (parent, name) = files.place(to).await?;
            // As with `mv`, a directory takes the file in.
            let to = match files.ask(Ask::Ask(Query::Lookup { parent, name: name.clone() })).await {
                Ok(Answer::Attr(target)) if target.kind == Kind::Directory => (target.ino, from.1.clone()),
                _ => (parent, name),
            };
            Change::Rename { from, to, how: op::Rename::Replace }
        }
        FileCall::Remove(path) => {
            let (parent, name) = files.place(path).await?;
            Change::Unlink { parent, name }
        }
        FileCall::RemoveDirectory(path) => {
            let (parent, name) = files.place(path).await?;
            Change::RemoveDirectory { parent, name }
        }
    };
    files.change(change).await.map(|_| done)
}

/// Removes a directory of old orders bit by bit, so that the load stays even. After a failure the rest is left.
async fn sweep(hand: &Hand, path: &str) -> Res<Answer> {
    let files = Files(hand, Connection::open(hand, Service::Files, None).await?);
    let (parent, all) = (files.find(path).await?, files.list(path, usize::MAX).await?);
    for Entry { name, .. } in &all {
        files.change(Change::Unlink { parent, name: name.clone() }).await?;
        hand.sleep(crate::loads::ROUND_NS / all.len() as u64).await;
    }
    let (parent, name) = files.place(path).await?;
    files.change(Change::RemoveDirectory { parent, name }).await.inspect(|_| files.1.close(hand))
}

/// Carries out a request of [`plait_load::orders::Orders`]. An order is an empty file with its number as its name.
pub async fn order(hand: &Hand, connection: Connection, text: &str) -> Res<Got> {
    let (files, (verb, rest)) = (Files(hand, connection), text.split_once(' ').unwrap_or_default());
    let path = format!("var/{}", rest.replace(' ', "/"));
    if verb == "all" {
        let names = files
            .list(&path, usize::MAX)
            .await?
            .into_iter()
            .map(|entry| String::from_utf8(entry.name.into()).ok());
        return Ok(Got { rows: vec![names.collect()], ..Got::default() });
    }
    if verb == "exists" {
        let row = match files.find(&path).await {
            Ok(_) => vec![Some("1".to_owned())],
            Err(fail) if errno(&fail) == Errno::NotFound => Vec::new(),
            Err(fail) => return Err(fail),
        };
        return Ok(Got { rows: vec![row], ..Got::default() });
    }
    if verb == "fresh" && files.find(&path).await.is_ok() {
        let old = format!("{path}-{}", hand.now() / crate::MS);
        let (from, to) = (files.place(&path).await?, files.place(&old).await?);
        files.change(Change::Rename { from, to, how: op::Rename::NoReplace }).await?;
        hand.spawn(async move |hand| sweep(&hand, &old).await);
    }
    files
        .create(&path, if verb == "put" { Kind::File } else { Kind::Directory })
        .await
        .map(|_| Got::default())
}
