//! `plait backup` makes, lists, verifies, restores and thins out backups, and sets their schedule.

use super::files::time;
use crate::cli::Ctx;
use crate::say;
use plait_backup::repository::{Backup, Choice, Repository};
use plait_backup::{create, prune, restore};
use plait_control::backups::{age, period};
use plait_control::events::now_us;
use plait_control::fail::{Code, Res};
use plait_control::text::{self, counted};
use plait_control::{faults, real};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// Number of differences that the text of `verify` lists.
const DIFFERENCES_MAX: usize = 10;

#[derive(Debug, clap::Args)]
pub struct BackupArgs {
    /// A directory, or s3:https://HOST/BUCKET; `create` and `schedule` remember it [default: beside the clusters]
    #[arg(long, global = true, value_name = "ADDRESS")]
    repo: Option<String>,
    /// The file with the repository's key [default: one that the first backup makes]
    #[arg(long, global = true, value_name = "FILE")]
    key_file: Option<PathBuf>,
    #[command(subcommand)]
    verb: BackupVerb,
}

#[derive(Debug, clap::Subcommand)]
enum BackupVerb {
    /// Store the database, the cache and the files as they are at one instant (with --real: each at its own), and the site's code
    Create {
        /// Then remove the backups that the schedule does not keep
        #[arg(long)]
        prune: bool,
    },
    /// List the backups
    #[command(alias = "list")]
    Ls,
    /// Restore a backup into a scratch cluster, and compare the two
    Verify {
        /// An id, or `latest`
        #[arg(default_value = "latest")]
        backup: String,
    },
    /// Make a cluster from a backup, and start it
    Restore {
        /// An id, or `latest`
        backup: String,
        /// The name of the new cluster [default: that of the cluster whose backup it is]
        #[arg(long, value_name = "NAME")]
        into: Option<String>,
        /// First of its 100 ports [default: the next free block, or that of the replaced cluster]
        #[arg(long, value_name = "PORT")]
        port_base: Option<u16>,
        /// Services that real programs provide: sql, cache, files [default: none with --into; a replaced cluster keeps its own]
        #[arg(long, value_name = "SERVICES")]
        real: Option<String>,
        /// Confirm that an existing cluster is stopped and set aside
        #[arg(long)]
        replace: bool,
    },
    /// Remove the backups that the schedule does not keep
    Prune {
        /// Only say why each backup stays or goes
        #[arg(long)]
        dry_run: bool,
    },
    /// Make a backup in each period while the cluster is up, and prune
    Schedule {
        #[arg(long, value_name = "SPAN", value_parser = faults::span, default_value = "1h")]
        every: Duration,
        /// End the schedule
        #[arg(long, conflicts_with = "every")]
        off: bool,
    },
}

