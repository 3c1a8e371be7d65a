//! `plait project` checks the files of a Magento Cloud project, or writes the demonstration shop as one.

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::Res;
use plait_control::text::{counted, quoted};
use plait_project::check::{self, Check};
use plait_project::files::Remark;
use plait_project::init;
use serde_json::json;
use std::path::PathBuf;

#[derive(Debug, clap::Subcommand)]
pub enum ProjectVerb {
    /// Say what the project's files will start, and which keys have no effect; nothing is run
    Check {
        #[arg(default_value = ".")]
        dir: PathBuf,
    },
    /// Write the demonstration shop as a Git repository with the four branches
    Init { dir: PathBuf },
}

pub fn run(ctx: &Ctx, verb: &ProjectVerb) -> Res<()> {
    match verb {
        ProjectVerb::Check { dir } => {
            let found = check::check(&ctx.place, dir)?;
            ctx.say.result("project-check", json!(found), || report(ctx, &found));
        }
        ProjectVerb::Init { dir } => {
            init::init(dir)?;
            ctx.say.result("project-init", json!({ "dir": dir }), || {
                let dir = quoted(&dir.to_string_lossy());
                format!("The shop is a project in {dir}, on the branch integration.\n\n  next: cd {dir} && plait environment up")
            });
        }
    }
    Ok(())
}

fn report(ctx: &Ctx, found: &Check) -> String {
    let mut last = "";
    let row = |(heading, line): &(&'static str, String)| {
        let is_new = std::mem::replace(&mut last, heading) != *heading;
        vec![format!("  {}", if is_new { heading } else { "" }), line.clone()]
    };
    let starts = say::table(&found.starts.iter().map(row).collect::<Vec<_>>());
    let section = |title: String, remarks: &[Remark]| {
        let lines = remarks.iter().map(|remark| format!("\n  {}: {}", remark.at, remark.text));
        if remarks.is_empty() { String::new() } else { format!("\n\n{title}{}", lines.collect::<String>()) }
    };
    format!(
        "{} The project of the application '{}' can be deployed.\n\n{}{}{}",
        ctx.say.tick(),
        found.application,
        starts.trim_end(),
        section("Without effect here:".to_owned(), &found.unused),
        section(
            ctx.say.warn(&format!("{}:", counted(found.warnings.len() as u64, "warning"))),
            &found.warnings
        )
    )
}
