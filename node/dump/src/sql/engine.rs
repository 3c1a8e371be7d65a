//! One SQL session on a store that has no log: each operation is applied at once.

use anyhow::{Result, anyhow, bail};
use plait_base::Outlined;
use plait_base::{BootEpoch, Bytes, Now, ProposalId, Room, Seqno, Slot, Wall};
use plait_sql::{
    Client, Context, Local, PART_BYTES, Progress, Reply, Request, Rest, RowList, Session, StepResult,
};
use plait_store::versions::Versions;
use plait_store::{Op, Store, Verdict, named, op};

pub struct Engine {
    pub store: Store,
    pub(super) client: Client,
    local: Outlined<Local>,
    session: Outlined<Session>,
    now: Now,
}

impl Engine {
    /// The session may do everything. `client` names at least the home database.
    pub fn new(store: Store, client: Client, now_us: u64) -> Result<Engine> {
        let (slot, now) = (Slot::ALL[0], Now { wall: Wall(now_us as i64), ..Now::default() });
        let client = Client {
            host: "localhost".to_owned(),
            packet_bytes_max: Some(1 << 30),
            part_bytes: PART_BYTES,
            ..client
        };
        let local = Outlined::new(Local::new(slot));
        let session = Outlined::new(Session::new(slot));
        let mut engine = Engine { store, client, local, session, now };
        engine.release_locks();
        engine.new_session().map(|()| engine)
    }

    /// The copy of a node's store has the locks of that cluster's sessions, which would never release them here.
    fn release_locks(&mut self) {
        if self.store.table(named::TABLE, self.store.applied()).is_some() {
            self.apply(&Op::Drop(op::Drop { name: named::TABLE.to_owned(), ..op::Drop::default() }).encode());
        }
    }

    /// Resets all settings of the session.
    pub fn new_session(&mut self) -> Result<()> {
        self.ask(Request::Attach(Box::new(self.client.clone()))).map(drop)
    }

    /// Makes a new store use this build's rules, as a cluster does once all its nodes have announced them.
    pub fn use_newest_rules(&mut self) {
        self.apply(&Op::Edit(Versions::BUILD.first_agreement()).encode());
    }

    pub fn apply(&mut self, op: &Bytes) -> Verdict {
        let seqno = self.store.applied().next();
        let id =
            ProposalId { slot: Slot::ALL[0], epoch: BootEpoch::ZERO, room: Room::Store, counter: seqno.0 };
        let verdict = loop {
            if let Some(verdict) = self.store.apply(seqno, id, op, &mut { u32::MAX }) {
                break verdict;
            }
        };
        self.store.publish();
        verdict
    }

    fn ask(&mut self, request: Request) -> Result<Reply> {
        self.session.start(request)?;
        loop {
            let context = Context { applied: self.store.applied(), ..Context::alone(self.now) };
            match self.session.run(&self.store, &mut self.local, &context, &mut { u32::MAX }) {
                Progress::Yield => {}
                Progress::Wait(_) => bail!("the only session waits for another one"),
                Progress::Order(op) => {
                    let verdict = self.apply(&op);
                    self.session.resume(Ok(verdict));
                }
                Progress::Reply { reply, .. } => {
                    return reply.map_err(|error| anyhow!("{}", error.mysql_text(&self.client.home)));
                }
            }
        }
    }

    /// Runs a statement, and gives its rows to `each`, a part at a time.
    pub fn run(&mut self, text: String, each: &mut dyn FnMut(&RowList) -> Result<()>) -> Result<()> {
        let mut request = Request::Sql { text, multi: false };
        loop {
            let reply = self.ask(request)?;
            for result in &reply.results {
                if let StepResult::Rows(rows) = result {
                    each(&rows.rows)?;
                }
            }
            if reply.rest == Rest::Nothing {
                if !reply.in_transaction {
                    self.store.collect(Seqno(u64::MAX), &mut { u32::MAX });
                }
                return Ok(());
            }
            request = Request::More;
        }
    }

    /// The rows of a short answer, as texts.
    pub fn texts(&mut self, text: impl Into<String>) -> Result<Vec<Vec<String>>> {
        let mut all = Vec::new();
        self.run(text.into(), &mut |rows| {
            all.extend(rows.values().iter().map(|row| row.iter().map(ToString::to_string).collect()));
            Ok(())
        })?;
        Ok(all)
    }
}
