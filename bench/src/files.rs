//! Measures the shared files: their speed beside another file system in one run, and the memory that they cost.
//!
//! All contents differ, so that storing equal chunks once gains nothing.

mod memory;

use crate::calibrate::{self, Calibrator};
use crate::median;
use plait_cli::cli::Ctx;
use plait_cli::say;
use plait_control::account;
use plait_control::fail::{Fail, Res};
use serde_json::json;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

const ASK_MAX: Duration = Duration::from_secs(2);
const SMALL_BYTES: usize = 4096;
const BLOCK_BYTES: usize = 1 << 20;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// A directory of another file system, which is measured in turns; bench/peers/gluster.sh mounts one
    #[arg(long, value_name = "DIR")]
    peer: Option<PathBuf>,
    /// Number of small files in a round [default: 2000; with --memory: 50000]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    files: Option<u32>,
    /// Size of the large file, in MiB
    #[arg(long, default_value_t = 128, value_parser = clap::value_parser!(u32).range(1..=4096))]
    mib: u32,
    /// Number of clients that share the small files; each has a directory of its own
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=256))]
    clients: u32,
    /// Number of rounds; the median is shown
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Measure the nodes' memory for a log file and for small files, instead of speeds; needs a new cluster
    #[arg(long, conflicts_with = "peer")]
    memory: bool,
    /// Number of lines of that log file
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    lines: u32,
}

pub async fn run(ctx: &Ctx, args: &Args) -> Res<ExitCode> {
    let [first, ..] = account::all(&ctx.place, ASK_MAX).await;
    let Some(mount) = first.status().and_then(|it| it.files_mounted_at.clone()) else {
        let why = first
            .status()
            .and_then(|it| it.files_not_mounted_because.clone())
            .unwrap_or_else(|| first.why_not());
        return Err(Fail::state("n1 has not mounted the files", why).next(ctx.command("doctor")));
    };
    let own = Path::new(&mount).join("var");
    if args.memory {
        memory::run(ctx, &own, args.lines, args.files.unwrap_or(50_000)).await?;
    } else {
        speeds(ctx, args, &own)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// A directory for one measurement. Dropping the value removes it.
pub(crate) struct Scratch(pub PathBuf);

impl Scratch {
    pub fn inside(parent: &Path) -> Res<Scratch> {
        let path = parent.join(format!("plait-bench-{}", std::process::id()));
        fs::create_dir(&path).map_err(|error| Fail::file("create", &path, &error))?;
        Ok(Scratch(path))
    }

    fn failed(&self) -> impl Fn(io::Error) -> Fail {
        |error| Fail::file("use", &self.0, &error)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn random(bytes: usize) -> io::Result<Vec<u8>> {
    let mut content = vec![0; bytes];
    getrandom::fill(&mut content).map_err(|why| io::Error::other(why.to_string()))?;
    Ok(content)
}

fn timed(work: impl FnOnce() -> io::Result<()>) -> io::Result<Duration> {
    let began = Instant::now();
    work().map(|()| began.elapsed())
}

fn read_back(path: &Path, content: &[u8]) -> io::Result<()> {
    let is_same = fs::read(path)? == content;
    is_same.then_some(()).ok_or_else(|| io::Error::other("a file has other bytes than were written"))
}

/// The steps of a round. The last two count mebibytes, and the others count files.
const STEPS: [&str; 7] = ["create", "stat", "read", "rename", "delete", "write and sync, MiB", "read, MiB"];

/// Work on one small file, given its path and its content.
type Work = dyn Fn(&Path, &[u8]) -> io::Result<()> + Sync;

fn round(dir: &Path, files: usize, mib: usize, clients: usize) -> io::Result<[Duration; STEPS.len()]> {
    let (small, large) = (random(files * SMALL_BYTES)?, random(mib * BLOCK_BYTES)?);
    (0..clients).try_for_each(|client| fs::create_dir(dir.join(client.to_string())))?;
    let paths: Vec<PathBuf> = (0..files).map(|n| dir.join(format!("{}/{n}", n % clients))).collect();
    let share = |client: usize, work: &Work| {
        let mut own = paths.iter().zip(small.chunks(SMALL_BYTES)).skip(client).step_by(clients);
        own.try_for_each(|(path, content)| work(path, content))
    };
    let each = |work: &Work| {
        timed(|| {
            std::thread::scope(|scope| {
                let all: Vec<_> =
                    (0..clients).map(|client| scope.spawn(move || share(client, work))).collect();
                all.into_iter().try_for_each(|client| client.join().expect("a client does not panic"))
            })
        })
    };
    let path = dir.join("large");
    Ok([
        each(&|path, content| fs::write(path, content))?,
        each(&|path, _| fs::metadata(path).map(drop))?,
        each(&read_back)?,
        each(&|path, _| fs::rename(path, path.with_extension("moved")))?,
        each(&|path, _| fs::remove_file(path.with_extension("moved")))?,
        timed(|| {
            let mut file = File::create(&path)?;
            large.chunks(BLOCK_BYTES).try_for_each(|block| file.write_all(block))?;
            file.sync_all()
        })?,
        timed(|| read_back(&path, &large))?,
    ])
}

fn speeds(ctx: &Ctx, args: &Args, own: &Path) -> Res<()> {
    let (files, mib) = (args.files.unwrap_or(2000), args.mib);
    let places: Vec<&Path> = [own].into_iter().chain(args.peer.as_deref()).collect();
    let mut times = vec![Vec::new(); places.len()];
    let calibrator = Calibrator::start();
    for _ in 0..args.rounds {
        for (place, times) in places.iter().zip(&mut times) {
            let scratch = Scratch::inside(place)?;
            let timed = round(&scratch.0, files as usize, mib as usize, args.clients as usize);
            times.push(timed.map_err(scratch.failed())?);
        }
    }
    let machine = calibrate::verdict(calibrator.p99());
    let rate = |place: usize, step: usize| {
        let mut of_step: Vec<Duration> = times.get(place)?.iter().map(|round| round[step]).collect();
        let amount = if STEPS[step].ends_with("MiB") { mib } else { files };
        Some(f64::from(amount) / median(&mut of_step).as_secs_f64())
    };
    let rates: Vec<_> = (0..STEPS.len()).map(|step| (STEPS[step], rate(0, step), rate(1, step))).collect();
    let steps: Vec<_> = rates
        .iter()
        .map(|(step, plait, peer)| json!({ "step": step, "plait_per_s": plait, "peer_per_s": peer }))
        .collect();
    ctx.say.result("bench", json!({ "what": "files", "steps": steps, "machine": machine }), || {
        let show = |rate: Option<f64>| rate.map_or("-".to_owned(), |rate| say::count(rate.round() as u64));
        let mut rows = vec![["each second", "Plait", "peer", "ratio"].map(str::to_owned).to_vec()];
        rows.extend(rates.iter().map(|&(step, plait, peer)| {
            let ratio =
                plait.zip(peer).map_or("-".to_owned(), |(plait, peer)| format!("{:.2}", plait / peer));
            vec![step.to_owned(), show(plait), show(peer), ratio]
        }));
        format!("{}The machine was {machine}.\n", say::table(&rows))
    });
    Ok(())
}
