//! `plait env`: prints addresses and credentials as variables, for a shell or another program.

use crate::cli::Ctx;
use plait_control::fail::Res;
use serde_json::{Map, Value};

pub fn run(ctx: &Ctx) -> Res<()> {
    let variables = plait_control::ops::env::advertised(&ctx.control())?;
    let document: Map<String, Value> =
        variables.iter().map(|(name, value)| ((*name).to_owned(), value.as_str().into())).collect();
    ctx.say.result(
        "env",
        serde_json::json!({ "variables": document, "runs": ctx.place.runs().to_string_lossy() }),
        || {
            variables
                .iter()
                .map(|(name, value)| format!("export {name}='{}'\n", value.replace('\'', "'\\''")))
                .collect()
        },
    );
    Ok(())
}
