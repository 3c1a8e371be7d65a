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

/** @param {Write} write @returns {HTMLElement} */
function block(write) {
  const classes = `write ${write.service} ${write.origin}${write.refusal ? " refused" : ""}${write.seqno === picked ? " picked" : ""}`;
  const made = el("i", { class: classes, title: describeWrite(write) }, write.refusal ? "✕" : write.origin);
  // Under load the block is gone before a click would end.
  made.addEventListener("pointerdown", () => pick(write));
  return made;
}

/** A node that has died may have a write on its disk, although it could not report that. @returns {HTMLElement} */
const unseen = () => el("i", { class: "gap", title: "This node has not reported the write. Its disk may have it." }, "?");

/** @param {Log} log @returns {void} */
function paintLog(log) {
  const newest = log.writes.at(-1)?.seqno ?? 0;
  const gaps = (/** @type {number} */ n) => Array.from({ length: n }, () => el("i", { class: "gap" }));
  fill(byId("ribbons"), ...NODES.map((name, at) => {
    const old = log.behind[at];
    const last = (old.at(-1) ?? log.writes.findLast((write) => write.stages[at]))?.seqno;
    // Old writes must not stand in the columns of the others' newest ones, as if the logs had diverged.
    const blocks = old.length
      ? [el("span", { class: "break" }, `⋯ last seen ${count(newest - (last ?? 0))} writes before the newest one`)]
      : [...gaps(BLOCKS - log.writes.length), ...log.writes.map((write) => (write.stages[at] ? block(write) : unseen()))];
    const isBehind = last !== undefined && last < newest;
    const place = last === undefined ? "no write seen" : `${isBehind ? "last seen " : ""}at seqno ${count(last)}`;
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
