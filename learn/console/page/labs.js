// The list of labs, and the lab that runs on this cluster: question, steps, checks and result.
import { button, byId, el, fill, reason } from "./dom.js";
import { acting } from "./commands.js";
import { address, ask, known, standIn } from "./source.js";
import { answerElement } from "./sql.js";

const labNote = el("p", { role: "status" });
const labBody = el("div", { class: "step" });
byId("labs").append(labBody, labNote);

/** The time at which the lab of this page began. If it changes, the page shows another cluster. @type {number | null} */
let labBegan = null;

/** Asks the console, and shows a failure. @template T @param {object} act @param {string} doing @returns {Promise<T | null>} */
async function labAct(act, doing = "") {
  [labNote.textContent, labNote.className] = [doing, "soft"];
  try {
    /** @type {T} */
    const result = await ask("lab", act);
    labNote.textContent = "";
    return result;
  } catch (error) {
    // A lab's own console ends with its cluster, before it can answer.
    if (!(error instanceof TypeError && doing)) [labNote.textContent, labNote.className] = [`✕ ${reason(error)}`, "bad"];
    return null;
  }
}

/** Paragraphs, with `code` between backticks. @param {string} text @returns {HTMLElement[]} */
const prose = (text) => text.split(/\n\s*\n/).map((part) =>
  el("p", {}, ...part.split("`").map((piece, at) => (at % 2 ? el("code", {}, piece) : piece))));

/** Builds the Markdown that the console has read. @param {Piece[]} pieces @returns {HTMLElement} */
function introduction(pieces) {
  /** @type {HTMLElement[]} */
  const path = [el("div", { class: "prose" })];
  for (const piece of pieces) {
    const parent = path[path.length - 1];
    if (piece.is === "close") path.pop();
    else if (piece.is === "text") parent.append(piece.text);
    else path.push(parent.appendChild(el(piece.tag, piece.href ? { href: piece.href, target: "_blank", rel: "noreferrer" } : { start: piece.start })));
  }
  return path[0];
}

/** @param {string} id @returns {Promise<void>} */
async function startLab(id) {
  /** @type {{ console: string | null } | null} */
  const started = await labAct({ do: "start", id }, "Making a cluster for the lab…");
  if (started?.console) location.assign(started.console);
}

/** @param {LabState} state @returns {HTMLElement[]} */
function labList({ labs, elsewhere, trouble }) {
  const item = (/** @type {LabState["labs"][0]} */ lab) => el("li", {},
    el("span", { class: "fill" }, lab.passed && el("b", { class: "good", title: "passed" }, "✓ "), `${lab.number ?? ""} ${lab.title} `, el("small", {}, `${lab.minutes} min`)),
    lab.under_way && elsewhere ? el("a", { class: "button main", href: elsewhere }, "Go on") : acting(button("Start", () => startLab(lab.id), { "aria-label": `Start ${lab.title}` })));
  return [
    el("p", { class: trouble ? "bad" : "soft" }, trouble ? `${trouble.what}: ${trouble.why}` : "A lab runs on a cluster of its own. It never touches your data."),
    el("ul", { class: "lab-list" }, ...labs.map(item)),
    el("p", {}, standIn.answer ? "To hand in a lab, copy its link when you are done." : el("a", { class: "button", href: address("lab-export") }, "Export your results")),
  ];
}

/** @param {LabState} state @param {LabHere} lab @returns {HTMLElement} */
function labQuestion(state, lab) {
  const choices = lab.question.answers.map((_, at) => el("input", { type: "radio", name: "prediction", value: String.fromCharCode(97 + at) }));
  const predict = async () => {
    const choice = choices.find((one) => one.checked)?.value;
    if (!choice) return void (labNote.textContent = "Choose an answer first.");
    paintLabs((await labAct({ do: "predict", choice })) ?? state);
    labBody.querySelector("button")?.focus();
  };
  return el("fieldset", {}, el("legend", {}, lab.question.text),
    ...choices.map((choice, at) => el("label", {}, choice, ` ${lab.question.answers[at]}`)),
    el("p", {}, acting(button("Predict", predict, { class: "main" }))));
}

