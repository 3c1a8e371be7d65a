//! Names what a sweep has not seen or not tried, each with the option that helps.

use crate::branches::OWN_WRITES_MAX;
use crate::cases::{Fate, IS_KNOWN, Tried};
use crate::check::Area;
use crate::peers::{self, Seen};
use crate::races::{IS_BEYOND_LIMIT, Raced};
use crate::runs::Runner;
use crate::situation::Situation;
use crate::trace::code;
use crate::verdict::said;
use plait_control::aim::{Client, Failure, Kind, Request, Service, is_one_step};
use plait_control::cluster::Cluster;
use plait_control::fail::{Code, Fail, Res};
use plait_control::like::Like;
use plait_control::ports::BLOCK;
use plait_control::process::mark::Mark;
use plait_control::text::{counted, span};
use std::time::Duration;

#[derive(Default)]
pub(crate) struct Unseen {
    /// These make the verdict unknown.
    pub doubts: Vec<String>,
    /// The end of a valid verdict's sentence.
    pub caveats: String,
    pub outside: Vec<String>,
}

/// What the sweep has not tried. `window` is the time for which it has awaited requests after a run.
fn outside(runner: &Runner<'_>, cases: &[Tried], window: Duration) -> Vec<String> {
    let (options, baseline) = (runner.options, &runner.baseline);
    let repeat = Situation::REPEATED.name();
    let why_no_repeat = baseline.repeated.as_ref().and_then(|it| it.as_ref().err());
    let is_partly_tried = |failure: Failure| {
        let fates = || cases.iter().filter(|it| it.case.failure == failure).map(|it| it.fate);
        fates().any(|fate| fate == Fate::LeftOut) && fates().any(|fate| fate != Fate::LeftOut)
    };

    let has_request = |is_wanted: fn(&Request) -> bool| baseline.requests.iter().any(is_wanted);
    let commits_rows = has_request(|it| it.commits && it.service == Service::Sql);
    let runs = || cases.iter().flat_map(|tried| &tried.runs);
    let has_retried = runs().any(|ran| {
        let later = ran.hit().map(|hit| &ran.requests[hit + 1..]).unwrap_or_default();
        ran.orders.len() == 1 && later.iter().any(|it| it.kind == Kind::Write)
    });
    let has_waited = runs()
        .flat_map(|ran| &ran.requests)
        .any(|it| it.failure == Some(Failure::AnswerLate) && !it.has_timed_out);
    let is_spared = |failure: Failure| {
        let mut fates = cases.iter().filter(|it| it.case.failure == failure).map(|it| it.fate).peekable();
        fates.peek().is_some() && fates.all(|fate| fate == Fate::LeftOut)
    };
    let late_by = span(options.late_by);

    let parts = [
        (!runner.judges_races(), format!("two orders at once, and {repeat}, which need a check")),
        (
            runner.judges_races()
                && options.faults.is_none()
                && !cases.iter().any(|it| it.case.failure == Failure::Race),
            "two orders at once, because none can pass between the requests of another".to_owned(),
        ),
        (
            runner.judges_races() && why_no_repeat.is_some(),
            format!("{repeat}, because {}", why_no_repeat.unwrap_or(&"")),
        ),
        (
            options.rivals.is_empty() && options.rubric.is_none(),
            "races with another operation (--rival)".to_owned(),
        ),
        (options.faults.is_some(), "the faults that --faults does not name".to_owned()),
        (!options.reset, "the first order (--reset)".to_owned()),
        (
            is_partly_tried(Failure::AnswerLate) || is_partly_tried(Failure::Outage),
            "late answers and outages at each request (--all)".to_owned(),
        ),
        (
            baseline.has_queue && !options.all && is_spared(Failure::Silent),
            "a silent server, and one fault many times in a row, at a queue's worker (--all)".to_owned(),
        ),
        (
            !options.stale_reads
                && (has_request(|it| it.is_for_reader) || options.like == Some(Like::Galera) && commits_rows),
            "stale reads (--stale-reads)".to_owned(),
        ),
        (
            !options.late_commits && commits_rows && has_retried,
            "commits that land after a retry has begun (--late-commits)".to_owned(),
        ),
        (
            !options.lost_writes && has_request(|it| it.commits && it.service == Service::Cache),
            "lost writes of the cache (--lost-writes)".to_owned(),
        ),
        (
            has_request(|it| it.service == Service::Cache && it.kind != Kind::Setup),
            "a restart of the cache that loses all keys and scripts".to_owned(),
        ),
        (baseline.works_later && options.workers.is_empty(), "crashes (--worker)".to_owned()),
        (
            has_waited,
            format!(
                "delays over {late_by} (--late-by): a client has waited out the whole delay, so it may have no time-out"
            ),
        ),
        (baseline.works_later, format!("work after a pause of {} (--settle)", span(window))),
        (
            runner.connections.contains(&Seen::Forbidden),
            "other servers, because the system hides the sockets".to_owned(),
        ),
        (!plait_system::IS_LINUX, "short connections past the proxies, which only Linux lists".to_owned()),
        (
            baseline.requests.iter().any(|it| it.client == Client::Other && it.commits)
                && runner.naming.tells_clients_apart,
            "the other servers of a process that the sweep has not started (--worker)".to_owned(),
        ),
        (!runner.has_rules() && !runner.gauge.reads_files(), "the files, which were not read".to_owned()),
        (runner.checker.stores().any(|it| it.area == Area::Files), "faults of files".to_owned()),
        (has_retried, "a second fault in a retry".to_owned()),
    ];
    parts.into_iter().filter(|(applies, _)| *applies).map(|(_, part)| part).collect()
}

