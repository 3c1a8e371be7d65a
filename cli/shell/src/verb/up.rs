//! `plait up` starts a cluster, and shows how to reach it.

use crate::cli::{Ctx, UpArgs};
use crate::say;
use plait_control::cluster::{Login, service_word};
use plait_control::exposure::Exposure;
use plait_control::fail::{Fail, Res};
use plait_control::ops::up::{self, Up};
use plait_control::ports::Block;
use plait_control::slot::Slot;
use plait_control::text::quoted;
use seed::Seed;
use std::path::PathBuf;

mod foreground;
pub(crate) mod image;
pub(crate) mod seed;

pub async fn run(ctx: &Ctx, args: &UpArgs) -> Res<()> {
    start(ctx, args, Seed::default(), Vec::new()).await
}

/// A start whose seed data are loaded.
pub(crate) struct Prepared {
    pub options: up::Options,
    pub is_foreground: bool,
    client_user: Option<&'static str>,
}

impl Prepared {
    /// Starts the cluster if it is down, and keeps it until a signal comes or it is stopped.
    pub(crate) async fn in_foreground(&self, ctx: &Ctx) -> Res<()> {
        Box::pin(foreground::in_foreground(ctx, &self.options, self.client_user)).await
    }
}

/// Loads the seed data into a new cluster. `defaults` are settings for this start, unless `args` have the same keys.
pub(crate) async fn prepare(
    ctx: &Ctx,
    args: &UpArgs,
    mut seed: Seed,
    mut defaults: Vec<String>,
) -> Res<Prepared> {
    let mut options = args.options();
    // The variable names the ports of the user's own cluster. A lab's cluster keeps its own.
    options.port_base = options.port_base.filter(|_| !ctx.place.lab().exists());

    let key_of = |flag: &str| flag.split('=').next().unwrap_or_default().trim().to_owned();
    defaults.retain(|flag| options.set.iter().all(|own| key_of(own) != key_of(flag)));
    options.once.splice(..0, defaults);

    seed.dir = args.init_dir.as_ref().filter(|dir| !dir.is_empty()).map(PathBuf::from);
    if let Some(ids) = &args.init_ids {
        seed.birth.has_consecutive_ids = ids == "consecutive";
    }

    Box::pin(seed.plant(ctx, &options)).await?;
    Ok(Prepared { options, is_foreground: args.foreground, client_user: seed.client_user })
}

async fn start(ctx: &Ctx, args: &UpArgs, seed: Seed, defaults: Vec<String>) -> Res<()> {
    let prepared = prepare(ctx, args, seed, defaults).await?;
    if prepared.is_foreground {
        return prepared.in_foreground(ctx).await;
    }
    show(ctx, up::up(&ctx.control(), &prepared.options, None).await?)
}

/// Shows the cluster. Fails if one of its nodes can't be used.
pub(crate) fn show(ctx: &Ctx, up: Up) -> Res<()> {
    let took = up.took;
    let block = up.cluster.block();
    let Login { user, password, database } = &up.login;
    let name = &ctx.place.name;
    let exposure = Exposure::of(&ctx.place);
    let Exposure { address, host } = &exposure;
    let slots = up.cluster.slots();
    let each = |port: fn(Block, Slot) -> u16| slots.iter().map(|slot| port(block, *slot)).collect::<Vec<_>>();
    let document = serde_json::json!({
        "name": name,
        "id": up.cluster.id,
        "took_s": took.as_secs_f64(),
        "already_up": up.already,
        "data_dir": ctx.place.dir(),
        "port_base": up.cluster.base,
        "sql": { "host": host, "front_door": block.door(), "nodes": each(Block::sql),
                 "user": user, "password": password, "database": database },
        "admin_http": each(Block::http),
        "grpc": each(Block::grpc),
        "supervisor_pid": up.view.process.pid,
        "pids": up.view.nodes.iter().map(|node| node.pid).collect::<Vec<_>>(),
        "real": up.cluster.real().into_iter().map(service_word).collect::<Vec<_>>(),
        "pss_bytes": up.pss_bytes,
        "files": up.files.as_ref().ok(),
        "console": up.console.as_ref().ok(),
    "faults": up.view.faults.len(),
        "unusable": up.out.as_ref().map(Fail::json),
    });
    ctx.say.result("up", document, || {
        let verb = match (&up.out, up.already) {
            (Some(_), _) => "is up, but only two of its three nodes serve",
            (None, true) => "was up already, and all nodes answer",
            (None, false) if slots.len() == 1 => "is up, with one node; nothing is redundant",
            (None, false) => "is up",
        };
        // Even root may be unable to see the memory of another user's processes.
        let memory = (up.pss_bytes > 0).then(|| format!(", {} for all processes", say::bytes(up.pss_bytes)));
        let mut text = format!(
            "{}  ({}{})\n\n",
            ctx.say.strong(&format!("Cluster '{name}' {verb}.")),
            say::span(took),
            memory.unwrap_or_default()
        );
        let mut ports = block.table();
        ports.iter_mut().for_each(|row| row.truncate(2 + slots.len()));
        text.push_str(&say::table(&ports));
        // The output of a service goes to a log.
        let password = if exposure.is_local() { password } else { "" };
        text.push_str(&match exposure.is_local() {
            true => format!("\n  all on 127.0.0.1; user {user}, password {password}, database {database}\n"),
            false => format!(
                "\n  on {address} as {host}, but /metrics on 127.0.0.1; user {user}, database {database}\n"
            ),
        });
        for (door, port) in plait_control::ports::further(&ctx.place) {
            text.push_str(&format!("  also    the {} on port {port}\n", door.title));
        }
        if !up.cluster.real().is_empty() {
            let programs = plait_control::real::programs(&up.cluster.real());
            text.push_str(&format!("  real    {programs}; gRPC and /metrics are about Plait's own nodes\n"));
        }
        text.push_str(&match &up.files {
            Ok(place) if slots.len() == 1 => format!("  files   {place}\n"),
            Ok(place) => format!("  files   {place}, and the same for the other nodes\n"),
            Err(why) => format!("  files   not mounted: {why}\n          {}\n", ctx.command("files ls")),
        });
        text.push_str(&match &up.console {
            Ok(address) if plait_control::exposure::is_in_image() && !exposure.is_local() => {
                let published = address.replacen(&format!("//{host}:"), "//127.0.0.1:", 1);
                format!("  console {address}\n          or, with that port published: {published}\n")
            }
            Ok(address) => format!("  console {address}\n"),
            Err(fail) => {
                format!("  console not started: {}\n", fail.why.lines().next().unwrap_or(&fail.what))
            }
        });
        text.push_str(&format!("  data    {}\n", ctx.place.dir().display()));
        text.push_str(&format!(
            "  client  mariadb -h {host} -P {} -u {} {} {}\n",
            block.door(),
            quoted(user.as_ref()),
            quoted(&format!("-p{password}")),
            quoted(database.as_ref())
        ));
        if !up.view.faults.is_empty() {
            text.push_str(&format!(
                "  faults  {}; undo them: {}\n",
                up.view.faults.len(),
                ctx.command("heal")
            ));
        }
        if plait_control::ops::rotate::is_unfinished(&ctx.place) {
            return text + &format!("  next    finish the rolling restart: {}", ctx.command("rotate"));
        }
        text.push_str(&format!(
            "  next    {}    {}    plait lab ls    {}",
            ctx.command("status"),
            ctx.command(if slots.len() == 1 { "sql" } else { "drill" }),
            ctx.command("down")
        ));
        text
    });
    up.out.map_or(Ok(()), Err)
}
