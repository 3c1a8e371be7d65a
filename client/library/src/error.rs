//! Errors of transactions, sorted by what the caller may do next.

/// Outcome of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Outcome {
    Yes,
    /// The request was not carried out and never will be.
    No,
    /// The request may have been carried out, or may still be.
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The node refused the transaction. If `retry` is true, another attempt may succeed.
    #[error("{message} (error {code}, SQLSTATE {sqlstate})")]
    Refused { code: u32, sqlstate: String, message: String, retry: bool },
    /// No node could be reached. If a request did arrive at a node, that request could not change any data.
    #[error("no node could be asked: {why}")]
    Unreachable { why: String },
    /// A node got the request and did not answer, or does not know the outcome. Check the data before you retry.
    #[error("the outcome is not known: {why}")]
    Unknown { why: String },
}

impl Error {
    pub fn outcome(&self) -> Outcome {
        match self {
            Error::Refused { .. } | Error::Unreachable { .. } => Outcome::No,
            Error::Unknown { .. } => Outcome::Unknown,
        }
    }

    /// True if the transaction may be retried. False for an unknown outcome, because a retry could apply the
    /// transaction twice.
    pub fn retry(&self) -> bool {
        match self {
            Error::Refused { retry, .. } => *retry,
            Error::Unreachable { .. } => true,
            Error::Unknown { .. } => false,
        }
    }

    /// True if a retry on another node may succeed, because the current node is cut off (1047), too busy (1205)
    /// or unreachable.
    pub(crate) fn elsewhere(&self) -> bool {
        matches!(self, Error::Refused { code: 1047 | 1205, .. } | Error::Unreachable { .. })
    }
}
