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
    host1: String,
    /// The same for n2
    host2: String,
    /// The same for n3
    host3: String,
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
}

pub fn run(ctx: &Ctx, args: HostsArgs) -> Res<()> {
    let HostsArgs { host1, host2, host3, out, dir, program, user, port_base, set } = args;
    let options =
        Options { hosts: [host1, host2, host3], out, directory: dir, program, user, port_base, set };
    let written = hosts::write(&options)?;
    ctx.say.result("hosts", serde_json::json!(written), || {
        let mut rows = vec![["  node", "files", "SQL", "cache", "other nodes"].map(str::to_owned).to_vec()];
        for machine in &written.machines {
            let own = [format!("  {}", machine.node), machine.files.display().to_string()];
            let addresses = ["sql", "cache", "peers"].map(|door| machine.addresses[door].clone());
            rows.push(own.into_iter().chain(addresses).collect());
        }
        format!(
            "{} The files for three machines are in {}. They hold keys and passwords.\n\n{}\n  \
             Clients find their logins in {LOGINS}, and can check the certificate of SQL with {SQL_AUTHORITY}.\n  \
             next: copy plait-node to {} on each machine, and its files to any directory there\n        \
             then run in that directory: sudo sh install.sh --new",
            ctx.say.tick(),
            written.out.display(),
            say::table(&rows),
            options.program,
        )
    });
    Ok(())
}
