// The site around the cluster: its levels, routes, slow statements, and what its nodes use. It always shows the present.
import { NODES, byId, count, el, fill, reason, setText, table, took } from "./dom.js";
import { commandButton, offer } from "./commands.js";
import { ask, known } from "./source.js";

const SITE_EVERY_MS = 1000;
/** Two samples that are further apart give no rate. */
const SAMPLE_GAP_MAX_MS = 10000;
/** The levels in front of the nodes, with their titles. */
const FRONT_LEVELS = [["dns", "DNS"], ["cdn", "CDN"], ["lb", "Balancers"]];
/** The text of each button of a unit, its verb, and the states in which it is offered. */
const UNIT_DEEDS = [
  ["Kill", "kill", "running paused"], ["Pause", "pause", "running"], ["Resume", "resume", "paused"],
  ["Start", "start", "never stopped killed powered-off crashed"],
];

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

/** The meters of the units' requests and of the nodes' processor time, by name. @type {Map<string, Meter>} */
const meters = new Map();
/** @type {Map<string, (unit: SiteUnit, runsCron: boolean, rateMax: number) => void>} */
const unitViews = new Map();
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

/** @param {SiteUnit} unit @returns {string[]} the symbol, the word and the class of its health */
function healthOf(unit) {
  if (unit.healthy) return ["✓", unit.word, "well"];
  if (unit.state === "paused") return ["‖", unit.word, "ailing"];
  return unit.state === "running" || unit.word === "restarting" ? ["!", unit.word, "ailing"] : ["✕", unit.word, "gone"];
}

/** @param {SiteUnit} first @returns {HTMLElement} */
function makeUnit({ name, level, node }) {
  const [health, traffic] = [el("span", { class: "health" }), el("small", { class: "traffic" })];
  // Nobody may break a unit that is no part of the site.
  const deeds = UNIT_DEEDS.filter(([, , states]) => level !== "outside" || !states.includes("running"));
  const buttons = el("div", { class: "buttons" }, ...deeds.map(([text, verb]) => commandButton(text, `${verb} ${name}`, `${text} ${name}`)));
  const tile = el("div", { role: "group", "aria-label": name, "data-unit": name, "data-level": level },
    el("header", {}, el("b", {}, node ? level : name), traffic), health, buttons);
  unitViews.set(name, (unit, runsCron, rateMax) => {
    const [symbol, word, kind] = healthOf(unit);
    const rate = unit.state === "running" ? meterOf(name).rate : null;
    tile.className = `unit ${kind}`;
    tile.title = [name, unit.address, unit.exit].filter(Boolean).join(", ");
    tile.style.setProperty("--share", `${((rate ?? 0) / rateMax) * 100}%`);
    setText(health, `${symbol} ${word}`);
    setText(traffic, runsCron ? "runs jobs" : rate === null ? "" : `${perSecond(rate)}/s`);
    traffic.classList.toggle("tag", runsCron);
    offer(buttons, (button) => deeds.some(([, verb, states]) => button === `${verb} ${name}` && states.split(" ").includes(unit.state)));
  });
  return tile;
}

/** Makes the elements of the units. They stay until the site gets other units, so they keep the focus. @param {SiteUnit[]} units @returns {void} */
function drawLevels(units) {
  const names = units.map((unit) => unit.name).join();
  if (byId("levels").dataset.names === names) return;
  byId("levels").dataset.names = names;
  /** @param {string} level @param {string} title @param {string} kind @returns {HTMLElement | false} */
  const column = (level, title, kind) => {
    const own = units.filter((unit) => unit.level === level && !unit.node);
    return own.length > 0 && el("div", { class: `level ${kind}` }, el("h3", {}, title), el("div", { class: "units" }, ...own.map(makeUnit)));
  };
  // A web node has the colour of the node from which it borrows.
  const machines = new Map(NODES.map((node) => [node, node]));
  for (const unit of units) if (unit.web_node && unit.node) machines.set(unit.web_node, unit.node);
  const rows = [...machines].map(([name, node]) => el("div", { class: `machine ${node}` },
    el("b", name === node ? {} : { title: `A web node. It uses the files and ports of ${node}.` }, name),
    el("div", { class: "units" }, ...units.filter((unit) => (unit.web_node ?? unit.node) === name).map(makeUnit))));
  fill(byId("levels"), ...FRONT_LEVELS.map(([level, title]) => column(level, title, "front")),
    el("div", { class: "level machines" }, el("h3", {}, "On each node"), ...rows),
    column("monitoring", "Monitoring", "beside"), column("outside", "Outside", "beside"));
}

/** Replaces a table only if it differs, so that marked text stays marked. @param {string} id @param {string[]} head @param {string[][]} rows @param {string} none @returns {void} */
function showRows(id, head, rows, none = "") {
  const made = rows.length ? table(head, rows) : el("p", { class: "soft" }, none);
  for (const cell of made.querySelectorAll("td:first-child")) cell.setAttribute("title", cell.textContent ?? "");
  if (!byId(id).firstChild?.isEqualNode(made)) fill(byId(id), made);
}

/** @param {SiteFigures} figures @returns {void} */
function showSiteFigures({ monitoring, routes, slowest_statements, usage }) {
  byId("site-figures").parentElement?.toggleAttribute("hidden", monitoring === "no");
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
  const before = known.site;
  known.site = site;
  byId("site-card").hidden = !site;
  if (!site) return meters.clear();
  const processes = (/** @type {Site} */ one) => one.units.map((unit) => `${unit.pid} ${unit.state} ${unit.word === "starting"}`).join();
  const isSteady = before !== null && processes(before) === processes(site);
  for (const unit of site.units) meterOf(unit.name).read(site.at, unit.requests, isSteady);
  for (const one of site.figures.usage) meterOf(one.name).read(site.figures.at, one.cpu_s, isSteady);

  byId("site-card").dataset.level = site.whole ? "good" : site.serves ? "impaired" : "down";
  setText(byId("site-sentence"), site.sentence);
  setText(byId("site-link"), `${site.application}: ${site.url}`);
  byId("site-link").setAttribute("href", site.url);
  const cron = site.figures.cron_node;
  setText(byId("site-cron"), site.units.some((unit) => unit.level === "cron") ? `${cron ?? "No node"} runs the cron jobs.` : "");
  const drawn = site.units.filter((unit) => unit.level !== "outside" || !unit.healthy);
  const rateMax = Math.max(1, ...drawn.map((unit) => meterOf(unit.name).rate ?? 0));
  drawLevels(drawn);
  for (const unit of drawn) unitViews.get(unit.name)?.(unit, unit.level === "cron" && unit.node === cron, rateMax);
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
      byId("site-card").dataset.level = "unknown";
      setText(byId("site-sentence"), `The state of the site is not known: ${reason(error)}`);
    }
    await new Promise((done) => setTimeout(done, SITE_EVERY_MS));
  }
  isFollowingSite = false;
}
