// One machine of the picture: its web server, its cache, its database and its files. The elements are made once, so they
// keep the focus.
import { el, fill, setText } from "./dom.js";
import { commandButton, offer } from "./commands.js";

const TILES_MAX = 5;
/** The text of each button of a node, its verb, and the states of the process in which it is offered. */
const NODE_DEEDS = [
  ["Kill", "kill", "running paused"], ["Cut", "cut", "running paused"], ["Pause", "pause", "running"],
  ["Resume", "resume", "paused"], ["Power off", "power-off", "running paused"], ["Stop", "stop", "running paused"],
  ["Clock", "clock", "running paused"], ["Full disk", "full-disk", "running paused"],
  ["Slow disk", "slow-disk", "running paused"], ["Start", "start", "never stopped killed powered-off crashed"],
];

/** @param {string} name @returns {{ element: HTMLElement, show: (node: NodeState) => void }} */
export function makeNodeButtons(name) {
  const element = el("div", { class: "buttons" }, ...NODE_DEEDS.map(([text, verb]) => commandButton(text, `${verb} ${name}`, `${text} ${name}`)));
  const isOffered = (/** @type {NodeState} */ node, /** @type {string} */ command) =>
    NODE_DEEDS.some(([, verb, states]) => command === `${verb} ${name}` && states.split(" ").includes(node.process));
  return { element, show: (node) => offer(element, (command) => isOffered(node, command)) };
}

/** @param {NodeState} node @returns {boolean} */
export const servesAll = (node) => node.database.works && node.cache.works && node.files.works;

/** True if the database and the files fail for one reason, which the machine's head then gives. @param {NodeState} node @returns {boolean} */
const refusesAll = ({ database, files }) => !database.works && !files.works && database.text === files.text;

/** @param {NodeState} node @returns {string} */
function machineTrouble(node) {
  if (node.process !== "running") return `${node.process === "paused" ? "‖" : "✕"} ${node.word}`;
  if (node.cut_off) return "✕ cut off";
  if (refusesAll(node)) return `✕ ${node.database.text}`;
  return [node.clock && `clock ${node.clock}`, node.disk && `disk ${node.disk}`].filter(Boolean).join(", ");
}

/** Replaces a row of tiles only if it differs. @param {HTMLElement} row @param {string} kind @param {CopyRow[]} rows @returns {void} */
function showTiles(row, kind, rows) {
  const shown = JSON.stringify(rows);
  if (row.dataset.shown === shown) return;

  // Long ids leave room for fewer tiles.
  const digits = Math.max(...rows.map(({ id }) => String(id).length), 3);
  const room = Math.max(TILES_MAX + 3 - digits, 1);
  row.style.setProperty("--tiles", String(room));
  row.classList.toggle("long", room < TILES_MAX);

  row.dataset.shown = shown;
  fill(row, ...rows.slice(-room).map(({ id, writer }) => {
    const title = `${kind} ${id}${writer ? `, written on ${writer}` : ""}`;
    return el("li", { class: `${kind} ${writer ?? ""}`, title }, el("b", {}, String(id)), kind === "row" && el("small", {}, writer ?? "\xa0"));
  }));
}

/** Without buyers, a node shows the newest ids of the table that was written last. @param {NodeState} node @returns {{ rows: CopyRow[], caption: string }} */
function ownRows({ name, database, newest_ids: newest }) {
  if (!newest) return { rows: [], caption: database.program ? "" : "no rows seen yet" };
  const rows = newest.ids.map((id) => ({ id, writer: newest.are_own ? name : null, has_invoice: false }));
  return { rows, caption: `${newest.are_own ? `${rows.length ? "its" : "no"} new ids` : "last ids"} in ${newest.table}` };
}

/** @param {string} kind @param {string} title @param {HTMLElement[]} parts @returns {HTMLElement} */
const serviceCell = (kind, title, ...parts) =>
  el("div", { class: `service ${kind}` }, el("span", { class: "service-name" }, title), ...parts, el("div", { class: "units" }));

