// The log on each node as a ribbon: one block for each write, the newest on the right.
import { NODES, byId, count, el, fill, setText } from "./dom.js";
import { describeWrite, showPath } from "./path.js";

const BLOCKS = 32;

/** @type {Log | null} */
let shownLog = null;
/** @type {number | null} */
let picked = null;

/** @param {Write} write @returns {void} */
function pick(write) {
  picked = write.seqno;
  setText(byId("chosen"), describeWrite(write));
  showPath(write);
  if (shownLog) paintLog(shownLog);
}

/** @param {Write} write @param {string} more @returns {HTMLElement} */
function block(write, more = "") {
  const classes = `write ${write.service} ${write.origin}${write.refusal ? " refused" : ""}${write.seqno === picked ? " picked" : ""}${more}`;
  const made = el("i", { class: classes, title: describeWrite(write) }, write.refusal ? "✕" : write.origin.slice(1));
  // Under load the block is gone before a click would end.
  made.addEventListener("pointerdown", () => pick(write));
  return made;
}

/** @param {Log} log @returns {void} */
function paintLog(log) {
  const newest = log.writes.at(-1)?.seqno ?? 0;
  const gaps = (/** @type {number} */ n) => Array.from({ length: n }, () => el("i", { class: "gap" }));
  fill(byId("ribbons"), ...NODES.map((name, at) => {
    const old = log.behind[at];
    const last = (old.at(-1) ?? log.writes.findLast((write) => write.stages[at]))?.seqno;
    const blocks = old.length
      ? [...old.map((write) => block(write, " old")), ...gaps(BLOCKS - old.length)]
      : [...gaps(BLOCKS - log.writes.length), ...log.writes.map((write) => (write.stages[at] ? block(write) : gaps(1)[0]))];
    const isBehind = last !== undefined && last < newest;
    const place = last === undefined ? "no write seen" : isBehind ? `${count(newest - last)} behind` : `at write ${count(last)}`;
    return el("div", { class: `ribbon ${name}` }, el("b", {}, name), el("div", { class: "blocks", "aria-hidden": "true" }, ...blocks),
      el("small", { class: isBehind ? "bad" : null }, place));
  }));
}

/** @param {Log} log @returns {void} */
export function showLog(log) {
  if (log === shownLog) return;
  const lines = log.refused.map(describeWrite);
  if (lines.join("") !== byId("refused").textContent) fill(byId("refused"), ...lines.map((line) => el("li", {}, line)));
  paintLog((shownLog = log));
}

byId("ribbons").addEventListener("keydown", (event) => {
  const [step, writes] = [{ ArrowLeft: -1, ArrowRight: 1 }[event.key], shownLog?.writes ?? []];
  if (!step || !writes.length) return;
  event.preventDefault();
  const at = writes.findIndex((write) => write.seqno === picked);
  pick(writes[at < 0 ? writes.length - 1 : Math.min(Math.max(at + step, 0), writes.length - 1)]);
});
