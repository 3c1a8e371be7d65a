// The environments of the project to which this cluster belongs: links to their consoles, and their settings.
import { byId, el, fill, setText, table } from "./dom.js";
import { ask, known } from "./source.js";

const ENVIRONMENTS_EVERY_MS = 3000;

/** @param {Environment} one @param {string} own @returns {HTMLElement} */
function switchTo(one, own) {
  if (one.name === own) return el("a", { class: "button main", "aria-current": "page" }, one.name);
  const title = `It does not run. Start it: plait environment up ${one.name}`;
  return one.console ? el("a", { class: "button", href: one.console }, one.name) : el("span", { class: "button quiet", title }, one.name);
}

/** @param {Environment} one @returns {string} */
function releaseOf({ commit, unfinished }) {
  return (commit?.slice(0, 7) ?? "none") + (unfinished ? `; ${unfinished.slice(0, 7)} is unfinished` : "");
}

/** @param {Project} project @returns {void} */
function showProject({ name, own, environments, settings }) {
  setText(byId("project-head"), `The environments of ${name}`);
  fill(byId("switcher"), ...environments.map((one) => switchTo(one, own)));
  const rows = environments.map((one, at) => [one.name, one.state, releaseOf(one), ...settings[at].map(([, value]) => value)]);
  fill(byId("environments"), table(["environment", "state", "release", ...settings[0].map(([key]) => key)], rows));
}

let shownProject = "";

/** @returns {Promise<void>} */
async function askForProject() {
  if (known.link !== "live" || document.hidden) return;
  /** @type {Project | null | undefined} */
  const project = await ask("environments").catch(() => undefined);
  // The same answer leaves the links as they are, so they keep the focus.
  if (project === undefined || JSON.stringify(project) === shownProject) return;
  shownProject = JSON.stringify(project);
  byId("switcher").hidden = byId("project-card").hidden = !project;
  if (project) showProject(project);
}

/** Follows the project from now on. @returns {void} */
export function followProject() {
  askForProject();
  setInterval(askForProject, ENVIRONMENTS_EVERY_MS);
}
