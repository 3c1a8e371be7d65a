//! The reasons for which a plan is refused.

use super::SCHEMA;

/// Why a plan file cannot be run.
#[derive(Debug)]
pub enum BadPlan {
    Json(String),
    Schema(String),
    Slot { fault: u32, slot: u8 },
    Times { fault: u32 },
    Single { fault: u32 },
    Load(String),
    Bound { what: &'static str, got: u64, max: u64 },
    Rate { fault: u32 },
    Op { op: u64, why: &'static str },
}

impl std::error::Error for BadPlan {}

impl std::fmt::Display for BadPlan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            BadPlan::Json(why) => write!(f, "not a plan: {why}"),
            BadPlan::Schema(found) => write!(f, "the schema is '{found}', and this build reads '{SCHEMA}'"),
            BadPlan::Slot { fault, slot } => {
                write!(f, "fault {fault} names node {slot}; nodes are 1, 2 and 3, and a link has two ends")
            }
            BadPlan::Rate { fault } => {
                write!(f, "fault {fault} leaves a link no byte a second; what carries nothing is `one_way`")
            }
            BadPlan::Single { fault } => {
                write!(f, "fault {fault} names n2 or n3, and the cluster of a `single` plan has only n1")
            }
            BadPlan::Times { fault } => write!(f, "fault {fault} ends before it begins"),
            BadPlan::Load(kind) => {
                write!(f, "no workload is called '{kind}'; there are {}", crate::workload::names().join(", "))
            }
            BadPlan::Op { op, why } => write!(f, "transaction {op} of the list cannot be made: {why}"),
            BadPlan::Bound { what, got, max } => write!(f, "{what} is {got}, and at most {max} is allowed"),
        }
    }
}
