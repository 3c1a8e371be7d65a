// Buttons that act on the cluster. Each shows its command in the bar at the foot of the page.
import { button, byId, reason, setText } from "./dom.js";
import { ask, known, recording } from "./source.js";

/** The verbs of the faults that are folded away at first. Those of the links are too. */
const FOLDED = ["pause", "power-off", "stop", "clock", "full-disk", "slow-disk"];

let isAllowed = false;

/** @param {string} command @param {string} outcome @param {boolean} failed @returns {void} */
function showCommand(command, outcome = "", failed = false) {
  byId("command").hidden = false;
  setText(byId("command-text"), command);
  setText(byId("outcome"), outcome);
  byId("outcome").className = failed ? "bad" : "good";
}

/** Marks a button as one that is off while the page shows the past. @param {HTMLButtonElement} made @returns {HTMLButtonElement} */
export function acting(made) {
  made.classList.add("acts");
  made.ariaDisabled = String(!isAllowed);
  return made;
}

/** @param {boolean} allowed @returns {void} */
export function allowActions(allowed) {
  if (isAllowed === allowed) return;
  isAllowed = allowed;
  for (const one of document.querySelectorAll(".acts")) one.ariaDisabled = String(!allowed);
}

/** @param {string} name @returns {string} */
function commandOf(name) {
  const [verb, target = ""] = name.split(" ");
  const commands = known.hello?.buttons ?? {};
  return (verb === "heal" ? commands.heal?.replace("ID", target) : commands[name] ?? commands[`${verb} UNIT`]?.replace("UNIT", target)) ?? "";
}

/** A button with the name `name` in the console's table. @param {string} text @param {string} name @param {string} label @returns {HTMLButtonElement} */
export function commandButton(text, name, label = text) {
  const press = async () => {
    const command = commandOf(name);
    showCommand(command);
    try {
      /** @type {{ done: string }} */
      const { done } = await ask("press", { button: name });
      showCommand(command, `✓ ${done}`);
    } catch (error) {
      showCommand(command, `✕ ${reason(error)}`, true);
    }
  };
  const made = acting(button(text, press, { "data-button": name, "aria-label": label, hidden: Boolean(recording) }));
  made.classList.toggle("folded", FOLDED.includes(name.split(" ")[0]));
  // The outcome of a click stays, although another button may move under the pointer or get the focus.
  const preview = () => byId("command-text").textContent !== commandOf(name) && showCommand(commandOf(name));
  made.addEventListener("pointermove", preview);
  made.addEventListener("keyup", (event) => event.key === "Tab" && preview());
  return made;
}

/** Shows only some of a group's buttons, and keeps the focus in the group. @param {Element} group @param {(name: string) => boolean} shows @returns {void} */
export function offer(group, shows) {
  const all = [...group.querySelectorAll("button")].filter((one) => one.dataset.button);
  const focused = all.find((one) => one === document.activeElement);
  const wereHidden = all.filter((one) => one.hidden);
  // A cluster on other machines has no commands for faults.
  const isOffered = (/** @type {string} */ name) => shows(name) && (!known.hello || commandOf(name) !== "");
  for (const one of all) one.toggleAttribute("hidden", Boolean(recording) || !isOffered(one.dataset.button ?? ""));
  // The button that has appeared undoes the deed, so a second press of the same key does no new harm.
  if (focused?.hidden) [...wereHidden, ...all].find((one) => one.checkVisibility())?.focus();
}

byId("copy").addEventListener("click", async () => {
  getSelection()?.selectAllChildren(byId("command-text"));
  // A page that came over plain HTTP from another machine has no clipboard.
  const isCopied = await navigator.clipboard?.writeText(byId("command-text").textContent ?? "").then(() => true, () => false);
  setText(byId("outcome"), isCopied ? "copied" : "marked; copy it with the keyboard");
});
