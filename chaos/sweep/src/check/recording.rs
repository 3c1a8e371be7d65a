//! The checker's whole input from one sweep. Tests replay it without a cluster.

use super::{RowChange, Setting};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A sweep writes its recording to the file that this variable names. It has all values, also logins.
pub(crate) const RECORDING_VARIABLE: &str = "PLAIT_SWEEP_RECORDING";

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Run {
    pub setting: Setting,
    pub changes: Vec<RowChange>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Recording {
    pub references: Vec<Run>,
    /// The first run of each case, by the case's name.
    pub cases: BTreeMap<String, Run>,
}
