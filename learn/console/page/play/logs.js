// The three logs in one grid: a column for each node, and a row for each index. A term has a colour, and a label too.
import { NODES, byId, count, el, fill, setText } from "../dom.js";

const ROWS = 7;
const TERM_COLOURS = 4;
/** The content of an entry with which the nodes agree on their versions. */
const START_UP = "(start-up)";

/** @param {string} name @param {string} absent @returns {{ element: HTMLElement, show: (ms: number[] | null | undefined) => void }} */
function makeCountdown(name, absent) {
  const bar = el("i");
  const text = el("span");
  const element = el("div", { class: `countdown ${name}` }, el("small", {}, name), el("div", { class: "bar" }, bar), text);
  return { element, show: (ms) => {
    bar.style.width = `${ms ? Math.min((100 * ms[0]) / ms[1], 100) : 0}%`;
    setText(text, ms ? `${ms[0]} ms` : absent);
  } };
}

/** @param {Inside} inside @param {NodeState | undefined} node @returns {string} */
function officeOf({ role }, node) {
  if (node?.process !== "running") return node?.word ?? "";
  if (node.cut_off) return role === "leader" ? "leader, cut off" : "cut off";
  return role ?? "joining";
}

/** A node's term, vote, commit index, timer and lease. @returns {{ element: HTMLElement, show: (inside: Inside) => void }} */
export function makeFacts() {
  const ballot = el("div", { class: "ballot" });
  const commitIndex = el("div", { class: "commit-index" });
  const timer = makeCountdown("timer", "off");
  const lease = makeCountdown("lease", "none");
  const element = el("div", { class: "facts" }, ballot, commitIndex, timer.element, lease.element);

  return { element, show: (inside) => {
    setText(ballot, inside.role ? `term ${inside.term}, ${inside.vote ? `vote: ${inside.vote}` : "no vote"}` : "");
    setText(commitIndex, inside.role ? `commit index ${count(inside.committed ?? 0)}` : "only its disk is left");
    timer.show(inside.timer);
    lease.show(inside.lease);
  } };
}

/** In the tour, a column's head stands for its node. @param {string} name @returns {{ element: HTMLElement, show: (inside: Inside, node: NodeState | undefined) => void }} */
function makeHead(name) {
  const office = el("span", { class: "office" });
  const services = el("ul", { class: "services" }, ...["database", "cache", "files"].map((service) => el("li", {}, service)));
  const facts = makeFacts();
  const element = el("th", { id: `log-${name}`, class: name, scope: "col" },
    el("div", { class: "name" }, el("span", { class: "whose" }, "The log of "), el("b", {}, name), " ", office), services, facts.element);

  return { element, show: (inside, node) => {
    setText(office, officeOf(inside, node));
    facts.show(inside);
    element.classList.toggle("out", !node?.serves);
  } };
}

/** How far an entry has come on one node. @param {Inside} inside @param {number} index @returns {string} */
function stageOf({ committed = 0, synced }, index) {
  if (index <= committed) return "committed";
  return index <= synced ? "on disk" : "in memory";
}

/** @param {Inside} inside @param {number} node @param {number} index @param {Write[]} refused @returns {HTMLElement} */
function cellOf(inside, node, index, refused) {
  const at = inside.entries.findIndex(([own]) => own === index);
  if (at < 0) return el("td", { class: NODES[node] });

  const term = inside.entries[at][1];
  const content = inside.contents[at] ?? "";
  const stage = stageOf(inside, index);
  // A node refuses an entry when it applies it. Another node may have a different entry at this index.
  const isRefused = refused.some((write) => write.entry === index && write.stages[node]);
  const state = isRefused ? "✕ refused" : stage === "committed" ? "✓ committed" : stage;

  const attributes = {
    class: `entry colour-${term % TERM_COLOURS} ${stage.replace(" ", "-")}${isRefused ? " refused" : ""}`,
    title: `Entry ${index} of term ${term}: ${content}. It is ${stage}${isRefused ? ", and its write is refused" : ""}.`,
  };
  return el("td", { class: NODES[node] },
    el("div", attributes, el("span", { class: "content" }, content), el("span", { class: "term" }, `t${term}`), el("span", { class: "state" }, state)));
}

/** @param {Inside[]} insides @param {number} index @returns {boolean} true if the entry is committed, is in all logs, and only starts the cluster */
function isStartUp(insides, index) {
  const isCommitted = insides.some(({ committed = 0 }) => index <= committed);
  return isCommitted && insides.every(({ entries, contents }) => contents[entries.findIndex(([own]) => own === index)] === START_UP);
}

/** @param {Inside[]} insides @param {Write[]} refused @returns {HTMLElement[]} */
function rowsOf(insides, refused) {
  const ends = insides.map(({ entries }) => entries.at(-1)?.[0] ?? 0);
  const last = Math.max(...ends);
  const first = Math.max(last - ROWS + 1, 1);

  // The newest entry is always in the last row.
  const rows = [];
  for (let index = first; index <= last; index++) {
    const from = index;
    if (isStartUp(insides, index)) {
      while (isStartUp(insides, index + 1)) index++;
      const text = `${from === index ? `Entry ${from}` : `Entries ${from} to ${index}`}: the nodes tell each other their versions.`;
      rows.push(el("tr", { class: "start-up" }, el("td"), el("td", { colspan: 3 }, text)));
      continue;
    }

    const cells = insides.map((inside, node) => {
      const isBehind = from === last && ends[node] > 0 && ends[node] < last - 1;
      return isBehind ? el("td", { class: `${NODES[node]} behind` }, `ends at ${count(ends[node])}`) : cellOf(inside, node, from, refused);
    });
    const label = index > 999 ? `…${String(index).slice(-2)}` : String(index);
    rows.push(el("tr", { "data-index": index }, el("th", { scope: "row", title: `Index ${index}` }, label), ...cells));
  }
  return rows;
}

const heads = NODES.map(makeHead);
const entries = el("tbody", { id: "entries" });
const LEGEND = [
  "Each row is one index. The label t2 and a colour give the entry's term.",
  "A node asks for votes when its timer ends. A closed connection to the leader shortens the timer.",
  "A node may answer reads while its lease lasts.",
];
byId("logs").append(
  el("table", {}, el("thead", {}, el("tr", {}, el("td"), ...heads.map(({ element }) => element))), el("tbody", { id: "traffic" }), entries),
  el("p", { id: "logs-legend", class: "legend" }, LEGEND.join(" ")));

/** @param {Inside[]} insides @param {Whole | null} whole @returns {void} */
export function showLogs(insides, whole) {
  insides.forEach((inside, at) => heads[at].show(inside, whole?.cluster.nodes[at]));

  const refused = whole?.log.refused ?? [];
  const shown = JSON.stringify([insides.map((inside) => [inside.entries, inside.contents, inside.synced, inside.committed]), refused]);
  if (entries.dataset.shown === shown) return;
  entries.dataset.shown = shown;
  fill(entries, ...rowsOf(insides, refused));
}
