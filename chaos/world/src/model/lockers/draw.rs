//! Draws the jobs of `lockers`. Each seed uses only some kinds of statement, so that one conflict seldom hides another.

use super::action::{Action, Column, Form, ITEM_TABLES, ITEMS, KINDS, OnDuplicate, SHIFT, Search, VISITORS};
use plait_base::Draws;
use plait_store::conflicts::LockMode;

const LEVELS: [&str; 5] =
    ["READ COMMITTED", "REPEATABLE READ", "REPEATABLE READ", "REPEATABLE READ", "SERIALIZABLE"];
const COLUMNS: [Column; 6] =
    [Column::Id, Column::Id, Column::Id, Column::Unique, Column::Kind, Column::Unkeyed];
const FORMS: [Form; 8] = [
    Form::Plain,
    Form::Plain,
    Form::Plain,
    Form::View,
    Form::SkipLocked,
    Form::NoWait,
    Form::First,
    Form::Last,
];
const ON_DUPLICATE: [OnDuplicate; 5] =
    [OnDuplicate::Fail, OnDuplicate::Ignore, OnDuplicate::Update, OnDuplicate::Keep, OnDuplicate::Replace];
/// Ways to lock `item`. If it is named twice, the stronger mode counts.
const TABLE_LOCKS: [(&str, LockMode); 6] = [
    ("shop.item READ", LockMode::TableRead),
    ("shop.shelf READ", LockMode::TableRead),
    ("shop.item WRITE, shop.item t WRITE, shop.item s WRITE", LockMode::TableWrite),
    ("shop.shelf WRITE", LockMode::TableWrite),
    ("shop.item WRITE, shop.item t WRITE, shop.item AS s READ", LockMode::TableWrite),
    ("shop.shelf READ, shop.item WRITE, shop.item t WRITE, shop.item s WRITE", LockMode::TableWrite),
];
/// The number of the arms of [`Generator::action`].
const ACTIONS: u64 = 12;

