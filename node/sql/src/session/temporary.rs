//! Temporary tables: a store of the session's own, which nobody else sees and which is not replicated.
//!
//! It has a transaction that follows the session's: a failed statement, a rollback and a savepoint undo its writes too.
//! Invariant: its rows never enter a write-set, and they end with the session.

use crate::bind::tree::Table;
use crate::ddl::alter::{Alter, Planner};
use crate::ddl::create;
use crate::execute::Stop;
use crate::parse::command::Definition;
use crate::session::action::{Savepoint, Turn};
use crate::session::env::Env;
use plait_base::{BootEpoch, Bytes, ProposalId, Room};
use plait_store::{
    Done, Error, IdBlocks, Isolation, Op, Settings, StepResult, Store, TableId, Txn, Verdict, op,
};

#[derive(Debug, Default)]
pub struct Temporary(Option<Box<Private>>);

struct Private {
    store: Store,
    txn: Txn,
    ids: IdBlocks,
    /// The writes of the last commit, until they are applied.
    committed: Option<Bytes>,
    /// True from the start of a statement until it has succeeded.
    unfinished: bool,
}

impl std::fmt::Debug for Private {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("temporary tables")
    }
}

impl Private {
    fn new(ids: IdBlocks) -> Box<Private> {
        let store = Store::new(Settings::default(), 0, crate::compile_check).unshared();
        let txn = Txn::new(Isolation::ReadCommitted);
        Box::new(Private { store, txn, ids, committed: None, unfinished: false })
    }

    /// Applies an operation. After a pause, the same one must be given again.
    fn apply(&mut self, op: &Bytes, budget: &mut u32) -> Result<(i64, i64), Stop> {
        let seqno = self.store.applied().next();
        let id =
            ProposalId { slot: self.ids.slot(), epoch: BootEpoch::ZERO, room: Room::Store, counter: seqno.0 };
        let verdict = self.store.apply(seqno, id, op, budget).ok_or(Stop::Pause)?;
        self.store.publish();
        self.store.forget_removed(seqno);
        self.look();
        match verdict {
            Verdict::Done { first, last, .. } => Ok((first, last)),
            Verdict::Refused(error) => Err(error.into()),
        }
    }

    /// Lets the transaction see all that is applied.
    fn look(&mut self) {
        self.txn.statement(&self.store, &Ok(()), &Ok(())).expect("nothing keeps it from reading");
    }

    fn undo_unfinished(&mut self) {
        if std::mem::take(&mut self.unfinished) {
            self.txn.undo();
        }
    }
}

impl Temporary {
    pub fn table(&self, name: &str) -> Option<Table> {
        let store = &self.0.as_ref()?.store;
        Some(Table::new(store.table(name, store.applied())?.clone(), true))
    }

    fn private(&mut self) -> &mut Private {
        self.0.as_mut().expect("a temporary table was found")
    }

    pub fn store(&self) -> &Store {
        &self.0.as_ref().expect("a temporary table was found").store
    }

    pub fn reader(&mut self) -> (&mut Txn, &Store) {
        let Private { txn, store, .. } = self.private();
        (txn, store)
    }

    pub fn txn(&mut self) -> Option<&mut Txn> {
        self.0.as_mut().map(|private| &mut private.txn)
    }

    /// The memory of the tables, and of the writes that are not applied yet.
    pub fn memory_bytes(&self) -> u64 {
        self.0.as_ref().map_or(0, |private| {
            let committed = private.committed.as_ref().map_or(0, |op| op.len() as u64);
            private.store.usage().bytes + private.txn.memory_bytes() / 2 + committed
        })
    }

    /// Returns whether the current statement has written a temporary table.
    pub fn is_writing(&self) -> bool {
        self.0.as_ref().is_some_and(|private| private.unfinished && private.txn.has_touched())
    }

    pub fn new_id(&mut self, table: TableId) -> Result<i64, Stop> {
        let private = self.private();
        private.ids.pass_chosen(&private.store, &private.txn, table, &mut Default::default());
        loop {
            if let Some(id) = private.ids.next_id(&private.store, table) {
                return Ok(id);
            }
            let op = private.ids.reserve(&private.store, table);
            let (first, last) = private.apply(&op, &mut { u32::MAX })?;
            private.ids.grant(&private.store, table, first, last);
        }
    }

    /// Begins a statement, or begins it again. First it applies the last commit.
    pub fn begin(&mut self, budget: &mut u32) -> Result<(), Stop> {
        let Some(private) = &mut self.0 else { return Ok(()) };
        private.undo_unfinished();
        if let Some(op) = private.committed.clone() {
            let applied = private.apply(&op, budget);
            private.committed.take_if(|_| !matches!(applied, Err(Stop::Pause)));
            applied?;
        }
        if private.store.collect(private.store.applied(), budget) {
            return Err(Stop::Pause);
        }
        private.look();
        private.txn.mark();
        private.unfinished = true;
        Ok(())
    }

