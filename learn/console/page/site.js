// The figures of a real site: its routes, its slow statements, and what its nodes use. They always show the present.
import { byId, count, el, fill, reason, setText, table, took } from "./dom.js";
import { ask, known } from "./source.js";

const SITE_EVERY_MS = 1000;
/** Two samples that are further apart give no rate. */
const SAMPLE_GAP_MAX_MS = 10000;

/** Turns a counter that can restart into a rate. */
class Meter {
  /** The growth in a second. It keeps its value while the counter can't be trusted. @type {number | null} */
  rate = null;
  /** @type {{ at: number, total: number, fell: boolean } | null} */
  last = null;

  /**
   * A total is a sum over several processes. It falls when one ends or does not answer, and jumps when that one is back.
   * @param {number} at @param {number | null} total @param {boolean} isSteady false if a process has come or gone
   * @returns {void}
   */
  read(at, total, isSteady) {
    const last = this.last;
    if (last?.at === at) return;
    this.last = total === null ? null : { at, total, fell: total < (last?.total ?? 0) };
    if (!last || !this.last || at - last.at > SAMPLE_GAP_MAX_MS) this.rate = null;
    else if (isSteady && !last.fell && !this.last.fell) this.rate = ((this.last.total - last.total) * 1000) / (at - last.at);
  }
}

/** The meters of the nodes' processor time, by name. @type {Map<string, Meter>} */
const meters = new Map();
/** The site's processes at the last sample. */
let sampledProcesses = "";
let isFollowingSite = false;

/** @param {string} name @returns {Meter} */
function meterOf(name) {
  const meter = meters.get(name) ?? new Meter();
  meters.set(name, meter);
  return meter;
}

/** @param {number} rate @returns {string} */
const perSecond = (rate) => (rate > 0 && rate < 9.95 ? rate.toFixed(1) : count(rate));

/** @param {number} bytes @returns {string} */
const mebibytes = (bytes) => `${count(bytes / 2 ** 20)} MiB`;

/** Replaces a table only if it differs, so that marked text stays marked. @param {string} id @param {string[]} head @param {string[][]} rows @param {string} none @returns {void} */
function showRows(id, head, rows, none = "") {
  const made = rows.length ? table(head, rows) : el("p", { class: "soft" }, none);
  for (const cell of made.querySelectorAll("td:first-child")) cell.setAttribute("title", cell.textContent ?? "");
  if (!byId(id).firstChild?.isEqualNode(made)) fill(byId(id), made);
}

/** @param {SiteFigures} figures @returns {void} */
function showSiteFigures({ monitoring, routes, slowest_statements, usage }) {
  byId("site-figures").hidden = monitoring === "no";
  showRows("site-routes", ["route, last minute", "a second", "errors", "median", "p95", "Apdex"], routes.map((one) =>
    [one.route, perSecond(one.per_second), count(one.errors), `${count(one.median_ms)} ms`, `${count(one.p95_ms)} ms`, one.apdex.toFixed(2)]),
  "No request has reached a node in the last minute.");
  showRows("site-statements", ["slowest SQL", "runs", "longest"], slowest_statements.map((one) =>
    [one.statement, count(one.runs), took(one.longest_ms)]), "No SQL statement has taken a millisecond.");
  showRows("site-usage", ["node", "CPU", "memory", "disk"], usage.map((one) => {
    const share = meterOf(one.name).rate;
    return [one.name, share === null ? "–" : `${count(share * 100)}%`, mebibytes(one.pss_bytes), mebibytes(one.disk_bytes)];
  }), "This environment monitors no hosts.");
}

/** @param {Site | null} site @returns {void} */
function showSite(site) {
  byId("site-card").hidden = byId("site-link").hidden = !site;
  if (!site) return meters.clear();

  const processes = site.units.map((unit) => `${unit.pid} ${unit.state} ${unit.word === "starting"}`).join();
  for (const one of site.figures.usage) meterOf(one.name).read(site.figures.at, one.cpu_s, processes === sampledProcesses);
  sampledProcesses = processes;

  setText(byId("site-sentence"), site.sentence);
  setText(byId("site-link"), `${site.application}: ${site.url}`);
  byId("site-link").setAttribute("href", site.url);
  const cron = site.figures.cron_node;
  setText(byId("site-cron"), site.units.some((unit) => unit.level === "cron") ? `${cron ?? "No node"} runs the cron jobs.` : "");
  showSiteFigures(site.figures);
}

/** Asks for the site once a second, for as long as the stream says that one runs and the page is visible. @returns {Promise<void>} */
export async function followSite() {
  if (!known.hasSite) showSite(null);
  if (isFollowingSite) return;
  isFollowingSite = true;
  while (known.hasSite && known.link === "live" && !document.hidden) {
    try {
      /** @type {Site | null} */
      const site = await ask("site");
      showSite(known.hasSite ? site : null);
    } catch (error) {
      setText(byId("site-sentence"), `The state of the site is not known: ${reason(error)}`);
    }
    await new Promise((done) => setTimeout(done, SITE_EVERY_MS));
  }
  isFollowingSite = false;
}
