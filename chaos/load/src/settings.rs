//! Settings of a workload, with their defaults.

/// Isolation level of the transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

impl Isolation {
    pub const ALL: [Isolation; 3] =
        [Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable];

    /// Name of the level in SQL.
    pub fn sql(self) -> &'static str {
        match self {
            Isolation::ReadCommitted => "READ COMMITTED",
            Isolation::RepeatableRead => "REPEATABLE READ",
            Isolation::Serializable => "SERIALIZABLE",
        }
    }

    /// Name of the level on the command line.
    pub fn word(self) -> &'static str {
        match self {
            Isolation::ReadCommitted => "read-committed",
            Isolation::RepeatableRead => "repeatable-read",
            Isolation::Serializable => "serializable",
        }
    }

    pub fn parse(word: &str) -> Option<Isolation> {
        Isolation::ALL.into_iter().find(|level| level.word() == word)
    }
}

/// How a key is chosen among the active ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Choice {
    Uniform,
    /// The first key is chosen twice as often as the second, three times as often as the third, and so on.
    Zipf,
}

/// Lock mode for the reads in a read-modify-write transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lock {
    ForUpdate,
    Plain,
    /// Each transaction chooses one of the other two modes.
    Mixed,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    pub isolation: Isolation,
    /// Number of keys in use at the same time, at least 2. For the bank: number of accounts.
    pub keys: u64,
    /// Number of rows that form the counter. With 1, all clients write the same row.
    pub counters: u64,
    /// Number of writes after which a key is replaced, so that lists stay short.
    pub writes_per_key: u64,
    /// Largest number of reads and writes in a transaction.
    pub ops_max: u64,
    pub choice: Choice,
    /// Share of operations that only read, in thousandths. Some workloads ignore it.
    pub read_per_mille: u64,
    /// Lock mode of bank transfers. Below REPEATABLE READ, transfers always lock, because another transaction may
    /// change the balance between the read and the write.
    pub lock: Lock,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            isolation: Isolation::RepeatableRead,
            keys: 10,
            counters: 1,
            writes_per_key: 32,
            ops_max: 4,
            choice: Choice::Zipf,
            read_per_mille: 500,
            lock: Lock::Mixed,
        }
    }
}