    pub fn succeeded(&mut self) {
        self.0.iter_mut().for_each(|private| private.unfinished = false);
    }

    /// Undoes the writes of a statement that has not succeeded.
    pub fn undo_unfinished(&mut self) {
        self.0.iter_mut().for_each(|private| private.undo_unfinished());
    }

    /// Called between statements. Undoes one that has failed, and all writes if no transaction is `open`.
    pub fn settle(&mut self, open: bool) {
        let Some(private) = &mut self.0 else { return };
        private.undo_unfinished();
        if !open {
            private.txn = Txn::new(Isolation::ReadCommitted);
        }
    }

    pub fn commit(&mut self) {
        let Some(private) = &mut self.0 else { return };
        let txn = std::mem::replace(&mut private.txn, Txn::new(Isolation::ReadCommitted));
        private.committed = txn.encode(&private.store).or(private.committed.take());
    }

    /// Follows a statement on a savepoint that has succeeded in the session's transaction.
    pub fn savepoint(&mut self, what: &Savepoint) {
        let Some(txn) = self.txn() else { return };
        // A savepoint that is unknown here was set before there was a temporary table.
        let _unknown = match what {
            Savepoint::Set(name) => return txn.savepoint(name.clone()),
            Savepoint::Release(name) => txn.release(name).inspect_err(|_| txn.release_all()),
            Savepoint::Back(name) => {
                txn.back_to(name).map(drop).inspect_err(|_| *txn = Txn::new(Isolation::ReadCommitted))
            }
        };
    }
}

/// A statement that makes, alters or drops temporary tables.
pub struct Defining {
    what: Define,
    /// The operation that is being applied.
    op: Option<Bytes>,
}

pub enum Define {
    Alter(Box<Alter>),
    /// Drops the tables with these stored names, which exist.
    Drop(Vec<String>),
}

impl Defining {
    pub fn new(what: Define) -> Defining {
        Defining { what, op: None }
    }

    pub fn run(&mut self, env: &mut Env<'_>) -> Turn {
        match self.resume(env) {
            Ok(()) => {
                env.results.push(StepResult::Done(Done::default()));
                Turn::Done(Ok(()))
            }
            Err(Stop::Pause) => Turn::Yield,
            Err(Stop::Fail(error)) => Turn::Done(Err(*error)),
        }
    }

    fn resume(&mut self, env: &mut Env<'_>) -> Result<(), Stop> {
        loop {
            if self.op.is_none() {
                env.vars.temporary.begin(env.budget)?;
                self.op = self.next(env)?.map(|op| op.encode());
            }
            let Some(op) = &self.op else { break };
            let ids = &env.local.ids;
            env.vars
                .temporary
                .0
                .get_or_insert_with(|| Private::new(ids.anew(ids.is_dense())))
                .apply(op, env.budget)?;
            self.op = None;
            if matches!(self.what, Define::Alter(_)) {
                break;
            }
        }
        env.vars.temporary.0.take_if(|private| private.store.tables(private.store.applied()).is_empty());
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_>) -> Result<Option<Op>, Error> {
        if env.vars.read_only && matches!(self.what, Define::Alter(_)) {
            return Err(crate::ddl::read_only());
        }
        match &mut self.what {
            Define::Drop(names) => Ok(names.pop().and_then(|name| {
                let table = env.vars.temporary.table(&name)?;
                env.vars.temporary.private().txn.discard(table.info.id);
                Some(Op::Drop(op::Drop {
                    name,
                    if_exists: true,
                    along: Vec::new(),
                    unchecked: true,
                    view: false,
                }))
            })),
            Define::Alter(alter) => {
                env.statement()?;
                if let Definition::CreateTable(table) = &alter.0 {
                    let mut planner = Planner {
                        txn: env.txn,
                        store: env.store,
                        databases: env.store,
                        vars: env.vars,
                        ctx: env.ctx,
                    };
                    let def = create::definition(&mut planner, table)?;
                    return match planner.vars.temporary.table(&def.name) {
                        _ if !def.foreign.is_empty() => {
                            crate::bind::refuse(1215, "HY000", "A temporary table cannot have a foreign key")
                        }
                        _ if def.indexes.iter().any(|index| index.fulltext) => crate::bind::refuse(
                            1796,
                            "HY000",
                            "Cannot create FULLTEXT index on temporary InnoDB table",
                        ),
                        None => Ok(Some(Op::Create(def))),
                        Some(_) if table.or_replace => {
                            crate::bind::unsupported("CREATE OR REPLACE of a temporary table that exists")
                        }
                        Some(_) => {
                            planner.excused(table.if_not_exists, Error::TableExists { table: def.name })
                        }
                    };
                }
                let mut private = env.vars.temporary.0.take().expect("a temporary table was found");
                let planned = alter.planned(&mut private.txn, &private.store, env.store, env.vars, env.ctx);
                env.vars.temporary.0 = Some(private);
                planned
            }
        }
    }
}
