// The story of each fault, and the list of all events. Both end at the moment that the page shows.
import { byId, clock, el, fill } from "./dom.js";
import { known } from "./source.js";

const EVENTS_SHOWN = 400;

/** @param {Story} story @param {boolean} isOpen @returns {HTMLElement} */
function storyElement(story, isOpen) {
  /** @type {[string, string[]][]} */
  const parts = [["What happened", story.happened], ["What the nodes concluded", story.concluded],
    ["What clients noticed", story.noticed], ["Safety", story.safe]];
  return el("details", { open: isOpen, "data-from": story.from_us },
    el("summary", {}, el("small", {}, clock(story.from_us / 1000)), ` ${story.title}`),
    ...parts.flatMap(([head, sentences]) => (sentences.length ? [el("h4", {}, head), ...sentences.map((sentence) => el("p", {}, sentence))] : [])));
}

/** @param {number} until @returns {void} */
export function showStories(until) {
  const [box, stories] = [byId("stories"), known.stories.filter((story) => story.from_us / 1000 <= until).reverse()];
  const text = JSON.stringify(stories);
  if (box.dataset.shown !== text) {
    // A story that was open stays so, until a newer one takes the top.
    const old = [...box.querySelectorAll("details")];
    const isSame = old[0]?.dataset.from === String(stories[0]?.from_us);
    const focused = old.findIndex((one) => one.contains(document.activeElement));
    box.dataset.shown = text;
    fill(box, ...stories.map((story, at) => storyElement(story, isSame ? Boolean(old[at]?.open) : at === 0)),
      !stories.length && el("p", { class: "soft" }, "No fault so far. Kill a node or cut a link, and its explanation appears here: what the nodes concluded, and what clients noticed."));
    box.querySelectorAll("summary")[focused]?.focus();
  }
  const [list, events] = [byId("events"), known.events.filter((event) => event.at <= until).slice(-EVENTS_SHOWN)];
  const key = `${events.length} ${events.at(-1)?.id}`;
  if (list.hidden || list.dataset.shown === key) return;
  list.dataset.shown = key;
  fill(list, el("ol", {}, ...events.sort((a, b) => a.at - b.at).reverse().map((event) =>
    el("li", { "data-id": event.id }, el("span", { class: "soft" }, clock(event.at, 3)), el("b", {}, event.who), event.text))));
}