impl Unseen {
    pub async fn of(runner: &mut Runner<'_>, cases: &[Tried]) -> Res<Unseen> {
        let mut unseen =
            Unseen { outside: outside(runner, cases, runner.window().await?), ..Unseen::default() };
        unseen.outside.extend(runner.subject.accepted.ignored().iter().map(|it| format!("{it} (ignored)")));
        unseen.add_known(runner, cases);
        unseen.add_completed(cases);
        unseen.add_open_writes(runner);
        if runner.options.rubric.is_some() {
            return Ok(unseen);
        }

        unseen.add_workers(runner).await?;
        unseen.add_surroundings(runner).await.map(|()| unseen)
    }

    /// For a sweep that has only raced. `requests` are those of its serial runs.
    pub async fn without_faults(runner: &mut Runner<'_>, requests: &[Request]) -> Res<Unseen> {
        runner.baseline.requests = requests.to_vec();
        let mut unseen = Unseen { doubts: runner.baseline.doubts.clone(), ..Unseen::default() };
        unseen.doubts.extend(runner.unread_connections().await?);

        unseen.outside.push("any fault".to_owned());
        unseen.outside.extend(runner.subject.accepted.ignored().iter().map(|it| format!("{it} (ignored)")));
        unseen.add_surroundings(runner).await.map(|()| unseen)
    }

    /// Adds the data, the servers and the locks that a sweep can't see into.
    async fn add_surroundings(&mut self, runner: &mut Runner<'_>) -> Res<()> {
        self.doubts.extend(runner.gauge.unread.iter().filter(|_| !runner.has_rules()).cloned());
        self.add_services(runner);
        self.add_servers(runner)?;
        self.add_procedures(runner).await?;
        if runner.shares_locks {
            self.add_locks(runner.ctx, &runner.earlier_risks).await?;
        }
        Ok(())
    }

    /// Adds what the races of two operations have left out.
    pub async fn add_races(&mut self, runner: &Runner<'_>, raced: &Raced) -> Res<()> {
        if raced.pairs.is_empty() {
            return Ok(());
        }

        let count = |why: &str| raced.entries.iter().filter(|it| it.why == why).count() as u64;
        if let beyond @ 1.. = count(IS_BEYOND_LIMIT) {
            self.caveats += &format!("; a limit leaves out {} with two switches", counted(beyond, "race"));
            self.outside.push(format!("{} with two switches (--all)", counted(beyond, "race")));
        }
        if let known @ 1.. = count(IS_KNOWN) {
            self.caveats += &format!("; known findings leave out {}", counted(known, "race"));
        }

        self.outside.push(
            "races with more than two switches, or in files and in the application's memory".to_owned(),
        );
        if !runner.races_apart() && runner.options.like.is_none() {
            self.outside.push("races on two nodes (--like galera, or --like plait)".to_owned());
            self.add_met_locks(runner.ctx, &runner.earlier_risks, &raced.locked).await?;
        }
        Ok(())
    }

    /// For a sweep that has ended early. It asks no server, because a question may have been cut short.
    pub fn after_stop(runner: &Runner<'_>, stop: &Fail) -> Unseen {
        let doubt = match stop.code {
            Code::Interrupted => "the sweep was interrupted".to_owned(),
            _ => format!("the sweep had to end early, because {}: {}", stop.what, stop.why),
        };
        Unseen {
            doubts: [vec![doubt], runner.baseline.doubts.clone()].concat(),
            outside: vec!["the last count of all orders".to_owned()],
            ..Unseen::default()
        }
    }

    fn add_known(&mut self, runner: &Runner<'_>, cases: &[Tried]) {
        let known: Vec<&Tried> = cases.iter().filter(|tried| tried.why == IS_KNOWN).collect();
        if let Some(first) = known.first() {
            let count = counted(known.len() as u64, "case");
            self.caveats += &format!("; known findings leave out {count}");
            self.outside
                .push(format!("{count} of known findings, such as when {}", said(&runner.baseline, first)));
        }
    }

