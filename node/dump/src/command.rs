//! `plait-node backup`: prints the result of one step as JSON. `plait backup` runs it.

use crate::manifest::{FORMAT, Ids, Manifest};
use crate::source::{NodeLost, Source};
use crate::{cache, compare, files, progress, sql};
use anyhow::{Context, Result, bail};
use clap::Parser;
use plait_base::{Index, Slot};
use plait_host::config::Config;
use plait_host::exit::Exit;
use plait_replica::Services;
use plait_replica::tree::{Answer, Query};
use plait_sql::Client;
use plait_store::Store;
use plait_upgrade::Fresh;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

/// Exit code after a [`NodeLost`]. `plait backup` then asks another node.
const NODE_LOST: i32 = 4;

/// Writes and reads the contents of a backup. `plait backup` runs this.
#[derive(Parser)]
#[command(name = "plait-node backup")]
enum Verb {
    /// Writes the state of the running node with this configuration into an empty directory.
    Dump {
        config: PathBuf,
        dir: PathBuf,
        #[command(flatten)]
        real: RealSources,
    },
    /// Prints the id counters of the running node.
    Ids {
        config: PathBuf,
        #[command(flatten)]
        real: RealSources,
    },
    /// Makes the data directories of new nodes. They are named n1 to n3, beside that of the configuration.
    Load {
        #[command(flatten)]
        from: Contents,
        /// Services that the nodes begin without, because real programs provide them: sql, cache, files.
        #[arg(long, value_delimiter = ',')]
        real: Vec<String>,
    },
    /// Runs the SQL on a new MariaDB server, and writes the files onto a new volume of GlusterFS.
    Fill {
        #[command(flatten)]
        from: Contents,
        /// The server's port.
        #[arg(long)]
        mariadb: Option<u16>,
        /// A mount of the volume.
        #[arg(long)]
        gluster: Option<PathBuf>,
    },
    /// Lists the parts in which two directories differ.
    Compare { one: PathBuf, other: PathBuf },
}

/// The real services that are read in the place of a node.
#[derive(clap::Args)]
struct RealSources {
    /// The port of the node's MariaDB, which is read in the place of the node's store.
    #[arg(long)]
    mariadb: Option<u16>,
    /// All nodes of its Galera cluster, beginning with the one that the application uses.
    #[arg(long, value_name = "NAME=PORT", value_delimiter = ',', value_parser = named_port, requires = "mariadb")]
    galera: Vec<(String, u16)>,
    /// A file of Redis, which is read in the place of the node's cache.
    #[arg(long)]
    redis: Option<PathBuf>,
    /// The node's mount of GlusterFS, which is read in the place of the node's files.
    #[arg(long)]
    gluster: Option<PathBuf>,
}

fn named_port(text: &str) -> Result<(String, u16)> {
    let (name, port) = text.split_once('=').context("write it like n1=4011")?;
    Ok((name.to_owned(), port.parse()?))
}

#[derive(clap::Args)]
struct Contents {
    config: PathBuf,
    dir: PathBuf,
    /// A list as `ids` prints it. No table will give out an id below its counter there.
    #[arg(long)]
    ids: Option<PathBuf>,
}

impl Contents {
    fn floors(&self) -> Result<Vec<Ids>> {
        self.ids.as_ref().map_or(Ok(Vec::new()), |path| Ok(serde_json::from_slice(&std::fs::read(path)?)?))
    }
}

/// Runs the command with the words after the program's name, and returns its exit code.
pub fn main() -> i32 {
    plait_host::alloc::configure();
    plait_host::alloc::mark_working_thread();
    plait_host::sys::keep_files_private();
    match run(Verb::parse_from(std::env::args_os().skip(1))) {
        Ok(result) => {
            println!("{result}");
            0
        }
        Err(error) => {
            eprintln!("{error:#}");
            if error.is::<NodeLost>() || error.downcast_ref().is_some_and(sql::Refused::is_passing) {
                return NODE_LOST;
            }
            let is_disk = error.chain().any(|cause| cause.is::<std::io::Error>());
            if is_disk { Exit::Environment(String::new()) } else { Exit::WrongState(String::new()) }.code()
        }
    }
}