/// One request of a client.
#[derive(Debug, Clone)]
pub enum Step {
    /// Sets the isolation level, and `innodb_snapshot_isolation`.
    Settings(&'static str, bool),
    Begin,
    Run(Action),
    /// A statement between a savepoint and the rollback to it.
    Undone(Action),
    /// A statement that is a transaction of its own.
    Alone(Action),
    Commit,
    Rollback,
    GetLock,
    ReleaseLock,
    /// One of the [`TABLE_LOCKS`].
    LockTable(&'static str, LockMode),
    UnlockTables,
    /// A statement whose answer shows no lock.
    Other(String),
    /// Counts the rows of this table whose parent is missing.
    Orphans(String),
}

pub struct Generator {
    actions: Vec<u64>,
    /// The ids are below this.
    items: i64,
    pub has_children: bool,
    pub item_table: &'static str,
    /// The shares of the jobs that take a named lock, lock a table, add a foreign key, and move a visitor.
    names_per_mille: u64,
    tables_per_mille: u64,
    definitions_per_mille: u64,
    visits_per_mille: u64,
}

impl Generator {
    pub fn new(seed: u64) -> Generator {
        let draws = &mut Draws::new(seed, "model.lockers", 0);
        let has_children = draws.chance(650);
        let kinds = if has_children { ACTIONS } else { ACTIONS - 1 };
        let share = *draws.pick(&[400, 600, 1000]);

        let mut actions: Vec<u64> = (0..kinds).filter(|_| draws.chance(share)).collect();
        actions.extend([0, 1, 7, kinds - 1]);
        Generator {
            actions,
            items: *draws.pick(&[ITEMS / 2, ITEMS]),
            has_children,
            item_table: draws.pick::<&str>(&ITEM_TABLES),
            names_per_mille: *draws.pick(&[0, 100, 300]),
            tables_per_mille: *draws.pick(&[0, 0, 30, 150]),
            definitions_per_mille: *draws.pick(&[0, 0, 60]),
            visits_per_mille: *draws.pick(&[0, 0, 300]),
        }
    }

    /// Draws the steps of the transaction with this number.
    pub fn job(&self, txn: i64, draws: &mut Draws) -> Vec<Step> {
        let mut steps = vec![Step::Settings(draws.pick::<&str>(&LEVELS), draws.chance(700))];
        if draws.chance(self.definitions_per_mille) {
            steps.extend(new_foreign_key(txn));
        } else if draws.chance(self.tables_per_mille) {
            let (tables, mode) = *draws.pick(&TABLE_LOCKS);
            // The holder may use no other table.
            let own = match (mode == LockMode::TableWrite).then(|| self.action(draws)) {
                None | Some(Action::Copy(_) | Action::Child(..) | Action::Receipt | Action::Read(_)) => {
                    Step::Other("SELECT COUNT(*) FROM shop.item".to_owned())
                }
                Some(action) => Step::Alone(action),
            };
            steps.extend([Step::LockTable(tables, mode), own, Step::UnlockTables]);
        } else if draws.chance(self.visits_per_mille) {
            steps.extend(visit(VISITORS + 2 * txn, kind(draws)).map(Step::Alone));
        } else if self.has_children && draws.chance(20) {
            steps.push(Step::Orphans("part".to_owned()));
        } else if draws.chance(250) {
            steps.extend((0..draws.between(1, 3)).map(|_| Step::Alone(self.action(draws))));
        } else {
            steps.extend(self.transaction(draws));
        }
        steps
    }

    /// It may only lock, only write, or also read. Its named lock can come after its first statements.
    fn transaction(&self, draws: &mut Draws) -> Vec<Step> {
        let mut steps = Vec::new();
        for _ in 0..*draws.pick(&[1, 1, 2, 2, 3]) {
            let action = self.action(draws);
            steps.push(if draws.chance(100) { Step::Undone(action) } else { Step::Run(action) });
            steps.extend(self.inverse(action, draws).filter(|_| draws.chance(200)).map(Step::Run));
        }

        let locked_row = draws.chance(250).then(|| self.id(draws) / 2 * 2);
        let takes_name = draws.chance(self.names_per_mille);
        let extras = [
            draws.chance(600).then_some(Step::Run(Action::Receipt)),
            draws.chance(500).then_some(Step::Run(Action::Read(locked_row))),
            takes_name.then_some(Step::GetLock),
        ];
        for step in extras.into_iter().flatten() {
            steps.insert(draws.between(0, steps.len() as u64) as usize, step);
        }

        steps.insert(0, Step::Begin);
        steps.push(if draws.chance(50) { Step::Rollback } else { Step::Commit });
        steps.extend(takes_name.then_some(Step::ReleaseLock));
        steps
    }

    /// A statement that may take back the change of this one, or changes the row that it has locked.
    fn inverse(&self, action: Action, draws: &mut Draws) -> Option<Action> {
        Some(match action {
            Action::Insert { id, .. } if draws.chance(500) => Action::Delete(Search::one(Column::Id, id)),
            Action::Insert { id, .. } | Action::Move { id, .. } => Action::Move { id, kind: kind(draws) },
            Action::Delete(search) => {
                Action::Insert { id: search.low % SHIFT, kind: kind(draws), how: OnDuplicate::Fail }
            }
            Action::Update { search, .. } if draws.chance(500) => {
                Action::Lock(search, LockMode::Exclusive, Form::Plain)
            }
            Action::Update { search, by } => Action::Update { search, by: -by },
            Action::Lock(search, ..) => Action::Update { search, by: 1 },
            Action::Rekey(_) => action,
            _ => return None,
        })
    }

    fn action(&self, draws: &mut Draws) -> Action {
        let (id, search) = (self.id(draws), self.search(draws));
        let unique = id + SHIFT * i64::from(draws.chance(250));
        // Without a key, a LIMIT ends no scan.
        let form = if search.column == Column::Unkeyed { Form::Plain } else { *draws.pick(&FORMS) };

        match draws.pick(&self.actions) {
            0 => Action::Lock(search, LockMode::Exclusive, form),
            1 => Action::Lock(search, LockMode::Shared, form),
            2 => Action::Poll { search, is_query: draws.chance(500) },
            3 => Action::Copy(search),
            4 => Action::Update { search, by: *draws.pick(&[1, 1, 0]) },
            5 => Action::Move { id, kind: kind(draws) },
            6 if draws.chance(500) => Action::Rekey(id),
            6 => Action::Collide(unique),
            7 if draws.chance(350) => Action::Delete(Search::one(Column::Id, id | 1)),
            7 | 8 => Action::Insert {
                id: id | i64::from(draws.chance(600)),
                kind: kind(draws),
                how: *draws.pick(&ON_DUPLICATE),
            },
            9 => Action::Delete(search),
            10 if draws.chance(500) => Action::Join { id, source: self.id(draws) / 2 * 2 },
            10 => Action::Derive { id: id | 1, kind: kind(draws), source: self.id(draws) / 2 * 2 },
            _ if draws.chance(500) => Action::Child(Column::Id, id),
            _ => Action::Child(Column::Unique, unique),
        }
    }

    fn id(&self, draws: &mut Draws) -> i64 {
        draws.below(self.items as u64) as i64
    }

    fn search(&self, draws: &mut Draws) -> Search {
        let column = *draws.pick(&COLUMNS);
        let low = match column {
            Column::Kind => kind(draws),
            Column::Unique if draws.chance(200) => self.id(draws) + SHIFT,
            _ => self.id(draws),
        };
        Search { column, low, high: low + *draws.pick(&[0, 0, 0, 1, 3]) }
    }
}

fn kind(draws: &mut Draws) -> i64 {
    draws.below(KINDS as u64) as i64
}

/// Lets a row pass through one value of `k` by two additions, which go into the log as statements.
fn visit(id: i64, kind: i64) -> [Action; 4] {
    [
        Action::Place(id, true),
        Action::Visit { id, by: kind + 1, kind },
        Action::Visit { id, by: -kind - 1, kind: -1 },
        Action::Place(id, false),
    ]
}

/// Adds a foreign key while other transactions delete its parents.
fn new_foreign_key(txn: i64) -> Vec<Step> {
    let name = format!("note{txn}");
    vec![
        Step::Other(format!("CREATE TABLE shop.{name} (id INT PRIMARY KEY, u INT)")),
        // At this level, the copy locks nothing.
        Step::Settings(LEVELS[0], true),
        Step::Other(format!("INSERT INTO shop.{name} SELECT id, NULL FROM shop.item")),
        Step::Other(format!(
            "ALTER TABLE shop.{name} ADD FOREIGN KEY (id) REFERENCES shop.item (id) ON DELETE CASCADE"
        )),
        Step::Other("DO SLEEP(0.05)".to_owned()),
        Step::Orphans(name.clone()),
        Step::Other(format!("DROP TABLE shop.{name}")),
    ]
}
