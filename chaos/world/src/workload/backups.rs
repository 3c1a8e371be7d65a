//! Backups workload: writers store a file, a row that names it, and a cache key, and delete them in the opposite order.
//! Two clients take backups meanwhile, one of them slowly.
//!
//! A backup is one instant of the log. So each key has its row, and each row its file with all its bytes. Each step that
//! was confirmed before the backup began is in it.

use super::*;
use plait_base::contents::name_of;
use plait_base::{Bytes, Digest, Seqno};
use plait_replica::cache::{Door, Pipeline};
use plait_replica::tree::{self, Answer, Ino, Kind, Query};
use plait_replica::{BackupRequest, Reply, Request, Services, ServicesImporter};
use std::collections::{BTreeMap, BTreeSet};

const TABLE: &str = "kept";
const CHECK: &str = "backup";
const VAR: Ino = Ino::WRITABLE[0];
/// The steps of an item: create, write, row, key; then key, row and file are deleted.
const WRITE: usize = 2;
const ROW: usize = 3;
const KEY: usize = 4;
const STEPS: usize = 7;
/// The slow client asks for nothing this many times before it reads the contents. Removed ones expire meanwhile.
const IDLE_REQUESTS: u32 = 250;

#[derive(Clone, Copy)]
struct Item {
    /// Number of steps that were confirmed, and of those that were sent.
    confirmed: usize,
    sent: usize,
    ino: Ino,
}

#[derive(Default)]
pub struct Backups {
    items: BTreeMap<u64, Item>,
    /// The item of each writer.
    working: BTreeMap<u32, u64>,
}

pub enum Op {
    Step(u64),
    Backup(Box<Taking>),
}

#[derive(Default)]
pub struct Taking {
    before: BTreeMap<u64, Item>,
    importer: Option<ServicesImporter>,
    idle: u32,
    /// The contents that are asked for last.
    names: Option<Vec<Digest>>,
    findings: Vec<String>,
    is_ending: bool,
}

fn name(item: u64) -> Bytes {
    format!("item{item}").into()
}

/// Every other content is too large for the log of most plans.
fn content(item: u64) -> Bytes {
    format!("content of {item};").repeat(if item.is_multiple_of(2) { 1 } else { 60 }).into()
}

fn step(item: u64, Item { confirmed, ino, .. }: Item) -> Request {
    let change = |change| Request::Files(tree::Request::Change { change, life: None, by_kernel: false });
    let sql = |text| Request::Store(plait_sql::Request::Sql { text, multi: false });
    let cache = |words: &[&[u8]]| Request::Cache {
        door: Door::Primary,
        commands: Pipeline::of_many(&[words.to_vec()]),
    };
    let (parent, name, bytes) = (VAR, name(item), content(item));
    match confirmed {
        0 => {
            let (kind, target) = (Kind::File, Bytes::new());
            change(tree::Change::Create {
                parent,
                name,
                kind,
                mode: 0o644,
                umask: 0,
                uid: 0,
                gid: 0,
                device: 0,
                target,
            })
        }
        1 => {
            let name = name_of(&bytes);
            Request::Files(tree::Request::Write {
                ino,
                at: Some(0),
                name,
                bytes,
                keep_mode: true,
                life: None,
            })
        }
        2 => sql(format!("REPLACE INTO {TABLE} VALUES ({item})")),
        3 => cache(&[b"SET", &name, b"1"]),
        4 => cache(&[b"DEL", &name]),
        5 => sql(format!("DELETE FROM {TABLE} WHERE id = {item}")),
        _ => change(tree::Change::Unlink { parent, name }),
    }
}

fn rows(services: &Services) -> BTreeSet<u64> {
    let (mut session, mut local) =
        (plait_sql::Session::new(Slot::ALL[0]), plait_sql::Local::new(Slot::ALL[0]));
    session.start(plait_sql::Request::Run(vec![scan(TABLE, &[], &[], false)])).expect("the session is new");
    let context =
        plait_sql::Context { applied: Seqno::ZERO, ..plait_sql::Context::alone(Default::default()) };
    loop {
        if let plait_sql::Progress::Reply { reply, .. } =
            session.run(&services.store, &mut local, &context, &mut 4096)
        {
            let results = reply.map(|reply| reply.results).unwrap_or_default();
            return column(&results, 0, 0).into_iter().map(|id| id as u64).collect();
        }
    }
}

