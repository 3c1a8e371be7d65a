//! `plait compare` runs one trial twice, on Plait's services and on the real ones.
//!
//! Each side gets a cluster of its own, which is removed afterwards. They run one after the other, so neither slows the
//! other. Each step is a command of `plait`, so a side is what a person would get by typing the same.

pub mod table;

use plait_control::context::{Context, Step};
use plait_control::fail::{Code, Fail, Res};
use plait_control::home::{self, Place};
use plait_control::operation::{self, Run, Stored, Title, Undo};
use plait_control::ops::down;
use plait_control::ports::{self, BLOCK, DEFAULT_BASE};
use plait_control::{events, programs};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, BufReader};

/// The names of the two sides, in directories and in JSON.
pub const SIDES: [&str; 2] = ["plait", "real"];

#[derive(Debug, Clone)]
pub struct Options {
    /// The trial's command, without the word `plait`.
    pub trial: Vec<String>,
    /// The services that are real on the second side, as `--real` takes them.
    pub real: String,
    /// Settings of Plait's side, as `KEY=VALUE`.
    pub set: Vec<String>,
    /// True if both sides begin as copies of the context's cluster. Otherwise they begin empty.
    pub copies: bool,
    pub has_site: bool,
    pub port_base: Option<u16>,
}

pub struct Compared {
    /// For each workload, the verdicts of the two sides.
    pub pairs: Vec<[Value; 2]>,
    pub report: PathBuf,
}

/// Removes the cluster of one side.
#[derive(Debug, Serialize, Deserialize)]
pub struct Discard(String);

impl Stored for Discard {
    const NAME: &str = "comparison";
    const OUTLIVES_CLUSTER: bool = true;
}

impl Undo for Discard {
    async fn undo(self, ctx: &Context) -> Res<String> {
        let ctx = ctx.at(Place::new(ctx.place.home.clone(), &self.0)?).silent();
        if ctx.place.exists() || ctx.place.run().exists() {
            down::down(&ctx, true).await?;
        }
        Ok(String::new())
    }
}

/// Runs a command of `plait` on the cluster `name`, and returns its document. A verdict is no failure.
async fn plait(run: &Run<'_>, step: &Step<'_>, name: &str, words: &[String]) -> Res<Value> {
    let (place, what) = (&run.ctx.place, format!("`plait {}`", words.join(" ")));
    let mut command = tokio::process::Command::new(programs::sibling("plait")?);
    command
        .args(["--json", "--progress", "plain", "--color", "never", "--name", name, "--data-dir"])
        .arg(&place.home);
    command
        .args(words)
        .env_remove("PLAIT_PORT_BASE")
        .env_remove(operation::BREAK)
        .stdin(operation::input(place)?);
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn();
    let mut child = child.map_err(|e| Fail::unfit(format!("can't run {what}"), e.to_string()))?;
    let (mut lines, mut said) =
        (BufReader::new(child.stderr.take().expect("it is piped")).lines(), String::new());
    let listen = async {
        while let Ok(Some(line)) = lines.next_line().await {
            step.now(&line);
            said = line;
        }
    };
    let (ended, ()) = tokio::join!(child.wait_with_output(), listen);
    let document = ended.ok().and_then(|ended| serde_json::from_slice::<Value>(&ended.stdout).ok());
    let document = document.ok_or_else(|| Fail::state(format!("{what} has ended without a result"), said))?;
    if document["schema"] != "plait.error/1" {
        return Ok(document);
    }
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let code = serde_json::from_value(document["kind"].clone()).unwrap_or(Code::WrongState);
    // Advice about the side's own cluster is of no use, because that is removed.
    let next =
        document["next"].as_array().into_iter().flatten().map(text).filter(|next| !next.contains("compare-"));
    Err(Fail {
        next: next.collect(),
        ..Fail::new(code, format!("{what}: {}", text(&document["what"])), text(&document["why"]))
    })
}

fn words(all: &[&str]) -> Vec<String> {
    all.iter().map(|word| (*word).to_owned()).collect()
}

/// Moves the directory of a verdict out of its cluster.
fn keep(mut verdict: Value, to: &Path) -> Res<Value> {
    let from = PathBuf::from(verdict["run"].as_str().unwrap_or_default());
    std::fs::rename(&from, to).map_err(|e| Fail::file("move", &from, &e))?;
    for name in ["run", "out", "report"] {
        if let Some(inner) = verdict[name].as_str().and_then(|path| Path::new(path).strip_prefix(&from).ok())
        {
            verdict[name] = to.iter().chain(inner).collect::<PathBuf>().to_string_lossy().into();
        }
    }
    home::write(&to.join("verdict.json"), &format!("{verdict:#}\n")).map(|()| verdict)
}