fn now_us() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |span| span.as_micros() as u64)
}

fn read_config(path: &Path) -> Result<Config> {
    let text = std::fs::read_to_string(path).with_context(|| path.display().to_string())?;
    Config::read(&text, &[]).map_err(|why| anyhow::anyhow!("{}: {why}", path.display()))
}

fn client(Config { sql, .. }: &Config) -> Client {
    let user = sql.users.keys().next().cloned().unwrap_or_default();
    Client { user, home: sql.database.clone(), collation: sql.collation, ..Client::default() }
}

fn server(config: &Config, port: u16) -> Result<sql::Server<'_>> {
    let (user, password) = config.sql.users.first_key_value().context("the cluster has no SQL user")?;
    Ok(sql::Server { port, user, password })
}

fn pin(config: &Config) -> Result<Source> {
    let socket = config.listen.admin.strip_prefix(plait_proto::local::SCHEME);
    Source::pin(Path::new(socket.context("the node has no Unix socket for administration (`listen.admin`)")?))
}

fn run(verb: Verb) -> Result<Value> {
    Ok(match verb {
        Verb::Dump { config, dir, real } => {
            let Manifest { position, taken_us, counts, left_out, caveats, .. } =
                dump(&read_config(&config)?, &dir, &real)?;
            json!({ "position": position, "taken_us": taken_us, "counts": counts, "left_out": left_out, "caveats": caveats })
        }
        Verb::Ids { config, real: RealSources { mariadb: None, .. } } => {
            json!(sql::ids(&pin(&read_config(&config)?)?.services()?.store))
        }
        Verb::Ids { config, real: RealSources { mariadb: Some(port), .. } } => {
            let config = read_config(&config)?;
            json!(sql::from_mariadb::ids(
                &mut sql::MariaDb::open(&server(&config, port)?)?,
                &config.sql.database
            )?)
        }
        Verb::Load { from, real } => load(&read_config(&from.config)?, &from.dir, &from.floors()?, &real)?,
        Verb::Fill { from, mariadb, gluster } => {
            let (config, manifest) = (read_config(&from.config)?, Manifest::read(&from.dir)?);
            let mut left_out = Vec::new();
            if let Some(port) = mariadb {
                left_out = sql::fill(&server(&config, port)?, &from.dir, &manifest, &from.floors()?)?;
            }
            if let Some(mount) = gluster {
                left_out.extend(files::mounted::fill(&mount, &from.dir)?);
            }
            json!({ "left_out": left_out })
        }
        Verb::Compare { one, other } => json!(compare::differences(&one, &other, now_us() / 1000)?),
    })
}

fn dump(config: &Config, dir: &Path, real: &RealSources) -> Result<Manifest> {
    if let Some(entry) = std::fs::read_dir(dir).into_iter().flatten().flatten().next() {
        bail!(
            "{} is in the way, and a dump overwrites nothing; name an empty directory",
            entry.path().display()
        );
    }

    let (mariadb, redis, gluster) = (real.mariadb, real.redis.as_deref(), real.gluster.as_deref());
    let mut source = pin(config)?;
    let taken_us = now_us();
    let Services { index, store, cache, files } = source.services()?;
    let mut manifest = Manifest {
        format: FORMAT,
        rules: Some(plait_store::op::RULES),
        cluster: config.cluster.to_string(),
        position: index.0,
        taken_us,
        ..Manifest::default()
    };
    if let (Ok(Answer::Space(space)), _) = files.ask(&Query::Space) {
        progress::begin("copying the files", space.bytes);
    }
    match gluster {
        Some(mount) => (manifest.counts.files, manifest.left_out) = files::mounted::dump(mount, dir)?,
        None => manifest.counts.files = files::dump(&files, &mut source, dir)?,
    }
    drop(source);
    let cache = redis.map_or(Ok(cache), |file| cache::of_redis(file, &mut manifest))?;
    cache::dump(&cache, dir, &mut manifest)?;
    if let Some(port) = mariadb {
        let users: Vec<&str> = config.sql.users.keys().map(String::as_str).collect();
        manifest.database.clone_from(&config.sql.database);
        sql::galera::dump(server(config, port)?, &real.galera, &users, dir, &mut manifest)?;
    } else {
        sql::dump(&mut sql::Engine::new(store, client(config), 0)?, dir, &mut manifest)?;
    }
    manifest.real = [mariadb.map(|_| "sql"), redis.map(|_| "cache"), gluster.map(|_| "files")]
        .into_iter()
        .flatten()
        .map(str::to_owned)
        .collect();
    manifest.write(dir).map(|()| manifest)
}

