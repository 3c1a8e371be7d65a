// The messages: on their links, in a list, and the chosen one in words, with what one can do to it.
import { button, byId, clock, el, fill, reason, setText, took } from "../dom.js";
import { act, hears, now, pause } from "./run.js";
import "./nodes.js";

const DOTS_MAX = 12;
/** The chosen message. Without one, the newest is shown. @type {number | null} */
let chosen = null;

/** @returns {Message | undefined} */
const shown = () => now.moment?.messages.find(({ number }) => number === chosen) ?? now.moment?.messages[0];
/** @param {Message} message @returns {string} */
const title = ({ from, to, says }) => `${from} → ${to}: ${says[0][0]}`;

/** @param {(message: Message) => string} command @returns {void} */
function meddle(command) {
  const message = shown();
  if (!message) return;
  chosen = message.number;
  act({ do: "command", text: command(message) }).catch((error) => hears.note(reason(error)));
}

const [head, fate, words] = [el("h2"), el("small"), el("div", { id: "words", role: "status" })];
const deeds = [["Drop", "drop"], ["Delay", "delay"], ["Deliver", "deliver"], ["Repeat", "repeat"]].map(([text, verb]) =>
  button(text, () => meddle(({ number }) => `message ${verb} ${number}`), { "aria-label": `${text} this message`, title: verb === "delay" && "By 100 ms" }));
deeds.push(button("Drop all such", () => meddle(({ says, from, to }) => `drop-all ${says[0][0]} ${from}>${to}`), { title: "Loses each later message of this kind on this link, until you heal that" }));
byId("message").append(el("div", { class: "head" }, head, fate), words, el("div", { class: "buttons" }, ...deeds));

/** @param {number} number @returns {void} */
function choose(number) {
  chosen = number;
  pause();
}

/** @param {string[]} kinds @returns {void} */
export function chooseNewest(kinds) {
  chosen = now.moment?.messages.find(({ says }) => says.some(([kind]) => kinds.includes(kind)))?.number ?? null;
  if (now.moment) showMessages(now.moment);
}

/** @param {Message} message @returns {HTMLButtonElement} */
function messageButton(message) {
  const made = button("", () => choose(message.number), { class: message.from });
  // While the time runs, a message is gone before a click would end.
  made.addEventListener("pointerdown", () => choose(message.number));
  return made;
}

/**
 * Keeps one element for each message, so that it keeps the focus. `place` makes a new one.
 * @param {Map<number, HTMLElement>} made @param {Message[]} messages @param {(message: Message) => HTMLElement} place @returns {[Message, HTMLElement][]}
 */
function keep(made, messages, place) {
  for (const [number, element] of made) {
    if (!messages.some((message) => message.number === number && title(message) === element.dataset.title) && made.delete(number)) element.remove();
  }
  return messages.map((message) => {
    const element = made.get(message.number) ?? place(message);
    element.dataset.title = title(message);
    made.set(message.number, element);
    return [message, element];
  });
}

/** @type {Map<number, HTMLElement>[]} */
const [dots, rows] = [new Map(), new Map()];

/** @param {Moment} moment @param {Message | undefined} picked @returns {void} */
function showDots({ at, messages }, picked) {
  const flying = messages.filter(({ due }) => due !== null).slice(0, DOTS_MAX).reverse();
  const placed = keep(dots, flying, (message) => {
    const dot = fill(messageButton(message), message.says[0][0]);
    dot.classList.add("dot", message.from < message.to ? "forth" : "back");
    dot.ariaLabel = title(message);
    byId("cluster").querySelector(`.link.${[message.from, message.to].sort().join("-")}`)?.append(dot);
    return dot;
  });
  const share = (/** @type {Message} */ { sent, due }) => (at - sent) / Math.max((due ?? at) - sent, 1);
  placed.forEach(([message, dot], n) => {
    const near = flying.slice(0, n).filter((other) => other.from === message.from && other.to === message.to && Math.abs(share(other) - share(message)) < 0.7);
    dot.style.setProperty("--way", String(message.from < message.to ? share(message) : 1 - share(message)));
    dot.style.setProperty("--row", String(Math.min(near.length, 2)));
    dot.classList.toggle("picked", message === picked);
  });
}

/** @param {Moment} moment @param {Message | undefined} picked @returns {void} */
function showList({ messages }, picked) {
  const list = byId("messages");
  keep(rows, messages, (message) => el("li", {}, messageButton(message))).forEach(([message, row], at) => {
    if (list.children[at] !== row) list.insertBefore(row, list.children[at]);
    fill(row.children[0], el("small", {}, clock(message.sent / 1e6, 3)), el("span", { class: "fill" }, title(message)), el("small", { class: message.fate === "lost" && "bad" }, message.fate));
    row.children[0].ariaCurrent = String(message === picked);
  });
}

/** The newest message when the last one was chosen or shown. */
let newest = 0;

/** @param {Moment} moment @returns {void} */
export function showMessages(moment) {
  // A step or a lab has gone on to a new message.
  if (moment.messages[0]?.number !== newest && moment.messages[0]?.sent === moment.at) chosen = null;
  newest = moment.messages[0]?.number;
  const isQuick = document.body.classList.contains("quick");
  const picked = isQuick ? undefined : shown();
  showDots(moment, picked);
  if ((moment.whole || !isQuick) && !byId("messages").hidden) showList(moment, picked);
  setText(head, picked ? title(picked) : "Messages");
  setText(fate, !picked ? "" : picked.due === null ? picked.fate : `arrives in ${took((picked.due - moment.at) / 1e6)}`);
  const sentences = picked?.says.map(([, sentence]) => `“${sentence}”`) ?? ["At this speed they are too quick to read. Press Next message, or slow the time down."];
  words.ariaLive = now.isPlaying ? "off" : "polite";
  if (words.textContent !== sentences.join("")) fill(words, ...sentences.map((sentence) => el("p", {}, sentence)));
  deeds.forEach((deed, at) => (deed.ariaDisabled = String(!picked || (at < 3 && picked.due === null))));
}