struct Sides<'a> {
    run: &'a Run<'a>,
    options: &'a Options,
    /// The cluster whose backup this is, and its id.
    backup: Option<(&'a str, String)>,
    dir: PathBuf,
}

impl Sides<'_> {
    /// Starts one side, runs the trial there, and removes it. Returns the verdict on each workload.
    async fn side(&self, side: &str) -> Res<Vec<Value>> {
        let Sides { run, options, .. } = self;
        let (name, is_real) = (format!("compare-{side}"), side == SIDES[1]);
        let free =
            || ports::first_free(&run.ctx.place, (DEFAULT_BASE + BLOCK..=u16::MAX).step_by(BLOCK.into()));
        let base = options.port_base.or_else(|| free().map(|block| block.base())).ok_or_else(|| {
            Fail::unfit("no block of ports is free", "each has a port that is taken")
                .next("choose one: --port-base N")
        })?;
        let mut choice = words(&["--port-base", &base.to_string()]);
        choice.extend(words(&["--real", &options.real]).into_iter().filter(|_| is_real));
        let set = options.set.iter().filter(|_| !is_real).flat_map(|setting| words(&["--set", setting]));
        let up =
            [words(if options.has_site { &["site", "up"] } else { &["up"] }), choice.clone(), set.collect()]
                .concat();
        let whose = if is_real { "the real services" } else { "Plait's services" };
        run.on_failure(&Discard(name.clone()))?;
        run.step("start", format!("starting {whose}"), async |step| {
            if let Some((source, id)) = &self.backup {
                plait(
                    run,
                    step,
                    source,
                    &[words(&["backup", "restore", id, "--into", &name]), choice].concat(),
                )
                .await?;
            }
            plait(run, step, &name, &up).await
        })
        .await?;
        let text = format!("`{}` on {whose}", options.trial.join(" "));
        let mut document =
            run.step("trial", text, async |step| plait(run, step, &name, &options.trial).await).await?;
        let verdicts = match document.get_mut("workloads").map(Value::take) {
            Some(Value::Array(all)) => all,
            _ => vec![document],
        };
        let kept = (1..)
            .zip(verdicts)
            .map(|(number, verdict)| keep(verdict, &self.dir.join(format!("{number}-{side}"))));
        let kept = kept.collect::<Res<Vec<Value>>>()?;
        run.step("remove", format!("removing {whose}"), async |_| Discard(name).undo(run.ctx).await).await?;
        run.settle().map(|()| kept)
    }
}

pub async fn compare(ctx: &Context, options: &Options) -> Res<Compared> {
    // The lock is not the cluster's own, because its backup needs that.
    let own = ctx.at(Place::new(ctx.place.home.clone(), "compare")?);
    let check = async {
        let mut places =
            SIDES.iter().map(|side| Place { name: format!("compare-{side}"), ..ctx.place.clone() });
        places.find(Place::exists).map_or(Ok(()), |Place { name, .. }| {
            Err(Fail::state(
                format!("a cluster '{name}' exists"),
                "the comparison needs that name for a cluster of its own",
            )
            .next(format!("if you don't need it: plait down --wipe --name {name}")))
        })
    };
    operation::run(&own, Title::single("comparison"), check, async |run, ()| {
        let mut backup = None;
        if options.copies {
            let (source, create) = (ctx.place.name.as_str(), words(&["backup", "create"]));
            let text = format!("making a backup of '{source}', from which both sides begin");
            let made = run.step("backup", text, async |step| plait(run, step, source, &create).await).await?;
            backup = Some((source, made["id"].as_str().unwrap_or_default().to_owned()));
        }
        let dir = ctx.place.home.join(".comparisons").join((events::now_us() / 1000).to_string());
        home::make_dir(&dir)?;
        let sides = Sides { run, options, backup, dir };
        let (ours, real) = (sides.side(SIDES[0]).await?, sides.side(SIDES[1]).await?);
        let pairs: Vec<[Value; 2]> = ours.into_iter().zip(real).map(Into::into).collect();
        let report = sides.dir.join("report.html");
        let part = |pair: &[Value; 2]| {
            let page =
                |verdict: &Value| std::fs::read_to_string(verdict["report"].as_str().unwrap_or_default());
            plait_report::Part {
                table: table::of(pair),
                pages: pair.each_ref().map(|it| page(it).unwrap_or_default()),
            }
        };
        let title = format!("plait {}", options.trial.join(" "));
        home::write(&report, &plait_report::comparison(&title, &pairs.iter().map(part).collect::<Vec<_>>()))?;
        Ok(Compared { pairs, report })
    })
    .await
}
