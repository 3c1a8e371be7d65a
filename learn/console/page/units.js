// One box for each program in the picture: those of a real site, those of its model, and the real servers.
import { el, setText } from "./dom.js";
import { commandButton, offer } from "./commands.js";

/** The text of each button of a unit, its verb, and the states in which it is offered. */
const UNIT_DEEDS = [
  ["Kill", "kill", "running paused"], ["Pause", "pause", "running"], ["Resume", "resume", "paused"],
  ["Start", "start", "never stopped killed powered-off crashed"],
];
/** These stand for the world around the site, and can't fail. */
const OUTSIDE_ROLES = ["network", "server-network", "epmd", "traces"];
/** The roles in the order in which a request passes them. Others come last. */
const ROLE_ORDER = ["cdn", "lb", "gateway", "nginx", "php", "cron", "proxy"];
const MODELLED_FRONT = ["cdn1", "cdn2", "lb1", "lb2"];

/** @param {string} name @param {string} state @param {boolean} ready @returns {Unit} */
function modelled(name, state, ready) {
  const [node, role] = name.includes("/") ? name.split("/") : [null, name.slice(0, -1)];
  return { name, role, node, state, ready, is_site: false };
}

/** @param {Unit} unit @returns {number} */
const rankOf = ({ role }) => (ROLE_ORDER.includes(role) ? ROLE_ORDER.indexOf(role) : ROLE_ORDER.length);

/** The units to draw. Without a site and without buyers, the front is only outlined. @param {Scene} scene @returns {Unit[]} */
export function unitsOf({ cluster, shop }) {
  const real = (cluster.units ?? []).filter((unit) => !OUTSIDE_ROLES.includes(unit.role)).sort((a, b) => rankOf(a) - rankOf(b));
  if (real.some((unit) => unit.is_site)) return real;

  const ofModel = shop && !shop.has_ended ? shop.buyers.units : [];
  if (ofModel.length) return [...ofModel.map(({ name, state, ready }) => modelled(name, state, ready)), ...real];
  return [...(cluster.is_single ? [] : MODELLED_FRONT.map((name) => modelled(name, "absent", true))), ...real];
}

/** @param {Unit} unit @returns {boolean} */
export const isFailed = (unit) => !["running", "absent"].includes(unit.state);

/** @param {Unit} unit @returns {string} its state with a symbol, or nothing if it is well */
function troubleOf(unit) {
  if (unit.state === "paused") return "‖ paused";
  if (isFailed(unit)) return `✕ ${unit.state.replace("-", " ")}`;
  return unit.is_site && !unit.ready ? "! starting" : "";
}

/**
 * @param {string} name @param {string} label @param {string} kind
 * @returns {{ element: HTMLElement, show: (unit: Unit, rate: number | undefined, isWithNode: boolean) => void }}
 */
export function makeUnit(name, label, kind) {
  const state = el("span", { class: "state" });
  const buttons = el("span", { class: "buttons" }, ...UNIT_DEEDS.map(([text, verb]) => commandButton(text, `${verb} ${name}`, `${text} ${name}`)));
  const element = el("div", { class: `unit ${kind}`, role: "group", "aria-label": name, "data-unit": name }, el("b", {}, label), state, buttons);

  return { element, show: (unit, rate, isWithNode) => {
    const trouble = troubleOf(unit);
    element.dataset.state = unit.state;
    // The machine itself shows that it is down, so its units need not repeat that.
    element.classList.toggle("troubled", Boolean(trouble) && !isWithNode);
    setText(state, trouble || (rate === undefined ? "" : `${Math.round(rate)}/s`));

    const isOffered = (/** @type {string} */ command) =>
      UNIT_DEEDS.some(([, verb, states]) => command === `${verb} ${name}` && states.split(" ").includes(unit.state));
    offer(buttons, (command) => !isWithNode && isOffered(command));
  } };
}
