//! The trial of one workload: its load and faults, the repair of the cluster, the last reads, and the judge.

use crate::fault::{self, Fault, LeftOut};
use crate::run::{Faults, Options};
use plait_check::{Ask, Format, Model, Valid, Workload};
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::mend;
use plait_control::ops::wait::{What, wait};
use plait_control::service::Services;
use plait_control::supervise::talk;
use plait_control::{events, home, text};
use plait_load::{Isolation, Service};
use plait_trial::schedule::{self, Strike};
use plait_trial::{ALL, Ended, Load, Setup, Trial, Verdict};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;

/// Longest wait for the servers to agree, and for each one's last reads.
const SETTLE_MAX: Duration = Duration::from_secs(60);
const SCHEMA: &str = "plait.live-verdict/1";

pub struct Judged {
    pub ended: Ended,
    /// Faults that were left out or refused, crashes that no fault has caused, and steps that failed.
    pub notes: Vec<String>,
}

pub struct One<'a> {
    pub ctx: &'a Context,
    pub options: &'a Options,
    pub load: &'a Load,
    pub span: Duration,
}

/// Judges a history by a consistency model. Returns the verdict, its short reason, and the judge's full output.
fn judge(history: &[u8], name: &str, model: &str) -> (Verdict, String, Value) {
    let judged = Workload::parse(name)
        .zip(Model::parse(model))
        .ok_or(format!("there is no model '{model}' for {name}"));
    let judged = judged.and_then(|(workload, model)| {
        let ask = Ask { workload, model, format: Some(Format::Json), total: None, exact: true };
        plait_check::check(history, &ask).map_err(|bad| format!("the history cannot be checked: {bad}"))
    });
    let mut verdict =
        Verdict { kept: format!("{name} keeps the guarantees of {model}"), ..Verdict::default() };
    let (valid, why) = match &judged {
        Ok(judged) if judged.valid == Valid::Yes => (Valid::Yes, format!("at {model}")),
        Ok(judged) if judged.valid == Valid::No => (Valid::No, judged.types().join(", ")),
        Ok(judged) => (Valid::Unknown, judged.why.clone().unwrap_or_default()),
        Err(why) => (Valid::Unknown, why.clone()),
    };
    verdict
        .violations
        .extend((valid == Valid::No).then(|| format!("{name} breaks the guarantees of {model}: {why}")));
    verdict.doubts.extend((valid == Valid::Unknown).then(|| why.clone()));
    (verdict, why, judged.map_or(Value::Null, |judged| judged.json()))
}

/// Describes the faults that were asked for, and not made.
fn untried(asked: &Faults, strikes: &[Strike], left_out: &[LeftOut]) -> Option<String> {
    let missed = strikes.iter().filter(|strike| strike.begun.is_none()).count() + left_out.len();
    if missed > 0 {
        let all = text::counted((strikes.len() + left_out.len()) as u64, "fault");
        return Some(format!("{missed} of {all} could not be made"));
    }

    let Faults::Drawn { words, are_named, .. } = asked else { return None };
    let wanted = if *are_named { words.len() } else { 1 };
    (strikes.len() < wanted).then(|| {
        let made = text::counted(strikes.len() as u64, "fault");
        format!(
            "the time was too short for {}, with only {made}; raise --for, or lower --every",
            words.join(", ")
        )
    })
}

