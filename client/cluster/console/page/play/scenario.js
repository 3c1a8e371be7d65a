// Shows a scenario's lines, with the one that is under way, the answers so far and the result.
import { button, byId, el, fill } from "../dom.js";
import { errorOf } from "./host.js";
import { nextLine, now } from "./run.js";

const title = el("h2");
const next = button("Next step", nextLine, { class: "main" });
const lines = el("ol", { id: "scenario-lines", tabindex: 0, "aria-label": "The scenario's lines and answers" });
const result = el("div", { id: "scenario-result", role: "status", tabindex: 0 });
byId("scenario").append(el("div", { class: "head" }, title, next), lines, result);

/** @param {Walkthrough} walkthrough @returns {HTMLElement[]} */
function resultElements({ line, has_ended: hasEnded, mismatch, failure, data }) {
  if (failure) return [el("p", { class: "bad" }, `✕ ${errorOf(failure).message}`)];
  if (mismatch) {
    return [
      el("p", { class: "bad" }, `✕ Line ${mismatch.line}: ${mismatch.what}.`),
      el("pre", {}, `expected: ${mismatch.expected}\nactual:   ${mismatch.actual}`),
    ];
  }
  if (data) {
    return [
      el("p", {}, "Only ", el("code", {}, "plait test"), " compares this run with the serial ones. It ends with this data:"),
      ...data.map(([name, rows]) => el("pre", {}, `${name}\n${rows}`)),
    ];
  }
  if (hasEnded) return [el("p", {}, "✓ The scenario has ended, and all answers are as expected.")];

  const text = line === null ? "The set-up is under way." : `Line ${line} is under way. Next message shows its messages.`;
  return [el("p", { class: "soft" }, text)];
}

/** @param {string} text @param {Walkthrough} walkthrough @returns {void} */
function showLines(text, { line, answers, mismatch }) {
  const items = text.trimEnd().split("\n").map((words, at) => el("li", { "aria-current": at + 1 === line && "step" }, el("code", {}, words)));
  for (const answer of answers) {
    items[answer.line - 1].append(el("samp", { class: answer.is_wrong && "bad" }, `${answer.is_wrong ? "✕" : "→"} ${answer.text}`));
  }
  fill(lines, ...items);

  const inView = items[(line ?? mismatch?.line ?? answers.at(-1)?.line ?? 1) - 1];
  lines.scrollTop = inView.offsetTop - lines.clientHeight / 2;
}

/** @param {Whole} whole @returns {void} */
export function showScenario({ scenario: walkthrough }) {
  const box = byId("scenario");
  const files = now.run.setup.scenario;
  const state = JSON.stringify(walkthrough);
  if (!files || !walkthrough || box.dataset.shown === state) return;

  box.dataset.shown = state;
  box.hidden = false;
  next.ariaDisabled = String(walkthrough.has_ended);
  fill(title, files.name);
  fill(result, ...resultElements(walkthrough));
  showLines(files.text, walkthrough);
}
