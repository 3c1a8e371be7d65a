// The progress of the load, and its verdict.
import { byId, count, el, fill, table, took } from "./dom.js";

const VERDICTS = { valid: "✓ Valid", invalid: "✕ Invalid", unknown: "? Unknown" };

/** @typedef {NonNullable<NonNullable<Job["result"]>["services"]>} Services */

/** A column for each service, because the card is narrow. @param {Services} services @returns {HTMLElement} */
function outcomes(services) {
  return table(["outcome", ...services.map((one) => one.service.replace("file store", "files"))], [
    ["acknowledged", ...services.map((one) => count(one.yes))],
    ["refused", ...services.map((one) => count(one.no))],
    ["unknown", ...services.map((one) => count(one.unknown))],
    ["not sent", ...services.map((one) => count(one.not_asked ?? 0))],
    ["longest pause", ...services.map((one) => took(one.longest_pause_s * 1000))],
  ]);
}

/** @param {Record<string, OutcomeCounts>} steps @returns {HTMLElement} */
function outcomesOfBuyers(steps) {
  const row = (/** @type {keyof OutcomeCounts} */ outcome) => [outcome, ...["page", "cart", "order"].map((step) => count(steps[step][outcome]))];
  return table(["outcome", "pages", "carts", "orders"], [row("acknowledged"), row("refused"), row("unknown")]);
}

/** @param {NonNullable<Job["result"]>} result @returns {(HTMLElement | false)[]} */
function figuresOf({ services, steps, longest_pause_s: pauseS = 0, longest_pause_because: because }) {
  if (steps) return [outcomesOfBuyers(steps), el("p", { class: "soft" }, `The longest pause took ${took(pauseS * 1000)}${because ? `, when ${because}` : ""}.`)];

  const worst = (services ?? []).reduce((a, b) => (b.longest_pause_s > a.longest_pause_s ? b : a));
  return [outcomes(services ?? []),
    worst.longest_pause_because !== null && el("p", { class: "soft" }, `The longest pause came when ${worst.longest_pause_because}.`)];
}

/** @param {Job | null} job @returns {void} */
export function showLoad(job) {
  const box = byId("load");
  const [step, result] = [job?.steps.at(-1), job?.result];
  // The picture shows the buyers for as long as they come.
  box.hidden = !job || (job.state === "running" && Boolean(job.command?.includes("buyers")) && step?.step !== "check");
  if (!job) return;
  if (job.state === "running") {
    fill(box, el("h2", {}, "A load is under way"), el("progress", { value: step?.figures?.done ?? null, "aria-label": "Progress of the load" }),
      el("p", { class: "soft" }, step?.text ?? "starting"));
  } else if (result?.services || result?.steps) {
    const verdict = /** @type {keyof typeof VERDICTS} */ (result.verdict);
    fill(box,
      el("div", { role: "status" }, el("h2", { id: "verdict", class: verdict === "valid" ? "good" : "bad" }, VERDICTS[verdict])),
      el("p", {}, `${(result.sentence ?? "").replace(/^./, (first) => first.toUpperCase())}.`),
      el("p", { class: "soft" }, `It ran on ${result.covers}.`), ...figuresOf(result));
  } else {
    fill(box, el("h2", { class: "bad" }, "The load has no verdict"), el("p", {}, result ? `${result.what}: ${result.why}` : "Its process ended early."));
  }
}