impl Backups {
    /// Judges the pinned state, and notes the contents that it names.
    fn look(&self, taking: &mut Taking, services: &Services) {
        let (rows, mut names) = (rows(services), Vec::new());
        for (number, item) in &self.items {
            let parts = |ino| services.files.ask(&Query::Parts { ino, at: 0, bytes: u64::MAX }).0;
            let chunk = match services.files.ask(&Query::Lookup { parent: VAR, name: name(*number) }).0 {
                Ok(Answer::Attr(attr)) => match parts(attr.ino) {
                    Ok(Answer::Parts(_, parts)) => parts.first().and_then(|part| Some(part.from?.0.name)),
                    _ => None,
                },
                _ => None,
            };
            names.extend(chunk);
            let has_key = services.cache.keyspace().db(0).get(&name(*number)).is_some();
            let has = [
                (WRITE, chunk == Some(name_of(&content(*number)))),
                (ROW, rows.contains(number)),
                (KEY, has_key),
            ];
            if has.windows(2).any(|pair| pair[1].1 && !pair[0].1) {
                taking
                    .findings
                    .push(format!("of item {number} it has file, row and key: {:?}", has.map(|it| it.1)));
            }
            let confirmed = taking.before.get(number).map_or(0, |item| item.confirmed);
            for (made, is_there) in has {
                let removed = 2 * KEY + 1 - made;
                if !is_there && confirmed >= made && item.sent < removed || is_there && confirmed >= removed {
                    taking.findings.push(format!(
                        "item {number} had {confirmed} acknowledged steps, and not all are in it"
                    ));
                }
            }
        }
        names.drain(..names.len().saturating_sub(plait_replica::BACKUP_CONTENTS_MAX));
        taking.names = Some(names);
    }

    fn take(&self, taking: &mut Taking, reply: &Reply) -> Option<BackupRequest> {
        let (Reply::Backup(part), false) = (reply, taking.is_ending) else { return None };
        if let Some(mut importer) = taking.importer.take() {
            let imported = part.rows.iter().try_for_each(|(key, value)| importer.row(key, value));
            taking.findings.extend(imported.err());
            let Some(head) = &part.head else {
                taking.importer = Some(importer);
                return Some(BackupRequest::Rows);
            };
            match importer.finish(head) {
                Ok(services) => self.look(taking, &services),
                Err(why) => taking.findings.push(why),
            }
        }
        if let Some(idle) = taking.idle.checked_sub(1) {
            taking.idle = idle;
            return Some(BackupRequest::Contents(Vec::new()));
        }
        if let Some(names) = taking.names.take() {
            return Some(BackupRequest::Contents(names));
        }
        let missing = part.contents.iter().filter(|content| content.is_none()).count();
        taking
            .findings
            .extend((missing > 0).then(|| format!("{missing} of its files have lost their contents")));
        taking.is_ending = true;
        Some(BackupRequest::End)
    }
}

impl Workload for Backups {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        vec![int_table(TABLE, &["id"], 1)]
    }

    fn rows(&self) -> Vec<Step> {
        vec![put(TABLE, &[-1])]
    }

    fn next(&mut self, at: At, _judge: &Judge, _draws: &mut Draws) -> Task<Op> {
        if at.client < 2 {
            let (before, importer) = (self.items.clone(), Some(ServicesImporter::default()));
            let taking = Taking { before, importer, idle: at.client * IDLE_REQUESTS, ..Taking::default() };
            return Task { form: Form::Request, writes: Writes::Nothing, op: Op::Backup(Box::new(taking)) };
        }
        let number = *self.working.entry(at.client).or_insert(at.op);
        let item = self.items.entry(number).or_insert(Item { confirmed: 0, sent: 0, ino: VAR });
        item.sent = item.confirmed + 1;
        Task { form: Form::Request, writes: Writes::Alone, op: Op::Step(number) }
    }

    fn run(&mut self, op: &mut Op, _stage: u32, _last: &[StepResult], _run: &mut Run) -> Next {
        Next::Request(match op {
            Op::Step(number) => step(*number, self.items[number]),
            Op::Backup(_) => Request::Backup(BackupRequest::Begin),
        })
    }

    fn more(&mut self, op: &mut Op, reply: &Reply) -> Option<Request> {
        let Op::Backup(taking) = op else { return None };
        self.take(taking, reply).map(Request::Backup)
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        let number = match op {
            Op::Step(number) => number,
            Op::Backup(taking) => {
                let told = |finding| judge.broken(CHECK, format!("a backup from {}: {finding}", end.at.slot));
                return taking.findings.into_iter().for_each(told);
            }
        };
        let item = self.items.get_mut(&number).expect("it was entered when its step began");
        let (is_confirmed, was_refused) = match end.reply {
            Some(Reply::Files(Ok(Answer::Attr(attr)))) => {
                item.ino = attr.ino;
                (true, false)
            }
            Some(Reply::Files(Ok(_)) | Reply::Store(Ok(_))) => (true, false),
            Some(Reply::Cache(answer)) => (!answer.starts_with(b"-"), true),
            _ => (false, end.outcome == Outcome::No),
        };
        item.confirmed += usize::from(is_confirmed);
        // A step with an unknown outcome may still arrive, so no later one may follow it. Every fourth item stays.
        let stays = item.confirmed == KEY && number.is_multiple_of(4);
        if item.confirmed == STEPS || stays || !is_confirmed && !was_refused {
            self.working.remove(&end.at.client);
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan(TABLE, &[], &[], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        let rows = column(results, 0, 0);
        let kept = |(number, item): &(&u64, &Item)| {
            item.confirmed >= ROW && item.sent <= KEY + 1 && !rows.contains(&(**number as i64))
        };
        if let Some((number, _)) = self.items.iter().find(kept) {
            judge.broken(CHECK, format!("on {slot}, the row of item {number} is missing at the end"));
        }
    }
}