pub async fn run(ctx: &Ctx, args: BackupArgs) -> Res<ExitCode> {
    if matches!(args.verb, BackupVerb::Create { .. } | BackupVerb::Schedule { .. }) && !ctx.place.exists() {
        return Err(ctx.place.missing());
    }
    if let BackupVerb::Restore { into, .. } = &args.verb {
        plait_project::moves::may_restore(&ctx.control(), into.as_deref())?;
    }
    let repository =
        &Repository::open(&ctx.control(), &Choice { address: args.repo, key_file: args.key_file })?;
    match args.verb {
        BackupVerb::Create { prune } => make(ctx, repository, prune).await?,
        BackupVerb::Ls => list(ctx, repository).await?,
        BackupVerb::Verify { backup } => return verify(ctx, repository, &backup).await,
        BackupVerb::Restore { backup, into, port_base, real, replace } => {
            let real = real.as_deref().map(real::choice::parse).transpose()?;
            bring_back(
                ctx,
                repository,
                &backup,
                &restore::Options { into, port_base, real, replace, is_for_deploy: false },
            )
            .await?;
        }
        BackupVerb::Prune { dry_run } => thin_out(ctx, repository, dry_run).await?,
        BackupVerb::Schedule { every, off } => {
            let every = (!off).then_some(every);
            let has_new_key = create::schedule(repository, every).await?;
            let is_one_instant = plait_control::service::Services::at(&ctx.place)?.share_one_log();
            ctx.say.result(
                "backup-schedule",
                json!({ "every_s": every.map(|it| it.as_secs()), "is_one_instant": is_one_instant }),
                || match every {
                    None => "No backups are scheduled. Those that exist stay.".to_owned(),
                    Some(every) => format!(
                        "While the cluster is up, a backup is made every {}; {} shows the newest.\n{}{}",
                        period(every.as_secs()),
                        ctx.command("status"),
                        instants(is_one_instant),
                        new_key(repository, has_new_key)
                    ),
                },
            );
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn new_key(repository: &Repository, has_new_key: bool) -> String {
    let advice = "Keep a copy of it on another machine: no backup can be read without it.";
    if has_new_key {
        format!("The key is in {}.\n{advice}\n", repository.whereabouts().1.display())
    } else {
        String::new()
    }
}

fn counts(counts: &Value) -> String {
    let [tables, rows, keys, files] = ["table", "row", "key", "file"]
        .map(|noun| counted(counts[format!("{noun}s")].as_u64().unwrap_or_default(), noun));
    format!("{rows} in {tables}, {keys} and {files}")
}

fn left_out(sentences: &[String]) -> String {
    let head = "A restore brings back all rows and keys, but it leaves this out:\n".to_owned();
    let lines = sentences.iter().map(|sentence| format!("  {sentence}\n"));
    (!sentences.is_empty()).then_some(head).into_iter().chain(lines).collect()
}

/// The sentence for a backup with real services.
fn instants(is_one_instant: bool) -> &'static str {
    if is_one_instant {
        ""
    } else {
        "With real services, the database, the cache and the files are each copied at a different instant.\n"
    }
}

fn cells(backup: &Backup) -> Vec<String> {
    vec![backup.id.clone(), time(backup.taken_us as i64 * 1000), age(now_us(), backup.taken_us)]
}

fn table(last: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let head = ["id", "taken (UTC)", "age"].iter().chain(last).map(ToString::to_string).collect();
    say::table(&std::iter::once(head).chain(rows).collect::<Vec<_>>())
}

async fn make(ctx: &Ctx, repository: &Repository, prunes: bool) -> Res<()> {
    let created = create::create(repository).await?;
    if prunes {
        prune::prune(repository, false).await?;
    }
    ctx.say.result("backup-create", json!(created), || {
        let (bytes, added) = (text::bytes(created.bytes), text::bytes(created.added_bytes));
        let notes: String =
            created.left_out.iter().filter(|it| !created.caveats.contains(it)).chain(&created.caveats).map(|it| format!("  {it}\n")).collect();
        let (id, key) = (&created.backup.id, new_key(repository, created.has_new_key));
        format!(
            "The backup {id} is stored: {}.\nIts size is {bytes}; {added} of that were not in earlier backups.\n{}{notes}{key}",
            counts(&created.counts),
            instants(created.backup.is_one_instant)
        )
    });
    Ok(())
}

async fn list(ctx: &Ctx, repository: &Repository) -> Res<()> {
    let (all, (address, key)) = (repository.list().await?, repository.whereabouts());
    ctx.say.result("backup-ls", json!({ "backups": all, "repository": address, "key_file": key }), || {
        if all.is_empty() {
            return format!(
                "The cluster '{}' has no backup in {address}.\nIf its backups are elsewhere, name that repository with --repo. Make one: {}",
                ctx.place.name,
                ctx.command("backup create")
            );
        }
        format!("{}\nrepository  {address}\nkey         {}", table(&[], all.iter().map(cells)), key.display())
    });
    Ok(())
}

async fn thin_out(ctx: &Ctx, repository: &Repository, dry_run: bool) -> Res<()> {
    let fates = prune::prune(repository, dry_run).await?;
    let one = |(backup, fate): &(Backup, plait_backup::retention::Fate)| json!({ "id": backup.id, "taken_us": backup.taken_us, "stays": fate.stays, "why": fate.why });
    ctx.say.result(
        "backup-prune",
        json!({ "dry_run": dry_run, "backups": fates.iter().map(one).collect::<Value>() }),
        || {
            let rows = fates.iter().map(|(backup, fate)| {
                [cells(backup), vec![if fate.stays { "stays" } else { "goes" }.to_owned(), fate.why.clone()]]
                    .concat()
            });
            let gone = counted(fates.iter().filter(|(_, fate)| !fate.stays).count() as u64, "backup");
            format!(
                "{}\n{} {gone}.",
                table(&["fate", "why"], rows),
                if dry_run { "This would remove" } else { "Removed" }
            )
        },
    );
    Ok(())
}

async fn verify(ctx: &Ctx, repository: &Repository, which: &str) -> Res<ExitCode> {
    let found = restore::verify(repository, which).await?;
    let (id, valid) = (
        &found.backup.id,
        found.differences.is_empty() && found.left_out.iter().all(|it| found.caveats.contains(it)),
    );
    let document = json!({
        "id": id, "valid": valid, "differences": found.differences, "counts": found.counts,
        "restore_s": found.took.as_secs_f64(), "left_out": found.left_out, "caveats": found.caveats,
        "real": found.backup.real, "is_one_instant": found.backup.is_one_instant,
    });
    ctx.say.result("backup-verify", document, || {
        let verdict = match valid {
            true => format!(
                "{} Valid: a cluster from the backup {id} has its {}.",
                ctx.say.tick(),
                counts(&found.counts)
            ),
            false if found.differences.is_empty() => {
                format!("{} Invalid: the backup {id} has broken definitions.", ctx.say.cross())
            }
            false => {
                let some = found.differences.iter().take(DIFFERENCES_MAX).map(|part| format!("\n  {part}"));
                let parts = counted(found.differences.len() as u64, "part");
                format!(
                    "{} Invalid: a cluster from the backup {id} differs in {parts}:{}",
                    ctx.say.cross(),
                    some.collect::<String>()
                )
            }
        };
        format!(
            "{verdict}\n{}{}Restoring it took {}.",
            left_out(&found.left_out),
            instants(found.backup.is_one_instant),
            text::span(found.took)
        )
    });
    Ok(ExitCode::from(if valid { 0 } else { Code::Invalid as u8 }))
}

async fn bring_back(ctx: &Ctx, repository: &Repository, which: &str, options: &restore::Options) -> Res<()> {
    let done = restore::restore(repository, which, options).await?;
    let (name, there, backup) = (&done.place.name, ctx.control().at(done.place.clone()), &done.backup);
    let document = json!({
        "id": backup.id, "taken_us": backup.taken_us, "name": name, "port_base": done.up.cluster.base,
        "took_s": done.took.as_secs_f64(), "aside": done.aside, "has_site": done.has_site, "left_out": done.left_out,
        "real": done.up.cluster.real().into_iter().map(plait_control::cluster::service_word).collect::<Vec<_>>(),
        "is_one_instant": backup.is_one_instant,
    });
    ctx.say.result("backup-restore", document, || {
        let (taken, took) = (time(backup.taken_us as i64 * 1000), text::span(done.took));
        let mut text = format!("The cluster '{name}' is up, as it was at {taken} UTC.  ({took})\n{}\n", instants(backup.is_one_instant));
        if !done.up.cluster.real().is_empty() {
            text += &format!("  real      {}\n", real::programs(&done.up.cluster.real()));
        }
        text += &format!("  SQL       port {}\n", done.up.cluster.block().door());
        if let Some(aside) = &done.aside {
            let aside = text::quoted(&aside.to_string_lossy());
            text += &format!("  replaced  the old cluster is kept; to start it: plait up --name {name} --data-dir {aside} --port-base PORT\n");
        }
        if !done.left_out.is_empty() {
            text += &format!("\n{}", left_out(&done.left_out));
        }
        let site = done.has_site.then(|| format!("    {}", there.command("site up")));
        text + &format!("\n  next: {}{}", there.command("status"), site.unwrap_or_default())
    });
    Ok(())
}
