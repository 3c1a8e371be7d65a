// Adds the protocol to each node: its role in an election, its timers, and a button that lets it lead.
import { NODES, byId, setText } from "../dom.js";
import { commandButton } from "../commands.js";
import { makeFacts } from "./logs.js";
import "./nodes.js";

const views = NODES.map((name) => {
  const card = byId(`node-${name}`);
  const lead = commandButton("Let it lead", `lead ${name}`, `Let ${name} lead`);
  const facts = makeFacts();
  card.querySelector("header")?.append(lead);
  card.append(facts.element);

  return (/** @type {Inside} */ inside, /** @type {NodeState | undefined} */ node) => {
    const role = card.querySelector(".role");
    if (role && inside.role && node?.process === "running") setText(role, inside.role);
    lead.hidden = node?.process !== "running" || node.leads;
    facts.show(inside);
  };
});

/** @param {Inside[]} insides @param {Cluster | undefined} cluster @returns {void} */
export const showInsides = (insides, cluster) => insides.forEach((inside, at) => views[at](inside, cluster?.nodes[at]));