/** @param {LabStep} step @param {() => Promise<unknown>} check @returns {{ element: HTMLElement, run: () => Promise<boolean> }} */
function labStep(step, check) {
  const [output, answer] = [el("div"), el("input", { type: "text", "aria-label": "Your answer", maxlength: 200 })];
  let isDone = false;
  const run = async (byHand = false) => {
    if (isDone && !byHand) return true;
    fill(output, el("small", {}, "running…"));
    const isAnswer = step.asks && byHand;
    /** @type {LabRan | null} */
    const ran = await labAct(isAnswer ? { do: "answer", text: answer.value } : { do: "step", number: step.number });
    isDone = Boolean(ran && (isAnswer || ran.as_expected));
    const answers = ran?.answers ?? [];
    fill(output, ...answers.map(answerElement), !answers.length && Boolean(ran?.output) && el("pre", { class: /\S {2,}\S.* {2,}\S/.test(ran?.output ?? "") ? "output table" : "output", tabindex: 0 }, ran?.output ?? ""),
      el("small", { class: isDone ? "good" : "bad" }, isDone ? (step.background ? "✓ started" : "✓ done") : "✕ This did not go as the lab expects."));
    await check();
    return isDone;
  };
  const typed = step.sql ? `-- session ${step.session} on ${step.node}\n${step.sql}` : (step.command ?? "Ctrl-C");
  const label = step.asks ? "Answer" : "Run";
  return { run, element: el("li", { class: "step" },
    el("p", { class: "task" }, el("span", { class: "fill" }, `${step.number}. ${step.say}`), acting(button(label, () => run(true), { "aria-label": `${label} step ${step.number}` }))),
    step.asks ? answer : el("pre", {}, typed), output) };
}

/** @param {LabHere} lab @returns {HTMLElement[]} */
function labWork(lab) {
  const [checks, hints] = [el("div", { id: "checks", class: "step", role: "status" }), el("div", {}, ...lab.hints.flatMap(prose))];
  const check = async (isPressed = false) => {
    /** @type {LabRecord | null} */
    const record = await ask("lab", { do: "check", is_pressed: isPressed }).catch(() => null);
    if (!record) return;
    const first = record.checks.find((one) => !one.passed);
    fill(checks, ...record.checks.map((one) => el("div", { class: one.passed ? "good" : null }, `${one.passed ? "✓" : "○"} ${one.say} `, one === first && el("small", {}, `Seen: ${one.seen}`))),
      record.passed && el("div", { id: "ending", class: "ending" }, el("b", {}, record.ending ?? ""),
        el("p", {}, `${record.predicted_right ? "Your prediction was right:" : "You predicted otherwise. The answer is"} ${record.explanation}`)));
  };
  const hint = async () => {
    /** @type {LabState | null} */
    const state = await labAct({ do: "hint" });
    fill(hints, ...(state?.here?.hints ?? []).flatMap(prose));
  };
  const steps = lab.steps.map((step) => labStep(step, check));
  const solve = async () => {
    for (const step of steps) if (!(await step.run())) return;
  };
  check();
  return [el("p", { class: "soft" }, `${lab.question.text} You predict: ${lab.question.answers[lab.prediction ?? 0]}`),
    el("ol", {}, ...steps.map((step) => step.element)), checks,
    el("div", { class: "buttons" }, acting(button("Check", () => check(true), { class: "main" })), acting(button("Hint", hint)), acting(button("Show me", solve))), hints];
}

/** @param {LabState} state @returns {void} */
export function paintLabs(state) {
  const lab = state.here;
  if (!lab) return void fill(labBody, ...labList(state));
  const end = async () => {
    await labAct({ do: "reset" }, "The lab has ended, and its cluster is being removed.");
    history.back();
  };
  fill(labBody, el("h2", {}, `Lab ${lab.number ?? lab.id}: ${lab.title}`), introduction(lab.markup),
    ...(lab.prediction === null ? [labQuestion(state, lab)] : labWork(lab)),
    el("div", { class: "buttons" }, acting(button("Begin again", () => startLab(lab.id))), acting(button("End the lab", end))),
    el("details", {}, el("summary", {}, "All labs"), ...labList(state)));
}

/** Reads the labs, unless a lab is on the page already. @returns {Promise<void>} */
export async function loadLabs() {
  /** @type {LabState | null} */
  const state = await ask("lab").catch(() => null);
  const began = state?.here?.began ?? null;
  // A new lab's console answers before the lab's setup has ended.
  if (began === null && known.hello?.is_lab) return void setTimeout(loadLabs, 300);
  if (labBegan !== null && began !== labBegan) return location.reload();
  if (state && labBegan === null) paintLabs(state);
  labBegan = began;
}