    fn add_completed(&mut self, cases: &[Tried]) {
        let is_completed = |tried: &&Tried| tried.fate == Fate::Sound && tried.runs[0].is_redelivered;
        let count = cases.iter().filter(is_completed).count() as u64;
        if count > 0 {
            self.caveats += &format!(
                "; in {}, a failed order is complete only once it is sent again",
                counted(count, "case")
            );
        }
    }

    fn add_open_writes(&mut self, runner: &Runner<'_>) {
        let open = runner.open_writes();
        let Some((write, times)) = open.iter().max_by_key(|(_, times)| *times) else { return };

        let in_first_order = runner.baseline.first_keys.iter().filter(|key| **key == write.key).count();
        let is_of_first = *times <= in_first_order as u64;
        let why = match runner.options.reset {
            _ if !is_of_first => {
                "came late or only in some runs; let --before make the runs alike, or --settle wait longer"
                    .to_owned()
            }
            false => "only the first order has sent; with --reset, that order gets faults too".to_owned(),
            true => format!(
                "only the first order has sent; --reset can't repeat that order if it changes a table's definition, \
                 if a process remembers it, or if it has more than {OWN_WRITES_MAX} such writes; \
                 if they only fill a cache, ignore their table or keys in the accepted file"
            ),
        };
        let writes = counted(open.len() as u64, "write");
        self.doubts.push(format!("no case has failed {writes}, such as {}, which {why}", code(&write.shape)));
    }

    fn add_services(&mut self, runner: &Runner<'_>) {
        for (service, name, variable) in
            [(Service::Sql, "SQL", "DATABASE_URL"), (Service::Cache, "the cache", "REDIS_URL")]
        {
            if runner.baseline.requests.iter().all(|it| it.service != service || it.kind == Kind::Setup) {
                self.caveats += &format!("; {name} got no request");
                self.outside.push(format!("{name}, which got no request (${variable})"));
            }
        }
    }

    fn add_servers(&mut self, runner: &Runner<'_>) -> Res<()> {
        let places = || runner.copies.iter().chain([runner.ctx]).map(|it| &it.place);
        let bases: Vec<u16> = places().map(|it| Ok(Cluster::load(it)?.block().base())).collect::<Res<_>>()?;
        let is_of_cluster =
            |port: u16| bases.iter().any(|base| port.checked_sub(*base).is_some_and(|offset| offset < BLOCK));
        let marks: Vec<Mark> = places().map(|it| Mark::of_sweep(&it.dir())).collect();

        for peers::Server { address, is_database } in
            peers::others(&runner.connections, &marks, is_of_cluster)
        {
            if is_database && !runner.subject.accepted.leaves_out("server", &address) {
                self.doubts.push(format!(
                    "the application uses the database at {address}, past the proxies; let it connect as `plait env` says, or accept `ignore server {address}`"
                ));
            } else if runner.options.check_commands.is_empty() {
                self.caveats += &format!("; {address} was used too, and only --check-command can check it");
                self.outside.push(format!("effects at {address} (--check-command)"));
            }
        }
        Ok(())
    }

    async fn add_workers(&mut self, runner: &Runner<'_>) -> Res<()> {
        let connects = runner.stage.proxy.look().await?.connects;
        let has_stranger = runner.baseline.requests.iter().any(|it| it.client == Client::Other && it.commits);

        for (_, worker) in
            (1..).zip(&runner.stage.workers).filter(|(number, _)| !connects.contains_key(number))
        {
            let name = worker.name();
            self.outside.push(format!("crashes of {name}, which has no connection of its own"));
            if has_stranger {
                self.doubts.push(format!(
                    "{name} got no crash, because it has no connection of its own; let it connect without a relay, or start it without --worker"
                ));
            }
        }
        Ok(())
    }

    async fn add_procedures(&mut self, runner: &mut Runner<'_>) -> Res<()> {
        for procedure in runner.gauge.sql.procedures().await? {
            let names_it = |shape: &str| {
                let mut words = shape.split(|it: char| !it.is_alphanumeric() && it != '_');
                words.any(|word| word.eq_ignore_ascii_case("CALL"))
                    && words.any(|word| word.eq_ignore_ascii_case(&procedure[0]))
            };
            let mut calls = runner.baseline.requests.iter().filter(|it| names_it(&it.shape));
            if let Some(call) = calls.find(|it| !is_one_step(&procedure[1], it.may_conflict)) {
                self.doubts.push(format!(
                    "{} may commit in steps or hide an error, and no failure can be aimed inside it; let it be one transaction",
                    code(&call.shape)
                ));
            }
        }
        Ok(())
    }
}