/**
 * `show` takes the traffic from the buyers that come now, and the rows from `writers`, who may have left.
 * @param {string} name @param {number} position
 * @returns {{ element: HTMLElement, show: (node: NodeState, buyers: Buyers | null, writers: Buyers | null) => void }}
 */
export function makeMachine(name, position) {
  const [trouble, raftRole] = [el("span", { class: "trouble" }), el("small", { class: "raft" })];
  const buttons = makeNodeButtons(name);
  const traffic = el("span", { class: "traffic" });
  const [role, cacheText] = [el("span", { class: "cache-role" }), el("small", { class: "caption" })];
  const [rows, ids, databaseText] = [el("ol", { class: "tiles" }), el("small", { class: "caption ids" }), el("small", { class: "caption" })];
  const [invoices, filesText] = [el("ol", { class: "tiles" }), el("small", { class: "caption" })];

  const cells = {
    web: serviceCell("web", "Web", traffic, el("div", { class: "notes" })),
    cache: serviceCell("cache", "Cache", role, cacheText),
    database: serviceCell("database", "Database", rows, ids, databaseText),
    files: serviceCell("files", "Files", invoices, filesText),
  };
  const element = el("article", { id: `machine-${name}`, class: `machine ${name}`, "aria-label": `Machine ${name}` },
    el("header", {}, el("h2", {}, name), trouble, raftRole, buttons.element), ...Object.values(cells));

  /** @param {NodeState} node @param {Buyers | null} buyers @returns {void} */
  function showData(node, buyers) {
    const copy = buyers?.subject === "order" ? buyers.copies[position] : null;
    const given = buyers?.own_ids[name]?.toSorted((a, b) => a - b);
    const shown = copy ? { rows: copy.rows, caption: given ? `gives ${given.join(", ")}` : "gives no ids" } : ownRows(node);
    showTiles(rows, "row", shown.rows);
    showTiles(invoices, "invoice", shown.rows.filter((row) => row.has_invoice));
    setText(ids, shown.caption);

    // A real server's own words name its role. Plait's are shown only if they say more than the tiles do.
    const isServing = node.process === "running" && !refusesAll(node);
    const isNews = (/** @type {Service} */ service) => isServing && (Boolean(service.program) || !service.works);
    setText(databaseText, isNews(node.database) ? node.database.text.replace(/^MariaDB |(?<= )Primary with /g, "") : "");
    setText(filesText, isNews(node.files) || (!copy && isServing) ? node.files.text : "");
    element.classList.toggle("old", copy?.is_current === false);
  }

  return { element, show: (node, buyers, writers) => {
    const runs = node.process === "running";
    element.classList.toggle("down", !runs);
    element.classList.toggle("out", !runs || node.cut_off || !(node.database.works || node.files.works));
    element.classList.toggle("leads", node.leads);
    setText(trouble, machineTrouble(node));
    setText(raftRole, node.term === null ? "" : `${node.leads ? "leader" : "follower"}, term ${node.term}`);
    buttons.show(node);

    const rate = runs ? Math.round(buyers?.rates[`${name}/web`] ?? 0) : 0;
    const hasQueue = runs && buyers?.open.some(({ hops }) => hops.some((hop) => hop.at === `${name}/web` && hop.to === null));
    setText(traffic, rate ? `${rate} request${rate === 1 ? "" : "s"} a second` : hasQueue ? "requests wait" : buyers ? "serves no request" : "no requests");
    traffic.classList.toggle("soft", !rate);

    const isPrimary = runs && Boolean(node.cache.is_primary);
    setText(role, isPrimary ? "primary" : node.cache.works ? "replica" : runs ? "✕" : "down");
    role.classList.toggle("primary", isPrimary);
    setText(cacheText, runs ? node.cache.text.replace(/(?<=^|: )(primary|replica( of n\d)?), /, "") : "");
    cacheText.title = node.cache.text;

    for (const service of /** @type {const} */ (["cache", "database", "files"])) cells[service].classList.toggle("failing", runs && !node[service].works);
    showData(node, writers);
  } };
}
