// Find the bug: the challenges, the checker's finding, and the lines of the source that decide a finding or a conflict.
import { button, byId, el, fill } from "../dom.js";
import { hasModule } from "./host.js";
import { act, back, hears, leaveFor, now, open, pause } from "./run.js";

/** @param {Quote} quote @param {number} around @returns {HTMLElement} */
function quoteElement({ path, first, marked, lines }, around = lines.length) {
  const shown = lines.map((text, at) => ({ text, number: first + at })).filter(({ number }) => Math.abs(number - marked) <= around);
  const indent = Math.min(...shown.filter(({ text }) => text).map(({ text }) => text.search(/\S/)));
  return el("div", { class: "quote" }, el("small", {}, `${path}, line ${marked}`),
    el("pre", { tabindex: 0 }, ...shown.map(({ text, number }) => el(number === marked ? "mark" : "span", {}, `${String(number).padStart(3)}  ${text.slice(indent)}\n`))));
}

/** @param {Lessons} lessons @returns {void} */
export function listChallenges({ challenges }) {
  const here = challenges.find(({ bug }) => bug === now.run.setup.challenge);
  const start = (/** @type {Challenge} */ { bug }) => leaveFor(`#challenge=${bug}`);
  const isOffered = (/** @type {Challenge} */ one) => one.is_built || hasModule;
  const all = el("ul", { class: "lab-list" }, ...challenges.map((one) => el("li", {}, el("span", { class: "fill" }, one.title),
    button("Start", () => start(one), { "aria-label": `Start ${one.title}`, disabled: isOffered(one) ? null : "" }))));
  const lacks = !challenges.every(isOffered) && el("p", { class: "soft" }, "Most challenges need a planted bug, and those are left out of a program that also runs real clusters. The static site has them all. Build it with ", el("code", {}, "just playground"), ".");
  if (!here) return void fill(byId("challenges"), el("p", {}, "Each challenge breaks one line of the code. Nothing shows until you bring about the right faults. Then the simulator's checker stops the time."), lacks, all);
  const solve = async () => {
    await pause();
    await open({ run: { setup: now.run.setup, actions: [] } });
    // The checker ends the run before the solution has its answer.
    await act({ do: "solve" }, true).catch(() => {});
  };
  const write = (/** @type {string} */ node) => button(node, () => act({ do: "command", text: `write ${node}` }).catch(() => {}), { "aria-label": `Write on ${node}` });
  fill(byId("challenges"), el("h3", {}, here.title), el("p", {}, here.task),
    el("div", { class: "buttons" }, el("span", {}, "Write on"), ...["n1", "n2", "n3"].map(write), el("span", { class: "fill" }), button("Begin again", () => start(here))),
    el("details", {}, el("summary", {}, "Hint"), el("p", {}, here.hint)),
    el("details", {}, el("summary", {}, "A solution"), el("pre", {}, here.solution.join("\n")), button("Show me", solve)),
    el("details", {}, el("summary", {}, "All challenges"), lacks, all));
}

/** @param {Whole} whole @param {boolean} isOver @returns {void} */
export function showFinding({ violations: [first], found }, isOver) {
  const box = byId("finding");
  if (box.hidden !== isOver) return;
  box.hidden = !isOver;
  if (!isOver) return;
  // Natively a node's panic ends only that node.
  if (first?.invariant === "panic") hears.trouble(first.what, { run: now.run, at: now.at });
  box.classList.toggle("won", Boolean(found) || !first);
  fill(box, el("h2", {}, found ? "You have found the bug" : first ? "An invariant is violated" : "This run has ended, and no check has failed"),
    first ? el("p", {}, "The check ", el("code", {}, first.invariant), ` has failed: ${first.what}.`) : el("p", {}, "A run lasts as long as its plan, and at most an hour."),
    found && el("p", {}, el("b", {}, "The rule: "), found.rule), found && quoteElement(found.quote),
    el("p", {}, button(first ? "Go back, and see how it came about" : "Go back", back))).focus();
}

/** @param {Log} log @param {Quote} line @returns {void} */
export function showConflict({ refused: [write], writes }, line) {
  const [box, found] = [byId("conflict"), write?.refusal?.match(/^(.*) was written at seqno (\d+), after this transaction read at (\d+)/s)];
  if (box.dataset.shown === String(write?.seqno)) return;
  [box.dataset.shown, box.hidden] = [String(write?.seqno), !found];
  if (!found) return;
  const [, row, seqno] = found;
  const entry = writes.find((other) => other.seqno === Number(seqno))?.entry;
  const winner = entry === undefined ? "an earlier entry" : `entry ${entry} (seqno ${seqno})`;
  fill(box, el("div", { class: "head" }, el("h2", {}, `A conflict: entry ${write.entry} is refused`), button("Close", () => (box.hidden = true), { class: "quiet" })),
    el("p", {}, `Its transaction on ${write.origin} read ${row} before ${winner} changed it. Each node finds that out in this line:`), quoteElement(line, 0));
}
