// The progress of the load, and its verdict.
import { byId, count, el, fill, table, took } from "./dom.js";

const VERDICTS = { valid: "✓ Valid", invalid: "✕ Invalid", unknown: "? Unknown" };

/** @typedef {NonNullable<NonNullable<Job["result"]>["services"]>} Services */

/** A column for each service, because the card is narrow. @param {Services} services @returns {HTMLElement} */
function outcomes(services) {
  return table(["", ...services.map((one) => one.service.replace("file store", "files"))], [
    ["acknowledged", ...services.map((one) => count(one.yes))],
    ["refused", ...services.map((one) => count(one.no))],
    ["unknown", ...services.map((one) => count(one.unknown))],
    ["not sent", ...services.map((one) => count(one.not_asked ?? 0))],
    ["longest pause", ...services.map((one) => took(one.longest_pause_s * 1000))],
  ]);
}

/** @param {Job | null} job @returns {void} */
export function showLoad(job) {
  const box = byId("load");
  box.hidden = !job;
  if (!job) return;
  const [step, result] = [job.steps.at(-1), job.result];
  if (job.state === "running") {
    fill(box, el("h2", {}, "A shop writes to all three services"), el("progress", { value: step?.figures?.done ?? null, "aria-label": "Progress of the load" }),
      el("p", { class: "soft" }, step?.text ?? "starting"));
  } else if (result?.services) {
    const verdict = /** @type {keyof VERDICTS} */ (result.verdict);
    const worst = result.services.reduce((a, b) => (b.longest_pause_s > a.longest_pause_s ? b : a));
    fill(box, el("h2", { id: "verdict", class: verdict === "valid" ? "good" : "bad", role: "status" }, VERDICTS[verdict]), el("p", {}, `${(result.sentence ?? "").replace(/^./, (first) => first.toUpperCase())}.`),
      el("p", { class: "soft" }, `It ran on ${result.covers}.`),
      outcomes(result.services),
      worst.longest_pause_because !== null && el("p", { class: "soft" }, `The longest pause came when ${worst.longest_pause_because}.`));
  } else {
    fill(box, el("h2", { class: "bad" }, "The load has no verdict"), el("p", {}, result ? `${result.what}: ${result.why}` : "Its process ended early."));
  }
}
