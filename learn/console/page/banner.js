// The headline, the faults that stand, and the buttons for the whole cluster.
import { button, byId, el, fill, listed, seconds, setText } from "./dom.js";
import { commandButton, offer } from "./commands.js";
import { known } from "./source.js";

/** A pause that has lasted this long is an outage. */
const OUTAGE_MS = 700;
/** A pause leaves the headline when it leaves the chart. */
const TOLD_FOR_MS = 30000;
/** A fault that is older than this when a pause begins is not its cause. */
const CAUSE_MS_MAX = 1500;

const powerOffAll = commandButton("Power off all", "power-off site");
const moreFaults = button("More faults", () => {
  moreFaults.ariaExpanded = String(document.body.classList.toggle("unfolded"));
}, { id: "more-faults", "aria-expanded": "false" });
const startBuyers = commandButton("Start the buyers", "load buyers");
const healAll = commandButton("Heal everything", "mend");
byId("site").append(startBuyers, commandButton("End the load", "end-load"), powerOffAll, moreFaults, healAll);

/** The machines that have served a request lately, and still run. @param {Scene} scene @param {Buyers} buyers @returns {string[]} */
export function servingMachines({ cluster }, { rates }) {
  const isDown = (/** @type {string} */ name) => cluster.nodes.some((node) => node.name === name && node.process !== "running");
  return Object.keys(rates).filter((station) => station.endsWith("/web")).map((station) => station.split("/")[0]).filter((name) => !isDown(name));
}

/** Tells of the longest pause since the newest fault that has caused one. @param {Scene} scene @param {Buyers} buyers @returns {string} */
function lastPause({ stories, at }, { pauses, subject }) {
  const recent = pauses.filter((pause) => pause.to > at - TOLD_FOR_MS);
  for (const { title, from_us: fromUs, kind } of stories.toReversed()) {
    const caused = recent.filter((pause) => pause.to > fromUs / 1000 && pause.from < fromUs / 1000 + CAUSE_MS_MAX);
    if (kind === "server" || !caused.length) continue;

    const longest = Math.max(...caused.map((pause) => pause.to - pause.from));
    const cause = title[0].toLowerCase() + title.slice(1).replace(/(?<=cut off) from .*/, "");
    return ` When ${cause}, ${subject}s stopped for ${seconds(longest)}.`;
  }
  return "";
}

/** The headline from what buyers see. `null` while none come. @param {Scene} scene @returns {{ text: string, isOut: boolean } | null} */
function headlineOf(scene) {
  const buyers = scene.shop?.buyers;
  if (!buyers || scene.shop?.has_ended) return null;

  const pausedMs = buyers.paused_since === null ? 0 : buyers.at - buyers.paused_since;
  if (pausedMs >= OUTAGE_MS) {
    const hasPages = buyers.subject === "order" && Object.keys(buyers.rates).some((station) => station.startsWith("cdn"));
    const text = `No ${buyers.subject} has been acknowledged for ${(pausedMs / 1000).toFixed(1)} s.`;
    return { text: text + (hasPages ? " The CDN still serves pages." : ""), isOut: true };
  }

  const machines = servingMachines(scene, buyers);
  const serves = buyers.subject === "page" ? "The site serves its pages." : machines.length ? `The shop sells on ${listed(machines)}.` : "The first buyers are coming.";
  return { text: serves + lastPause(scene, buyers), isOut: false };
}

/** @param {Cluster} cluster @returns {void} */
function showFaults({ faults }) {
  const standing = byId("faults");
  const ids = faults.map((fault) => fault.id + fault.text).join();
  if (standing.dataset.ids === ids) return;

  standing.dataset.ids = ids;
  const hadFocus = standing.contains(document.activeElement);
  fill(standing, ...faults.flatMap((fault) =>
    [el("code", { class: "bad" }, fault.text), commandButton("Heal", `heal ${fault.id}`, `Heal ${fault.text}`)]));
  if (hadFocus) (standing.querySelector("button") ?? healAll).focus();
}

/** @param {Scene} scene @returns {void} */
export function showBanner(scene) {
  const { cluster, shop } = scene;
  const headline = headlineOf(scene);
  const lacksUnit = Boolean(headline) && Boolean(shop?.buyers.units.some((unit) => unit.state !== "running"));
  const isWhole = cluster.level === "good" && !lacksUnit;

  // What buyers see decides. The health check only tells a shop that is whole from one that has lost a spare.
  const level = !headline ? cluster.level : headline.isOut ? "down" : isWhole ? "good" : "impaired";
  byId("banner").dataset.level = level;
  byId("headline").hidden = !headline;
  setText(byId("headline"), headline?.text ?? "");
  setText(byId("sentence"), cluster.sentence);
  byId("sentence").title = headline ? cluster.sentence : "";

  setText(byId("mode"), `weaker guarantees: ${cluster.mode}`);
  byId("mode").hidden = cluster.mode === "default";
  setText(byId("backups"), cluster.backups ?? "");
  byId("backups").hidden = !cluster.backups;

  // Buyers from a terminal are no job, so the page can neither end them nor start more.
  const hasJob = known.job?.state === "running";
  offer(byId("site"), (name) => (name === "end-load" ? hasJob : name !== "load buyers" || !(hasJob || headline)));
  moreFaults.hidden = powerOffAll.hidden;
  startBuyers.classList.toggle("main", isWhole);
  healAll.classList.toggle("main", !isWhole);
  showFaults(cluster);
}
