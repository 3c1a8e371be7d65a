// The card of a lesson. A lesson is a function that awaits the steps below: the student reads, predicts, acts and watches.
import { button, byId, el, fill, reason, setText } from "../dom.js";
import { LESSONS } from "./lessons.js";
import { hears, leaveFor, now, play } from "./run.js";
import { card, followTime, say } from "./teaching.js";

let current = 0;

/** @param {number} index @returns {Promise<never>} */
const leaveForLesson = (index) => leaveFor(index < LESSONS.length ? `#lesson=${index + 1}` : "#tour=1");

/** A narrow screen shows only the numbers. @returns {HTMLElement} */
function lessonList() {
  const link = (/** @type {string} */ href, /** @type {string} */ sign, /** @type {string} */ title, /** @type {boolean} */ isHere) =>
    el("li", {}, el("a", { href, "aria-current": isHere && "step", "aria-label": `${sign}: ${title}` }, el("b", {}, sign), el("span", {}, title)));
  return el("nav", { id: "lesson-list", "aria-label": "Lessons" }, el("ol", {},
    ...LESSONS.map(({ title }, at) => link(`#lesson=${at + 1}`, String(at + 1), title, at === current)), link("#tour=1", "+", "Part 2: inside the log", false)));
}

/** Shows the card, before the first moment is shown. @param {number} number The first lesson is 1. @returns {Place} its beginning */
export function prepareLesson(number) {
  current = Math.min(number, LESSONS.length) - 1;
  const { title, claim, setup } = LESSONS[current];
  document.body.classList.add("teaching");
  hears.shortAddress = () => `#lesson=${current + 1}`;

  setText(card.words, "The shop is opening.");
  byId("lesson").hidden = false;
  fill(byId("lesson"),
    el("div", { id: "lesson-head" }, el("h2", {}, title),
      button("↺", () => leaveForLesson(current), { class: "quiet", title: "Begin this lesson again", "aria-label": "Begin this lesson again" }),
      el("p", { id: "claim" }, el("b", {}, "The claim: "), claim)),
    card.words, card.choices,
    lessonList());
  return { run: { setup: { seed: 0, ...setup }, actions: [] } };
}

/** @returns {Promise<void>} */
async function teach() {
  await LESSONS[current].teach();

  const next = LESSONS[current + 1];
  await (next
    ? say(`That was lesson ${current + 1} of ${LESSONS.length}. You may break anything else in this picture now, or go on.`, { label: `Next: ${next.title}` })
    : say("You have put each claim to the test. Part 2 shows how three machines agree on one order of all writes.", { label: "Part 2: inside the log" }));
  await leaveForLesson(current + 1);
}

/** Returns when the first step is shown. @returns {Promise<void>} */
export async function beginLesson() {
  await LESSONS[current].opening();
  if (!now.isPlaying && !document.body.classList.contains("replaying")) play();

  teach().catch((error) => fill(card.words, el("p", { class: "bad" }, `The lesson can't go on: ${reason(error)}`), el("p", {}, "Press ↺ to begin it again.")));
}

/** Call it for each moment. @returns {void} */
export function showLesson() {
  if (!byId("lesson").hidden) followTime();
}
