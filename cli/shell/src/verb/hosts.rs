//! `plait hosts` writes the files for a cluster on three machines.

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::Res;
use plait_control::ops::hosts::{self, LOGINS, Options, SQL_AUTHORITY};
use plait_control::ports::DEFAULT_BASE;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub struct HostsArgs {
    /// Name or IP address of the machine of n1, under which the other machines and the clients reach it
    #[arg(required_unless_present = "update")]
    host1: Option<String>,
    /// The same for n2
    #[arg(required_unless_present = "update")]
    host2: Option<String>,
    /// The same for n3
    #[arg(required_unless_present = "update")]
    host3: Option<String>,
    /// The directory for the files; it must not exist
    #[arg(long, value_name = "DIR", default_value = "plait-hosts")]
    out: PathBuf,
    /// The node's directory on each machine
    #[arg(long, value_name = "DIR", default_value = "/var/lib/plait")]
    dir: String,
    /// The path of plait-node on each machine
    #[arg(long, value_name = "PATH", default_value = "/usr/local/bin/plait-node")]
    program: String,
    /// The user who runs the node; it is made if a machine lacks it
    #[arg(long, value_name = "NAME", default_value = "plait")]
    user: String,
    /// First of the cluster's 100 ports
    #[arg(long, value_name = "PORT", default_value_t = DEFAULT_BASE)]
    port_base: u16,
    /// Set a key of the nodes' configuration, as in limits.lease=500ms
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Add the files that `plait attach` needs to an existing directory; makes a new admin.key if there is none
    #[arg(long, value_name = "DIR", conflicts_with_all = ["host1", "out", "dir", "program", "user", "port_base", "set"])]
    update: Option<PathBuf>,
}

fn show_update(ctx: &Ctx, written: &[PathBuf]) {
    ctx.say.result("hosts-update", serde_json::json!({ "written": written }), || {
        if written.is_empty() {
            return "The directory lacks nothing, and is unchanged.".to_owned();
        }
        let files: String = written.iter().map(|path| format!("  {}\n", path.display())).collect();
        format!(
            "{} These files were written:\n{files}\n  \
             next: let the machines reach each other at the ports of `listen.tunnel` in node.toml\n        \
             then on one after the other: copy plait-node and its files, and run sudo sh install.sh",
            ctx.say.tick()
        )
    });
}

pub fn run(ctx: &Ctx, args: HostsArgs) -> Res<()> {
    let HostsArgs { host1, host2, host3, out, dir, program, user, port_base, set, update } = args;
    if let Some(dir) = update {
        return hosts::update(&dir).map(|written| show_update(ctx, &written));
    }
    let hosts = [host1, host2, host3].map(Option::unwrap_or_default);
    let options = Options { hosts, out, directory: dir, program, user, port_base, set };
    let written = hosts::write(&options)?;
    ctx.say.result("hosts", serde_json::json!(written), || {
        let mut rows = vec![["  node", "files", "SQL", "cache", "other nodes", "tunnel"].map(str::to_owned).to_vec()];
        for machine in &written.machines {
            let own = [format!("  {}", machine.node), machine.files.display().to_string()];
            let addresses = ["sql", "cache", "peers", "tunnel"].map(|door| machine.addresses[door].clone());
            rows.push(own.into_iter().chain(addresses).collect());
        }
        format!(
            "{} The files for three machines are in {}. They hold keys and passwords.\n\n{}\n  \
             Clients find their logins in {LOGINS}, and can check the certificate of SQL with {SQL_AUTHORITY}.\n  \
             next: copy plait-node to {} on each machine, and its files to any directory there\n        \
             then run in that directory: sudo sh install.sh --new\n        \
             then here: plait attach {}",
            ctx.say.tick(),
            written.out.display(),
            say::table(&rows),
            options.program,
            plait_control::text::quoted(&written.out.to_string_lossy()),
        )
    });
    Ok(())
}
