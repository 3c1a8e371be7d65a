// The card of the chosen request: its outcome, and each hop with its time.
import { button, byId, el, fill, took } from "./dom.js";

/** @type {Record<string, string>} */
export const OUTCOME_SIGNS = { acknowledged: "✓", refused: "✕", unknown: "?" };
/** @type {Record<string, string>} */
const STEP_TITLES = { page: "A page", cart: "A cart", order: "An order" };
/** @type {Record<string, string>} */
const STATION_TITLES = { cdn: "CDN", lb: "Balancer", web: "Web server", cache: "Cache", database: "Database", files: "Files", payment: "Payment" };

/** @param {string} station @returns {string} */
function stationTitle(station) {
  const [machine, service] = station.split("/");
  if (!service) return `${STATION_TITLES[station.replace(/\d+$/, "")] ?? "Unit"} ${station}`;
  return `${STATION_TITLES[service] ?? service} ${service === "cache" ? "through" : "on"} ${machine}`;
}

/** @param {Hop} hop @param {number} whole the duration of the request @returns {HTMLElement} */
function hopElement({ at, from, to, failed, note }, whole) {
  const bar = el("i");
  bar.style.marginLeft = `${Math.min((100 * from) / whole, 98)}%`;
  bar.style.width = `${(100 * ((to ?? whole) - from)) / whole}%`;

  return el("li", { class: `${at.includes("/") ? at.split("/")[0] : ""}${failed ? " failed" : ""}` },
    el("b", {}, `${failed ? "✕ " : ""}${stationTitle(at)}`), el("small", { class: "took" }, to === null ? "waits" : took(to - from)),
    Boolean(note) && el("small", { class: "note" }, note), el("div", { class: "span" }, bar));
}

/** @param {BuyerRequest | null} request @param {number} now @param {() => void} close @returns {void} */
export function showRequest(request, now, close) {
  const card = byId("request");
  const shown = JSON.stringify(request);
  card.hidden = !request;
  if (!request || card.dataset.shown === shown) return;
  card.dataset.shown = shown;

  const { step, outcome, why, order_id: id, from, to, hops } = request;
  const whole = Math.max((to ?? now) - from, 0.1);
  const ending = outcome ? `${OUTCOME_SIGNS[outcome]} ${outcome} after ${took(whole)}${why ? `: ${why}` : ""}` : "Its buyer still waits.";
  fill(card,
    el("div", { class: "head" }, el("h2", {}, id === undefined ? STEP_TITLES[step] : `Order ${id}`), button("Close", close, { class: "quiet", "aria-label": "Close the request" })),
    el("p", { class: `ending-of ${outcome ?? ""}`, role: "status" }, ending),
    outcome === "unknown" && el("p", { class: "soft" }, "The buyer can't tell whether it was done."),
    el("ol", { class: "hops" }, ...hops.map((hop) => hopElement(hop, whole))));
}
