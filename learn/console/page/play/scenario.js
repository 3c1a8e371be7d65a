// Shows a scenario with a column for each session: the line that is under way, the answers so far, and the result.
import { button, byId, el, fill, setText } from "../dom.js";
import { errorOf } from "./host.js";
import { encode } from "./link.js";
import { leaveFor, nextLine, now } from "./run.js";

const SERVERS = [["innodb", "One MySQL or MariaDB"], ["galera", "MariaDB Galera"], ["plait", "Plait's own services"]];
/** With more sessions, all lines have the whole width. */
const COLUMNS_MAX = 4;

/** Begins the run again by another server's rules. @param {string} like @returns {Promise<unknown>} */
async function playLike(like) {
  const { scenario } = now.run.setup;
  return scenario && leaveFor(await encode({ run: { setup: { scenario: { ...scenario, like } }, actions: [] } }));
}

const title = el("h2");
const servers = SERVERS.map(([like, meaning]) => button(like, () => playLike(like), { title: meaning }));
const next = button("Next step", nextLine, { class: "main" });
const names = el("div", { id: "scenario-names", "aria-hidden": "true" });
const lines = el("ol", { id: "scenario-lines", tabindex: 0, "aria-label": "The scenario's lines and answers" });
const result = el("div", { id: "scenario-result", role: "status", tabindex: 0 });
const choice = el("div", { class: "buttons", role: "group", "aria-label": "The server's rules" }, el("span", { class: "soft" }, "Like"), ...servers);
byId("scenario").append(el("div", { class: "head" }, title, choice, next), names, lines, result);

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
function showLines(text, { line, answers, mismatch, sessions }) {
  const items = text.trimEnd().split("\n").map((words, at) =>
    el("li", { "aria-current": at + 1 === line && "step" }, el("div", {}, el("code", {}, words))));
  for (const answer of answers) {
    items[answer.line - 1].firstElementChild?.append(el("samp", { class: answer.is_wrong && "bad" }, `${answer.is_wrong ? "✕" : "→"} ${answer.text}`));
  }

  const columns = sessions.length <= COLUMNS_MAX ? sessions : [];
  byId("scenario").style.setProperty("--columns", String(Math.max(columns.length, 1)));
  columns.forEach((session, at) => session.lines.forEach((number) => {
    items[number - 1].classList.add("step");
    items[number - 1].style.setProperty("--column", String(at + 2));
  }));
  fill(names, ...columns.map(({ name }) => el("b", {}, name)));
  fill(lines, ...items);

  const inView = items[(line ?? mismatch?.line ?? answers.at(-1)?.line ?? 1) - 1];
  lines.scrollTop = inView.offsetTop - lines.clientHeight / 2;
}

/** The banner is about the nodes, which may be well although the scenario has failed. @param {Walkthrough} walkthrough @returns {void} */
function showFailure({ mismatch }) {
  if (!mismatch) return;
  byId("banner").dataset.level = "down";
  byId("headline").hidden = false;
  setText(byId("headline"), `The scenario fails in line ${mismatch.line}.`);
}

/** @param {Whole} whole @returns {void} */
export function showScenario({ scenario: walkthrough }) {
  const box = byId("scenario");
  const files = now.run.setup.scenario;
  if (!files || !walkthrough) return;

  showFailure(walkthrough);
  const state = JSON.stringify(walkthrough);
  if (box.dataset.shown === state) return;

  box.dataset.shown = state;
  box.hidden = false;
  // The playground's own two sessions would look like the scenario's.
  byId("sql").hidden = now.run.actions.every(([, action]) => action.do !== "sql");
  next.ariaDisabled = String(walkthrough.has_ended);
  SERVERS.forEach(([like], at) => (servers[at].ariaPressed = String(like === (walkthrough.like ?? "plait"))));

  fill(title, files.name);
  fill(result, ...resultElements(walkthrough), ...walkthrough.notes.map((note) => el("p", { class: "soft" }, note)));
  showLines(files.text, walkthrough);
}
