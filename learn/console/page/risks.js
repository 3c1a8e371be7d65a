// The card with the list of `plait risks`. It asks the cluster only while it is open.
import { byId, el, fill, reason, setText } from "./dom.js";
import { ask, known } from "./source.js";

const RISKS_EVERY_MS = 5000;

let shownRisks = "";
let isAskingForRisks = false;

/** @param {Risk[]} risks All of one rule. @returns {HTMLElement} */
function riskSection(risks) {
  const [{ rule, title, consequence, remedy, show }] = risks;
  const entry = (/** @type {Risk} */ { table, statement, detail }) =>
    el("li", {}, table !== null && el("strong", {}, `${table} `), statement !== null && el("code", {}, `${statement} `), el("span", { class: "soft" }, detail));
  return el("section", {}, el("h2", {}, `${title} `, el("span", { class: "tag weak" }, rule)), el("ul", {}, ...risks.map(entry)),
    el("p", {}, consequence), el("p", {}, `Remedy: ${remedy}`),
    el("details", {}, el("summary", {}, "See it on the real server"), el("pre", {}, show.join("\n"))));
}

/** @param {RiskReport} report @returns {void} */
function showRisks({ sentence, risks, gaps, notes }) {
  setText(byId("risks-sentence"), [sentence, ...gaps, ...notes].join(" "));
  // The same list stays as it is, so that its open parts stay open.
  if (JSON.stringify(risks) === shownRisks) return;
  shownRisks = JSON.stringify(risks);
  const rules = [...new Set(risks.map((risk) => risk.rule))];
  fill(byId("risks"), ...rules.map((rule) => riskSection(risks.filter((risk) => risk.rule === rule))));
}

/** @returns {Promise<void>} */
async function askForRisks() {
  if (!byId("risks-card").hasAttribute("open") || known.link !== "live" || document.hidden || isAskingForRisks) return;
  isAskingForRisks = true;
  try {
    showRisks(await ask("risks"));
  } catch (error) {
    showRisks({ verdict: "unknown", sentence: reason(error), risks: [], gaps: [], notes: [] });
  }
  isAskingForRisks = false;
}

/** Shows the card, and keeps it up to date. @returns {void} */
export function followRisks() {
  byId("risks-card").hidden = false;
  byId("risks-card").addEventListener("toggle", askForRisks);
  setInterval(askForRisks, RISKS_EVERY_MS);
}
