// Builds elements and formats figures. Every text becomes a text node, so nothing from the cluster is read as markup.

/** @typedef {Record<string, string | number | boolean | null>} Attributes */
/** @typedef {Node | string | null | false} Child */

export const NODES = ["n1", "n2", "n3"];

/** @template {Element} E @param {E} element @param {Attributes} attributes @param {Child[]} children @returns {E} */
function dress(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== null && value !== false) element.setAttribute(name, value === true ? "" : String(value));
  }
  return fill(element, ...children);
}

/** Replaces the children of an element. @template {Element} E @param {E} element @param {Child[]} children @returns {E} */
export function fill(element, ...children) {
  element.replaceChildren(...children.filter((child) => child !== null && child !== false));
  return element;
}

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag @param {Attributes} attributes @param {Child[]} children @returns {HTMLElementTagNameMap[K]}
 */
export const el = (tag, attributes = {}, ...children) => dress(document.createElement(tag), attributes, children);

/** @param {string} tag @param {Attributes} attributes @param {Child[]} children @returns {SVGElement} */
export const draw = (tag, attributes, ...children) =>
  dress(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/** @param {string} id @returns {HTMLElement} */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** Sets a text only if it differs, so that a screen reader does not repeat it. @param {Element} element @param {string} text @returns {void} */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** A button that stays focusable while it is off. @param {string} text @param {() => unknown} act @param {Attributes} attributes @returns {HTMLButtonElement} */
export function button(text, act, attributes = {}) {
  const made = el("button", { type: "button", ...attributes }, text);
  made.addEventListener("click", () => made.ariaDisabled !== "true" && act());
  return made;
}

/** @param {string} label @param {string} chosen @returns {HTMLSelectElement} */
export const nodeChoice = (label, chosen) =>
  el("select", { "aria-label": label }, ...NODES.map((name) => el("option", { selected: name === chosen }, name)));

/** Makes the page that of a cluster with only n1. @returns {void} */
export function keepOneNode() {
  const others = NODES.splice(1);
  document.body.classList.add("single");
  for (const option of document.querySelectorAll("option")) if (others.includes(option.value)) option.remove();
}

/** @param {string[]} head @param {string[][]} rows @returns {HTMLTableElement} */
export const table = (head, rows) =>
  el("table", {}, el("tr", {}, ...head.map((text) => el("th", { scope: "col" }, text))),
    ...rows.map((row) => el("tr", {}, ...row.map((text) => el("td", {}, text)))));

/** @param {number} n @returns {string} */
export const count = (n) => String(Math.round(n)).replace(/\B(?=(\d{3})+$)/g, ",");

/** @param {number} ms @returns {string} */
export const took = (ms) => (ms >= 1000 ? `${(ms / 1000).toFixed(2)} s` : `${ms.toFixed(ms >= 100 ? 0 : ms >= 10 ? 1 : 2)} ms`);

/** @param {number} ms @returns {string} */
export const seconds = (ms) => `${(ms / 1000).toFixed(ms >= 10000 ? 0 : ms >= 1000 ? 1 : 2)} s`;

/** Joins names, as in `n1, n2 and n3`. @param {string[]} names @returns {string} */
export const listed = (names) => (names.length > 1 ? `${names.slice(0, -1).join(", ")} and ${names.at(-1)}` : names.join());

/** The local time of day, or the time since a simulated run began, with this many digits of a second. @param {number} at @param {number} digits @returns {string} */
export function clock(at, digits = 0) {
  const date = new Date(at);
  const fraction = String(date.getMilliseconds()).padStart(3, "0").slice(0, digits);
  const time = at < 86400000 ? `${Math.floor(at / 60000)}:${date.toISOString().slice(17, 19)}` : date.toTimeString().slice(0, 8);
  return time + (digits ? `.${fraction}` : "");
}

/** @param {unknown} error @returns {string} */
export const reason = (error) => (error instanceof Error ? error.message : String(error));

/** @returns {void} */
export function switchTheme() {
  const root = document.documentElement.dataset;
  root.theme = (root.theme ?? (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light")) === "dark" ? "light" : "dark";
}
