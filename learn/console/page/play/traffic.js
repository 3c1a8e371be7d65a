// The tour's two rows in the grid of the logs: what the shop has asked each node, and one message between the nodes.
import { NODES, byId, el, fill } from "../dom.js";
import "./logs.js";

/** @param {Outcome | null | undefined} result @returns {{ text: string, kind: string }} */
function answerOf(result) {
  if (!result) return { text: "waiting…", kind: "soft" };

  const statements = result.answers ?? result.results ?? [];
  const failed = statements.find(({ error }) => error !== null);
  if (result.failure || failed) return { text: failed?.code ? `✕ error ${failed.code}` : "✕ refused", kind: "bad" };

  const read = statements.flatMap(({ rows }) => rows.flat()).join(", ");
  return { text: `✓ ${read || (result.text ?? result.answer ?? "done")}`, kind: "good" };
}

/** @param {ShopRequest[]} requests @param {Deed[]} deeds @returns {HTMLElement} */
function requestRow(requests, deeds) {
  const line = (/** @type {ShopRequest} */ { at, label }) => {
    const { text, kind } = answerOf(deeds.find((deed) => deed.at === at)?.result);
    return el("p", { class: "request" }, `${label} `, el("b", { class: kind }, text));
  };
  const cells = NODES.map((name) => el("td", { class: name }, ...requests.filter(({ node }) => node === name).map(line)));
  return el("tr", { id: "requests", "aria-label": "The shop's requests" }, el("td"), ...cells);
}

/** @param {Message} message @param {string} caption @returns {HTMLElement} */
function messageRow({ from, to }, caption) {
  const [start, end] = [from, to].map((name) => NODES.indexOf(name));
  const arrow = el("div", { class: `arrow ${from} ${start < end ? "rightwards" : "leftwards"}` });
  arrow.style.gridColumn = `${2 * Math.min(start, end) + 2} / ${2 * Math.max(start, end) + 2}`;

  return el("tr", { id: "flight" }, el("td"),
    el("td", { colspan: 3 }, el("div", { class: "lanes" }, arrow), el("p", {}, el("b", {}, `${from} to ${to}: `), `“${caption}”`)));
}

/**
 * Shows the requests, and the oldest message of the wanted kind that is under way.
 * @param {ShopRequest[]} requests @param {TourStep["message"]} wanted @param {Moment} moment @param {Deed[]} deeds @returns {void}
 */
export function showTraffic(requests, wanted, moment, deeds) {
  const message = moment.messages.findLast(({ due, says }) => due !== null && says.some(([kind]) => kind === wanted?.kind));
  fill(byId("traffic"), requests.length > 0 && requestRow(requests, deeds), message && wanted ? messageRow(message, wanted.caption) : null);
}
