// The story of each fault, and the list of all events. Both end at the moment that the page shows.
import { button, byId, clock, el, fill } from "./dom.js";
import { known } from "./source.js";
import { chooseView } from "./views.js";

const EVENTS_SHOWN = 400;

/** @param {Story} story @param {boolean} isOpen @returns {HTMLElement} */
function storyElement(story, isOpen) {
  /** The servers' own account is one click deeper. @type {[string, string[], string | null][]} */
  const parts = [["What happened", story.happened, null], ["What clients noticed", story.noticed, null],
    ["What the nodes concluded", story.concluded, "inside sql"], ["Safety", story.safe, "inside sql"]];
  return el("details", { open: isOpen, "data-from": story.from_us },
    el("summary", {}, el("small", {}, clock(story.from_us / 1000)), ` ${story.title}`),
    ...parts.map(([head, sentences, views]) =>
      sentences.length > 0 && el("div", { "data-views": views }, el("h3", {}, head), ...sentences.map((sentence) => el("p", {}, sentence)))),
    el("p", { "data-views": "shop" }, button("Look inside: what the nodes did", () => chooseView("inside"))));
}

/** @param {number} until @returns {void} */
export function showStories(until) {
  const [box, stories] = [byId("stories"), known.stories.filter((story) => story.from_us / 1000 <= until).reverse()];
  const text = JSON.stringify(stories);
  if (box.dataset.shown !== text) {
    // A story that was open stays so, until a newer one takes the top.
    const old = [...box.querySelectorAll("details")];
    const isSame = old[0]?.dataset.from === String(stories[0]?.from_us);
    const focused = [...box.querySelectorAll("summary, button")].findIndex((one) => one === document.activeElement);
    box.dataset.shown = text;
    fill(box, ...stories.map((story, at) => storyElement(story, isSame ? Boolean(old[at]?.open) : at === 0)),
      !stories.length && el("p", { class: "soft" }, "No fault so far. Start the buyers, and then kill a box or cut a link. What the buyers noticed is explained here."));
    /** @type {HTMLElement | undefined} */ (box.querySelectorAll("summary, button")[focused])?.focus();
  }
  const [list, events] = [byId("events"), known.events.filter((event) => event.at <= until).slice(-EVENTS_SHOWN)];
  const key = `${events.length} ${events.at(-1)?.id}`;
  if (list.hidden || list.dataset.shown === key) return;
  list.dataset.shown = key;
  fill(list, el("ol", {}, ...events.sort((a, b) => a.at - b.at).reverse().map((event) =>
    el("li", { "data-id": event.id }, el("span", { class: "soft" }, clock(event.at, 3)), el("b", {}, event.who), event.text))));
}
