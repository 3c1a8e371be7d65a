// Adds the protocol to each of the console's nodes: role, vote, timer, lease, and the end of the log.
import { NODES, byId, el, fill, setText } from "../dom.js";
import { commandButton } from "../commands.js";
import "../cluster.js";

/** @param {string} label @returns {{ parts: HTMLElement[], show: (ms: number[] | null | undefined, absent: string) => void }} */
function countdown(label) {
  const [bar, text] = [el("i"), el("span")];
  return { parts: [el("small", {}, label), el("div", { class: `bar ${label}` }, bar), text], show: (ms, absent) => {
    bar.style.width = `${ms ? Math.min((100 * ms[0]) / ms[1], 100) : 0}%`;
    setText(text, ms ? `${ms[0]} ms` : absent);
  } };
}

/** @param {number[]} entry @param {Inside} inside @returns {HTMLElement} */
function entryBox([index, term], { synced, committed = 0, role }) {
  const states = [index <= synced ? "synced" : "not synced", ...(role ? [index <= committed ? "committed" : "not committed"] : [])];
  const label = `Entry ${index} of term ${term}: ${states.join(", ")}`;
  return el("li", { class: `entry${index <= synced ? " synced" : ""}${index <= committed ? " committed" : ""}`, title: label, "aria-label": label },
    el("b", {}, index > 9999 ? `…${String(index).slice(-3)}` : String(index)), `t${term}`);
}

const views = NODES.map((name) => {
  const [card, timer, lease] = [byId(`node-${name}`), countdown("timer"), countdown("lease")];
  const [vote, log, positions] = [el("small", { class: "vote" }), el("ol", { class: "entries", "aria-label": "The end of its log" }), el("small")];
  const lead = commandButton("Lead", `lead ${name}`, `Let ${name} lead`);
  card.querySelector("header .fill")?.before(vote);
  card.querySelector("dl")?.before(el("div", { class: "inside" }, el("div", { class: "clocks" }, ...timer.parts, ...lease.parts), log, positions), lead);
  return (/** @type {Inside} */ inside, /** @type {NodeState | undefined} */ node) => {
    const role = card.querySelector(".role");
    if (role && inside.role && node?.process === "running") setText(role, inside.role);
    setText(vote, inside.vote ? `· vote: ${inside.vote}` : "");
    lead.hidden = node?.process !== "running";
    timer.show(inside.timer, "off");
    lease.show(inside.lease, "none");
    setText(positions, inside.role ? `synced ${inside.synced} · commit ${inside.committed} · applied ${inside.applied}` : `synced ${inside.synced}`);
    const key = JSON.stringify([inside.entries, inside.synced, inside.committed]);
    if (log.dataset.shown !== key) fill(log, ...inside.entries.map((entry) => entryBox(entry, inside))).dataset.shown = key;
  };
});

byId("cluster").append(el("p", { id: "entry-legend", class: "legend" }, el("span", {}, "An entry has its number and term."),
  ...[["", "in memory"], ["synced", "on this disk"], ["synced committed", "committed"]].map(([kind, text]) => el("span", {}, el("i", { class: `entry ${kind}` }), text)),
  el("span", {}, "When its timer ends, a node asks for votes. With a lease, it may read.")));

/** @param {Inside[]} insides @param {Cluster | undefined} cluster @returns {void} */
export const showInsides = (insides, cluster) => insides.forEach((inside, at) => views[at](inside, cluster?.nodes[at]));
