// Leads through the tour's steps. Each step stands at one moment of one run, so its text fits the picture. A learner may
// leave that moment with the page's own controls; the tour's buttons come back to it first.
import { button, byId, el, fill, reason, setText } from "../dom.js";
import { hears, now, open, play, writeAddress } from "./run.js";
import { STEPS } from "./tour-steps.js";
import { showTraffic } from "./traffic.js";

/** The parts of the page that stay hidden until a step needs them. play/tour.css has their selectors. */
const PARTS = [...new Set(STEPS.flatMap(({ reveals = [], offers = [] }) => [...reveals, ...offers]))];

/** The steps that have been reached. @type {{ run: Run, at: number, requests: ShopRequest[] }[]} */
const reached = [];
let current = 0;
let isBusy = false;
let showsAll = false;

/** @returns {boolean} */
function isAtStep() {
  const place = reached[current];
  return !byId("tour").hidden && !now.isPlaying && place?.at === now.at && JSON.stringify(place.run) === JSON.stringify(now.run);
}

/** Plays the steps up to this one that have not been played yet. @param {number} wanted @returns {Promise<void>} */
async function reach(wanted) {
  now.isPlaying = false;
  const known = reached[Math.min(wanted, reached.length - 1)];
  if (known) await open(known);

  while (reached.length <= wanted) {
    const requests = await STEPS[reached.length].run(reached.at(-1)?.requests ?? []);
    reached.push({ run: now.run, at: now.at, requests });
  }
  current = wanted;
}

/** @param {number} wanted @returns {Promise<void>} */
async function goTo(wanted) {
  if (isBusy) return;
  isBusy = true;
  showTour();

  await reach(wanted).catch((error) => hears.trouble(new Error(`the tour can't go on: ${reason(error)}`)));

  isBusy = false;
  showTour();
  await writeAddress();
}

/** @returns {void} */
function end() {
  if (isBusy) return;
  byId("tour").hidden = true;
  byId("conflict").hidden = true;
  reveal();
  fill(byId("traffic"));
  mark("");
  byId("key-p").focus();
  writeAddress();
  play();
}

/** @returns {void} */
function toggleAll() {
  showsAll = !showsAll;
  showTour();
}

/** @returns {void} */
function reveal() {
  const isTouring = !byId("tour").hidden;
  const revealed = STEPS.slice(0, current + 1).flatMap(({ reveals = [] }) => reveals);
  const needed = [...revealed, ...(STEPS[current].offers ?? [])];
  const unneeded = isTouring && !showsAll ? PARTS.filter((part) => !needed.includes(part)) : [];
  document.body.dataset.unneeded = unneeded.join(" ");
  document.body.classList.toggle("touring", isTouring);
  document.body.classList.toggle("logs-alone", isTouring && !showsAll && !STEPS[current].offers);
}

/** @param {string} selector @returns {void} */
function mark(selector) {
  for (const element of document.querySelectorAll(".marked")) element.classList.remove("marked");
  for (const element of selector ? document.querySelectorAll(selector) : []) element.classList.add("marked");
}

const title = el("h2");
const words = el("div", { id: "tour-words", role: "status" });
const previous = button("Previous", () => goTo(current - 1));
const next = button("Next", () => (current + 1 < STEPS.length ? goTo(current + 1) : end()), { id: "tour-next", class: "main" });
const all = button("", toggleAll, { class: "quiet" });
byId("tour").append(
  el("div", { class: "head" }, title, el("div", { class: "buttons" }, previous, next)), words,
  el("div", { class: "buttons" }, all, button("Leave the tour", end, { class: "quiet" })));

/** @param {TourStep} step @returns {HTMLElement[]} */
function wordsOf({ word, meaning, text, real, invitation }) {
  const from = meaning.toLowerCase().indexOf(word);
  const to = from + word.length;
  return [
    el("p", { id: "tour-meaning" }, meaning.slice(0, from), el("dfn", {}, meaning.slice(from, to)), meaning.slice(to)),
    el("p", { id: "tour-text" }, text()),
    el("p", { id: "tour-real", class: "soft" }, el("b", {}, "The real service: "), real),
    ...(invitation ? [el("p", { class: "invitation soft" }, invitation)] : []),
  ];
}

/** @returns {HTMLElement[]} */
const wayBack = () => [
  el("p", {}, "You have left this step's moment, so try what you like. The tour goes on from where it stood."),
  el("p", {}, button("Return to this step", () => goTo(current).then(() => next.focus()))),
];

/** @returns {void} */
export function showTour() {
  if (byId("tour").hidden) return;
  next.ariaDisabled = String(isBusy);
  previous.ariaDisabled = String(isBusy || current === 0);
  byId("logs").ariaBusy = String(isBusy);
  if (isBusy || !now.moment) return;

  const step = STEPS[current];
  const isHere = isAtStep();
  setText(title, `${current + 1} of ${STEPS.length}: ${step.title}`);
  setText(next, current + 1 < STEPS.length ? "Next" : "Finish");
  setText(all, showsAll ? "Show fewer controls" : "Show all controls");
  if (words.dataset.shown !== `${current} ${isHere}`) {
    words.dataset.shown = `${current} ${isHere}`;
    fill(words, ...(isHere ? wordsOf(step) : wayBack()));
  }

  reveal();
  showTraffic(isHere ? reached[current].requests : [], isHere ? step.message : undefined, now.moment, now.whole?.deeds ?? []);
  mark(isHere ? step.marks() : "");
}

/** Hides the controls that the first step does not need. Call it before the first moment is shown. @returns {void} */
export function prepareTour() {
  byId("tour").hidden = false;
  isBusy = true;
  reveal();
  hears.shortAddress = () => (isAtStep() ? `#tour=${current + 1}` : null);
}

/** @param {number} number The first step is 1. @returns {Promise<void>} */
export function beginTour(number) {
  isBusy = false;
  return goTo(Math.min(number, STEPS.length) - 1);
}