impl One<'_> {
    fn is_ours(&self) -> bool {
        self.options.targets.is_empty()
    }

    /// Plait promises the strong form of each isolation level: a read sees every write that was confirmed before it
    /// began. Other servers only need to provide the plain level.
    fn model(&self) -> &str {
        match (
            &self.options.model,
            self.options.settings.isolation,
            self.is_ours() && Services::at(&self.ctx.place).is_ok_and(|services| services.sql.is_strict()),
        ) {
            (Some(model), ..) => model,
            _ if self.load.work.borrow().service() != Service::Sql => "linearizable",
            (None, Isolation::ReadCommitted, true) => "strong-read-committed",
            (None, Isolation::RepeatableRead, true) => "strong-snapshot-isolation",
            (None, Isolation::Serializable, true) => "strict-serializable",
            (None, Isolation::ReadCommitted, false) => "read-committed",
            (None, Isolation::RepeatableRead, false) => "snapshot-isolation",
            (None, Isolation::Serializable, false) => "serializable",
        }
    }

    /// Makes the tables on all servers, and then the directory.
    async fn begin(&self) -> Res<Trial> {
        let One { ctx, options, load, .. } = self;
        let (name, seed) = (load.label, options.seed);
        let step = ctx.step("setup", format!("preparing {name}, with the seed {}", load.seed));
        load.prepare(ctx, &load.servers, load.deadline).await.map_err(|fail| match fail.code {
            Code::WrongState => {
                Fail { code: Code::Unfit, ..fail }.next("check the target's user and database")
            }
            _ => fail,
        })?;
        load.alike(ctx, SETTLE_MAX).await?.map_err(|why| {
            Fail::timeout("the nodes do not show the same new tables", why)
                .next("check that they belong to one cluster")
        })?;
        step.done("");
        let out = match (&options.out, options.workloads.len()) {
            (None, _) => (!self.is_ours()).then(|| PathBuf::from(format!("chaos-live-{name}-{seed}"))),
            (Some(out), 1) => Some(out.clone()),
            (Some(out), _) => Some(out.join(name)),
        };
        let (dir_name, processes) =
            (Some(format!("live-{name}-{seed}")), load.clients.end + load.servers.len());
        Trial::begin(
            ctx,
            Setup {
                name,
                dir_name,
                processes,
                out,
                own_files: vec!["plan.json".to_owned()],
                is_foreign: !self.is_ours(),
                keeps_all: true,
                ..Setup::default()
            },
        )
    }

    /// Repairs the cluster and waits until all nodes agree. Returns the crashes since `began_s`, which no fault causes.
    async fn repair(&self, ctx: &Context, began_s: u64) -> Res<Vec<String>> {
        if !self.is_ours() {
            let alike = self.load.alike(ctx, SETTLE_MAX).await?;
            return Ok(Vec::from_iter(
                alike.err().map(|why| format!("the nodes did not become equal: {why}")),
            ));
        }
        let nodes = talk::view(&ctx.place).await?.nodes;
        mend::all(ctx).await?;
        for what in [What::Ready, What::Equal] {
            ctx.unless_cancelled(wait(&ctx.silent(), what, None)).await?;
        }
        let crashed = nodes.iter().filter(|node| node.crashed_at >= Some(began_s));
        Ok(crashed.map(|node| format!("{} ended by itself: {}", node.slot, node.reason())).collect())
    }

    /// Writes the faults with their real times. `--plan` repeats them.
    fn write_plan(
        &self,
        trial: &Trial,
        faults: &[Fault],
        strikes: &[Strike],
        left_out: &[LeftOut],
    ) -> Res<()> {
        let with_course = |(fault, strike): (&Fault, &Strike)| {
            let (mut value, ms) =
                (json!(fault), |time: Option<Duration>| json!(time.map(|it| it.as_millis() as u64)));
            (value["begun_ms"], value["ended_ms"]) = (ms(strike.begun), ms(strike.ended));
            (value["commands"], value["trouble"]) = (json!(strike.commands), json!(strike.trouble));
            value
        };
        let plan = json!({
            "schema": fault::SCHEMA, "seed": self.load.seed, "workload": self.load.label, "span_ms": self.span.as_millis() as u64,
            "faults": faults.iter().zip(strikes).map(with_course).collect::<Value>(), "left_out": left_out,
        });
        home::write(&trial.dir.join("plan.json"), &format!("{plan:#}\n"))
    }

    pub async fn run(&self, faults: Vec<Fault>) -> Res<Judged> {
        let One { options, load, span, .. } = *self;
        let (faults, left_out) = fault::sort_out(faults, span);
        let (faults, mut strikes): (Vec<Fault>, Vec<Strike>) = faults.into_iter().unzip();
        strikes
            .iter()
            .flat_map(|strike| &strike.faults)
            .try_for_each(|fault| plait_control::ops::fault::check(self.ctx, fault))?;
        let (trial, began_s) = (self.begin().await?, events::now_us() / 1_000_000);
        let nemesis = schedule::run(&trial, &mut strikes, !matches!(options.faults, Faults::Plan(_)));
        let text = format!(
            "{} requests a second from {} for {}",
            options.rate,
            text::counted(options.clients as u64, "client"),
            text::span(span)
        );
        trial.run_for(text, span, async { tokio::join!(load.run(&trial, &|_| {}), nemesis) }).await;
        self.write_plan(&trial, &faults, &strikes, &left_out)?;

        let (interrupted, ctx, ledger) =
            (self.ctx.is_cancelled(), &self.ctx.after_cancellation(), &trial.ledger);
        let step = ctx.step("check", "reading each node, and checking the history");
        let mut unfinished = Vec::new();
        let mut troubles = match self.repair(ctx, began_s).await {
            Ok(found) => found,
            Err(fail) if fail.code == Code::Interrupted => {
                return Err(fail.next("undo what is left: plait heal, plait up"));
            }
            Err(fail) => {
                unfinished.push(format!(
                    "the cluster did not recover after the faults: {}: {}",
                    fail.what, fail.why
                ));
                Vec::new()
            }
        };
        ledger.note("healed", "all nodes");
        for (client, server) in (load.clients.end..).zip(&load.servers) {
            if let Err(why) = load.read(ctx, server, Some((ledger, client)), SETTLE_MAX).await? {
                unfinished.push(format!("{} gave no last read: {why}", server.name));
            }
        }
        troubles.extend(unfinished.clone());

        let (file, tally, history) = (trial.dir.join("history.jsonl"), ledger.tally(ALL), ledger.counts());
        let bytes = ledger.flush().1.map_err(std::io::Error::other).and_then(|()| std::fs::read(&file));
        let (mut verdict, why, judged) =
            judge(&bytes.map_err(|e| Fail::file("write", &file, &e))?, load.label, self.model());
        verdict.weigh(&tally, 1);
        verdict.doubts.extend(unfinished);
        verdict.doubts.extend(untried(&options.faults, &strikes, &left_out));
        step.done("");
        let of_node = |name: &String| {
            let tally = ledger.tally(name);
            (name.clone(), json!({ "ok": tally.yes, "fail": tally.no, "info": tally.unknown }))
        };
        let own = json!({
            "schema": SCHEMA, "model": self.model(), "isolation": options.settings.isolation.word(), "judged": judged,
            "why": if verdict.code() == Some(Code::Unknown) { verdict.sentence() } else { &why },
            "seed": load.seed, "rate_per_s": options.rate, "clients": options.clients, "interrupted": interrupted,
            // The other three add up to `scheduled`, and `late` is a part of `refused`.
            "counts": { "scheduled": tally.sent() + tally.unsent, "ok": tally.yes, "refused": tally.no + tally.unsent,
                "late": tally.unsent, "unknown": tally.unknown },
            "history": { "ok": history.ok, "fail": history.fail, "info": history.info }, "errors": tally.reasons,
            "nodes": load.servers.iter().map(|server| of_node(&server.name)).collect::<Value>(),
            "faults_made": ledger.marks().len(), "left_out": left_out, "troubles": troubles, "out": trial.dir.to_string_lossy(),
        });
        let left_out =
            left_out.iter().map(|one| format!("fault {} ({}) is left out: {}", one.id, one.kind, one.why));
        let notes =
            left_out.chain(strikes.into_iter().flat_map(|strike| strike.trouble)).chain(troubles).collect();
        Ok(Judged { ended: trial.finish(SCHEMA, verdict, own)?, notes })
    }
}
