//! Shows a site that has started, and `plait site status`.

use crate::cli::Ctx;
use crate::say::{self, count};
use plait_control::fail::Res;
use plait_control::process::Process;
use plait_control::supervise::talk;
use plait_site::layout::Layout;
use plait_site::status::{self, Figures, Status};
use plait_site::up::Up;
use serde_json::{Value, json};

const STATEMENT_CHARS_MAX: usize = 80;
const STATEMENTS_SHOWN: usize = 3;
const UNITS_IN_LINE: usize = 3;

fn row(cells: &[&str]) -> Vec<String> {
    cells.iter().map(|cell| (*cell).to_owned()).collect()
}

/// The status and the figures as one document, with the memory of the cluster and the site together.
async fn gather(ctx: &Ctx, status: &Status) -> Res<(Figures, u64, Value)> {
    let figures = status::figures(&ctx.control(), &Layout::load(&ctx.control())?).await?;
    let others = talk::overview(&ctx.place).await.into_iter().flat_map(|overview| {
        let helpers = overview.units.into_iter().filter(|unit| !unit.planned && unit.owner.is_none());
        helpers.filter_map(|unit| unit.pid).chain([overview.view.process.pid])
    });
    let pss_bytes = others.filter_map(|pid| Process::now(pid)?.pss_bytes()).chain([figures.pss_bytes]).sum();
    let mut document = json!(status);
    document["figures"] = json!(figures);
    document["pss_bytes"] = json!(pss_bytes);
    Ok((figures, pss_bytes, document))
}

/// One line for each level, and further ones for the web nodes.
fn levels(status: &Status) -> String {
    let (mut rows, mut level): (Vec<Vec<String>>, &str) = (Vec::new(), "");
    for unit in status.units.iter().filter(|unit| unit.level != "outside" || !unit.healthy) {
        let requests = unit.requests.map_or_else(String::new, |n| format!(" ({})", count(n)));
        let cell = format!("{} {}{requests}", unit.name, unit.word);
        let is_same = level == unit.level;
        level = &unit.level;
        match rows.last_mut().filter(|_| is_same) {
            Some(row) if row.len() <= UNITS_IN_LINE => row.push(cell),
            Some(_) => rows.push(vec![String::new(), cell]),
            None => rows.push(vec![format!("  {}", unit.level), cell]),
        }
    }
    say::table(&rows)
}

fn addresses(ctx: &Ctx, status: &Status, console: Option<&str>) -> String {
    let mut rows = vec![row(&["  site", &status.url])];
    for (name, address) in &status.addresses {
        let login = if *name == "back_office" {
            format!("  user admin, password {}", status.password)
        } else {
            String::new()
        };
        rows.push(vec![format!("  {}", name.replace('_', " ")), format!("{address}{login}")]);
    }
    rows.extend(console.map(|address| row(&["  console", address])));
    rows.push(row(&["  outgoing", &format!("calls come from {}", status.gateways.join(", "))]));
    if !status.web_nodes.is_empty() {
        let pairs: Vec<String> =
            status.web_nodes.iter().map(|web| format!("{} uses {}", web.name, web.node)).collect();
        rows.push(row(&["  web nodes", &pairs.join(", ")]));
    }
    if !status.mistakes.is_empty() {
        let names = json!(status.mistakes).to_string().replace(['[', ']', '"'], "");
        rows.push(row(&["  UNSAFE", &format!("{names}; to end that: {}", ctx.command("site up"))]));
    }
    say::table(&rows)
}

pub async fn started(ctx: &Ctx, up: Up) -> Res<()> {
    let (_, pss_bytes, mut document) = gather(ctx, &up.status).await?;
    (document["took_s"], document["console"]) = (json!(up.took.as_secs_f64()), json!(up.console));
    ctx.say.result("site-up", document, || {
        let head =
            ctx.say.strong(&format!("The site is up at {} with {}.", up.status.url, up.status.application));
        let next = ["site status", "kill n2", "site drill", "site down"].map(|verb| ctx.command(verb));
        let (took, memory) = (say::span(up.took), say::bytes(pss_bytes));
        let addresses = addresses(ctx, &up.status, up.console.as_deref());
        format!("{head}  ({took}, {memory} with the cluster)\n\n{addresses}\n  next: {}", next.join("    "))
    });
    Ok(())
}

fn tables(figures: &Figures) -> String {
    let mut text =
        figures.cron_node.map_or_else(String::new, |node| format!("  {node} runs the cron jobs.\n"));
    let mut routes = vec![row(&["route, last minute", "a second", "errors", "median", "p95", "Apdex"])];
    routes.extend(figures.routes.iter().map(|one| {
        let (rate, apdex) = (format!("{:.1}", one.per_second), format!("{:.2}", one.apdex));
        let [median, p95] = [one.median_ms, one.p95_ms].map(|ms| format!("{ms} ms"));
        vec![one.route.clone(), rate, count(one.errors as u64), median, p95, apdex]
    }));
    let mut statements = vec![row(&["slowest SQL", "runs", "statement"])];
    statements.extend(figures.slowest_statements.iter().take(STATEMENTS_SHOWN).map(|one| {
        let shown = one.statement.chars().filter(|c| !c.is_control()).take(STATEMENT_CHARS_MAX).collect();
        vec![format!("{:.1} ms", one.longest_ms), count(one.runs), shown]
    }));
    let mut usage = vec![row(&["", "CPU time", "memory", "disk"])];
    usage.extend(figures.usage.iter().map(|one| {
        vec![
            one.name.clone(),
            format!("{:.1} s", one.cpu_s),
            say::bytes(one.pss_bytes),
            say::bytes(one.disk_bytes),
        ]
    }));
    text.extend(
        [routes, statements, usage]
            .iter()
            .filter(|rows| rows.len() > 1)
            .map(|rows| format!("\n{}", say::table(rows))),
    );
    text
}

pub async fn run(ctx: &Ctx) -> Res<()> {
    let status = status::probed(&ctx.control(), &Layout::load(&ctx.control())?).await?;
    let (figures, _, document) = gather(ctx, &status).await?;
    ctx.say.result("site-status", document, || {
        let sentence = match (status.whole, status.serves) {
            _ if !status.up => return format!("{} Start it: {}", status.sentence, ctx.command("site up")),
            (true, _) => ctx.say.good(&status.sentence),
            (false, true) => ctx.say.warn(&status.sentence),
            (false, false) => ctx.say.bad(&status.sentence),
        };
        format!("{sentence}\n\n{}\n{}{}", addresses(ctx, &status, None), levels(&status), tables(&figures))
    });
    Ok(())
}
