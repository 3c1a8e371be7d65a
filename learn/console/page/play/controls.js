// The bar that moves the time, and its keys.
import { button, byId, clock, el, setText } from "../dom.js";
import { back, now, pause, play, step, travel } from "./run.js";
import { chooseNewest } from "./messages.js";

export const ELECTION = ["pre-vote", "pre-vote-answer", "vote-request", "vote", "hand-over"];
/** The messages at which a step may stop. @type {[string, string[]][]} */
const FILTERS = [["of any kind", []], ["of an election", ELECTION], ["of a write", ["write", "entries", "ack", "commit"]], ["of a lease", ["lease-request", "lease"]]];
/** @type {[string, number][]} */
const SPEEDS = [["real time", 1], ["10× slower", 0.1], ["100× slower", 0.01], ["1000× slower", 0.001], ["10× faster", 10]];

/** @param {string} label @param {[string, unknown][]} choices @returns {HTMLSelectElement} */
const choice = (label, choices) => el("select", { "aria-label": label }, ...choices.map(([text]) => el("option", {}, text)));
const [filter, speed] = [choice("The kind of the next message", FILTERS), choice("Speed", SPEEDS)];

/** @param {string[]} kinds @returns {Promise<void>} */
export async function nextMessage(kinds) {
  await step({ message: kinds });
  chooseNewest(kinds);
}

/** @type {[string, string, () => unknown][]} */
const KEYS = [["p", "Stop time", () => (now.isPlaying ? pause() : play())], ["b", "Back", back],
  ["n", "Next message", () => nextMessage(FILTERS[filter.selectedIndex][1])], ["e", "Next event", () => step("event")]];
const [playButton, ...steps] = KEYS.map(([key, text, press]) => button(text, press, { id: `key-${key}`, title: `Key: ${key}`, "aria-keyshortcuts": key }));
const slider = el("input", { id: "slider", type: "range", min: 0, step: "any", "aria-label": "The moment of the run" });
const moment = el("output", { id: "moment", "aria-live": "off" });
const latest = el("p", { id: "latest", class: "soft" });
playButton.className = "main";
for (const part of [...steps, filter, latest]) part.dataset.views = "inside sql";
byId("controls").append(playButton, speed, steps[0], steps[1], filter, steps[2], slider, moment, el("div", { id: "news" }, latest));

/** The moment that the slider has asked for, until the page is there. @type {number | null} */
let wanted = null;
slider.addEventListener("input", async () => {
  const isUnderWay = wanted !== null;
  wanted = Math.round(Number(slider.value));
  if (isUnderWay) return;
  for (let asked = -1; asked !== wanted;) await travel(() => (asked = wanted ?? now.at));
  wanted = null;
});
speed.addEventListener("change", () => (now.speed = SPEEDS[speed.selectedIndex][1]));
addEventListener("keydown", (event) => {
  const isTyping = event.target instanceof Element && event.target.matches("textarea, select, input[type=text]");
  if (now.moment && !isTyping && !event.ctrlKey && !event.metaKey && !event.altKey) KEYS.find(([key]) => key === event.key)?.[2]();
});

/** @param {number} factor @returns {void} */
export function chooseSpeed(factor) {
  speed.selectedIndex = SPEEDS.findIndex(([, own]) => own === factor);
  now.speed = factor;
}

/** If several events have the same instant, the first of these is the main one. */
const MAIN_EVENTS = ["elected", "campaigned", "killed", "powered_off", "stopped", "paused", "resumed", "fault_made", "faults_healed",
  "stepped_down", "handed_over", "leader_changed", "cache_primary", "lease_lost", "state_changed"];

/** @param {Happening[]} events @returns {Happening | undefined} */
function mainEvent(events) {
  const last = events.at(-1);
  const together = events.filter(({ at }) => at === last?.at);
  return MAIN_EVENTS.flatMap((name) => together.filter((event) => event.name === name))[0] ?? last;
}

/** @returns {void} */
export function showControls() {
  const event = mainEvent(now.whole?.events ?? []);
  setText(playButton, now.isPlaying ? "Stop time" : "Play");
  setText(moment, (slider.ariaValueText = clock(now.at / 1e6, 3)));
  setText(latest, event ? `Last event, at ${clock(event.at, 3)}: ${event.who} ${event.text}` : "The nodes are about to start.");
  if (wanted === null) [slider.max, slider.value] = [String(now.end), String(now.at)];
  document.body.classList.toggle("quick", now.isPlaying && now.speed > 0.01);
}
