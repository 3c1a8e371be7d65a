// The steps that lessons are made of. Each returns when the student, or the time, has gone on.
import { button, el, fill } from "../dom.js";
import { act, now, pause, play } from "./run.js";

/** The time stops after this long without a step, so that a page that is left open does not fill the memory. */
const IDLE_MS = 120000;
/** Beside a result, it stops this long after the student's deed. The deed is then still in the chart. */
const RESULT_MS = 22000;
/** A wait for something ends after this time, even if it has not come. */
const WATCH_MS_MAX = 30000;

export const card = {
  words: el("div", { id: "lesson-words", role: "status", tabindex: -1 }),
  choices: el("div", { id: "lesson-choices" }),
};

/** The clock of the lesson, in milliseconds. A recording brings its own. */
export const time = { now: () => now.at / 1e6, run: () => void (now.isPlaying || play()), stop: () => void pause() };

/** Runs at each moment. @type {(() => void) | null} */
let onMoment = null;
let stopsAt = Infinity;
let lastDeedAt = 0;
let markedSelector = "";
/** @type {{ answers: string[], chosen: number } | null} */
let prediction = null;

/** @returns {void} */
function mark() {
  const wanted = new Set(markedSelector ? document.querySelectorAll(markedSelector) : []);
  for (const element of document.querySelectorAll(".marked")) if (!wanted.has(element)) element.classList.remove("marked");
  for (const element of wanted) element.classList.add("marked");
}

/** Call it for each moment. @returns {void} */
export function followTime() {
  mark();
  onMoment?.();
  if (time.now() < stopsAt) return;

  stopsAt = Infinity;
  time.stop();
}

/** @param {string} kind @param {HTMLElement[]} words @param {HTMLElement[]} choices @param {string} marks @returns {void} */
function showStep(kind, words, choices, marks) {
  const hadFocus = card.choices.contains(document.activeElement) || document.activeElement === card.words;
  fill(card.words, ...words).dataset.kind = kind;
  fill(card.choices, ...choices).dataset.kind = kind;
  if (hadFocus) (card.choices.querySelector("button") ?? card.words).focus({ preventScroll: true });

  markedSelector = marks;
  onMoment = null;
  stopsAt = kind === "result" ? Math.max(lastDeedAt + RESULT_MS, time.now() + 3000) : time.now() + IDLE_MS;
  mark();
  // On a phone, the card hides a part of the page.
  document.querySelector(".marked")?.scrollIntoView({ block: "nearest" });
  time.run();
}

/** @param {string} text @returns {HTMLElement} */
const kindLabel = (text) => el("p", { class: "kind" }, text);
/** @param {string} text @returns {HTMLElement} */
const sentence = (text) => el("p", { class: "sentence" }, text);

/** @param {string} text @param {{ marks?: string, label?: string, code?: string }} [how] @returns {Promise<void>} */
export const say = (text, { marks = "", label = "Next", code } = {}) => new Promise((done) =>
  showStep("say", [sentence(text), ...(code ? [el("pre", {}, code)] : [])], [button(label, done, { class: "go" })], marks));

/** @param {string} question @param {string[]} answers @param {string} marks @returns {Promise<void>} */
export const predict = (question, answers, marks = "") => new Promise((done) => {
  const choose = (/** @type {number} */ chosen) => {
    prediction = { answers, chosen };
    done();
  };
  showStep("predict", [kindLabel("Predict"), sentence(question)], answers.map((answer, at) => button(answer, () => choose(at))), marks);
});

/** Waits for the student's click on the card. @param {string} text @param {string} label @param {string} marks @returns {Promise<void>} */
export async function offerDeed(text, label, marks = "") {
  await new Promise((done) => showStep("act", [kindLabel("Try it"), sentence(text)], [button(label, () => done(null), { class: "go" })], marks));
  lastDeedAt = time.now();
}

/** Lets the student give a command, on the card or with its own button in the picture. @param {string} text @param {string} label @param {string} command @returns {Promise<void>} */
export async function press(text, label, command) {
  const earlier = now.run.actions.length;
  const isGiven = () => now.run.actions.slice(earlier).some(([, action]) => action.text === command);

  const inPicture = new Promise((done) => queueMicrotask(() => (onMoment = () => isGiven() && done(null))));
  await Promise.race([offerDeed(text, label, `:is(#picture, #site) [data-button="${command}"]`), inPicture]);
  lastDeedAt = time.now();
  if (isGiven()) return;

  showWatching(text);
  await act({ do: "command", text: command });
}

/** @param {string} text @param {string} marks @returns {HTMLProgressElement} */
export function showWatching(text, marks = "") {
  const progress = el("progress", { "aria-label": "The time to watch" });
  showStep("watch", [kindLabel("Watch"), sentence(text)], [progress], marks);
  return progress;
}

/** Lets the time run until `holds`. @param {() => unknown} holds @returns {Promise<void>} */
export function waitUntil(holds) {
  const end = time.now() + WATCH_MS_MAX;
  return new Promise((done) => (onMoment = () => (holds() || time.now() >= end) && done()));
}

/** @param {string} text @param {number} ms @param {string} marks @returns {Promise<void>} */
export function watch(text, ms, marks = "") {
  const [progress, from] = [showWatching(text, marks), time.now()];
  return waitUntil(() => (progress.value = Math.min((time.now() - from) / ms, 1)) === 1);
}

/**
 * Tells what was measured. `seen` is the answer that has come true, or -1 if none has.
 * @param {number} seen @param {string} text @param {string} marks @returns {Promise<void>}
 */
export function result(seen, text, marks = "") {
  const { answers = [], chosen = -1 } = prediction ?? {};
  const verdict = seen === chosen ? `✓ Right: ${answers[seen]}` : seen < 0 ? "This run fits none of the answers" : `✕ Not quite. The answer: ${answers[seen]}`;
  const head = prediction ? el("p", { class: `prediction ${seen === chosen ? "good" : "bad"}` }, `${verdict}.`) : kindLabel("Result");
  prediction = null;
  return new Promise((done) => showStep("result", [head, sentence(text)], [button("Next", done, { class: "go" })], marks));
}