fn load(config: &Config, dir: &Path, floors: &[Ids], real: &[String]) -> Result<Value> {
    let manifest = Manifest::read(dir)?;
    let is_real = |service| real.iter().any(|it| it == service);
    let node = |slot: &Slot| Config {
        slot: *slot,
        data_dir: config.data_dir.with_file_name(slot.to_string()),
        ..config.clone()
    };
    let nodes: Vec<Config> = Slot::ALL[..config.nodes].iter().map(node).collect();
    nodes.iter().try_for_each(|node| std::fs::create_dir(&node.data_dir)).context("a node's directory")?;
    let copy_first = || {
        nodes[1..]
            .iter()
            .try_for_each(|node| copy(&nodes[0].data_dir, &node.data_dir))
            .context("copying a node")
    };
    let lines = if is_real("files") { Vec::new() } else { files::listing(dir)? };
    // The files mostly wait for the disk, and the SQL for the processor.
    let (files, sql) = std::thread::scope(|scope| {
        let files = scope.spawn(|| {
            files::load(&lines, dir, &nodes[0].data_dir).and_then(|files| copy_first().map(|()| files))
        });
        let store = Store::new(config.limits.store.clone(), 0, plait_sql::compile_check);
        let sql = if is_real("sql") {
            sql::Engine::new(store, client(config), manifest.taken_us).map(|mut engine| {
                engine.use_newest_rules();
                (engine.store, Vec::new())
            })
        } else {
            sql::load(store, client(config), dir, &manifest, floors)
        };
        (files.join().expect("a panic ends the process"), sql)
    });
    let (mut cache, (files, seqno), (store, mut left_out)) = (cache::load(dir, &manifest)?, files?, sql?);
    left_out.extend(manifest.left_out.iter().cloned());
    if is_real("cache") {
        cache = plait_replica::cache::Cache::new(0);
        left_out.extend(cache::not_for_redis(&manifest));
    }
    let notes = serde_json::to_vec(&sql::storage::notes(&store, &manifest, now_us()))?;
    std::fs::write(nodes[0].data_dir.join(plait_base::risk::FILE), notes).context("the declared engines")?;
    let seqno = seqno.max(store.applied());
    let bytes = store.state_bytes() + cache.keyspace().bytes() as u64;
    progress::begin("writing the checkpoints", bytes * nodes.len() as u64);
    let mut fresh = Fresh::of(Services { index: Index(1), store, cache, files }, seqno);
    if config.nodes == 1 {
        fresh.for_one_node();
    }
    let mut written = 0;
    let mut tell = || {
        let before = std::mem::replace(&mut written, progress::bytes_in(&nodes[0].data_dir));
        progress::add(written.saturating_sub(before));
    };
    fresh.write_checkpoint(&nodes[0], &mut |_| tell()).map_err(std::io::Error::other)?;
    copy_first()?;
    nodes.iter().try_for_each(|node| fresh.write_own(node, &mut |_| {})).map_err(std::io::Error::other)?;
    // Freeing each row would only delay the end of the process.
    std::mem::forget(fresh);
    Ok(json!({ "counts": manifest.counts, "left_out": left_out }))
}

/// Copies the entries of a directory that `to` lacks, and syncs them.
fn copy(from: &Path, to: &Path) -> std::io::Result<()> {
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if target.exists() {
            continue;
        } else if entry.file_type()?.is_dir() {
            std::fs::create_dir(&target).and_then(|()| copy(&entry.path(), &target))?;
        } else {
            let bytes = std::fs::copy(entry.path(), &target)?;
            std::fs::File::open(&target)?.sync_all()?;
            progress::add(bytes);
        }
    }
    std::fs::File::open(to)?.sync_all()
}
