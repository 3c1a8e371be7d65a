// The boxes of the picture: buyers, the CDN, the balancers, and three machines. wires.js joins them, and dots.js moves
// the requests along the wires.
import { NODES, byId, draw, el, fill, setText } from "./dom.js";
import { commandButton, offer } from "./commands.js";
import { servingMachines } from "./banner.js";
import { makeMachine } from "./machine.js";
import { makeUnit } from "./units.js";

export const PEOPLE = 9;
const COPIES_STAY_MS = 30000;
export const NODE_LINKS = ["n1-n2", "n2-n3", "n1-n3"];
/** The part of its machine in which a unit stands. Any other one belongs to the web server. @type {Record<string, string>} */
const UNIT_CELLS = { galera: "database", redis: "cache", sentinel: "cache", "redis-door": "cache", gluster: "files" };

/** @param {string} level @param {string} title @param {string} meaning @returns {HTMLElement} */
const levelLabel = (level, title, meaning = "") =>
  el("p", { class: `label of-${level}` }, el("b", {}, title), el("small", { id: `about-${level}` }, meaning));

/** @returns {SVGElement} */
const person = () => draw("svg", { class: "person", viewBox: "0 0 20 24", "aria-hidden": "true" },
  draw("circle", { cx: 10, cy: 6, r: 5 }), draw("path", { d: "M1 24a9 10.5 0 0 1 18 0z" }));

/** @param {string} step @returns {HTMLElement} */
const dotKey = (step) => el("span", {}, el("i", { class: `step-key ${step}` }), step);

/** @param {string} name @returns {{ element: HTMLElement, show: (links: Link[]) => void }} */
function makeNodeLink(name) {
  const fault = el("small", { class: "bad" });
  const cut = commandButton("✂", `cut ${name}`, `Cut link ${name}`);
  cut.title = `Cut the link between ${name.replace("-", " and ")}`;
  const others = [["Slow", "slow"], ["Drop", "drop"]].map(([text, verb]) => commandButton(text, `${verb} ${name}`, `${text} link ${name}`));
  const element = el("div", { class: `node-link ${name}`, role: "group", "aria-label": `Link ${name}` }, cut, el("span", { class: "folded" }, ...others), fault);

  return { element, show: (links) => {
    const ways = links.filter((way) => name.includes(way.from) && name.includes(way.to));
    const isCut = ways.some((way) => way.cut);
    offer(element, () => !ways.every((way) => way.cut));
    element.dataset.state = isCut ? "cut" : ways.some((way) => !way.up) ? "silent" : ways.some((way) => way.fault) ? "impaired" : "up";
    setText(fault, isCut ? "✕" : ways.some((way) => way.fault) ? "!" : "");
    fault.title = ways.filter((way) => way.fault).map((way) => `${way.from}→${way.to} ${way.fault}`).join(", ");
  } };
}

const machines = NODES.map(makeMachine);
const nodeLinks = NODE_LINKS.map(makeNodeLink);
const crowd = el("button", { id: "crowd", type: "button", "aria-label": "Follow the newest request" }, ...Array.from({ length: PEOPLE }, person));

byId("picture").append(
  draw("svg", { id: "wires", "aria-hidden": "true" }),
  levelLabel("buyers", "Buyers"), el("div", { class: "front of-buyers" }, crowd),
  el("p", { id: "dot-keys", class: "legend" }, dotKey("page"), dotKey("cart"), dotKey("order"), el("span", { id: "sample" })),
  levelLabel("cdn", "CDN"), el("div", { id: "cdns", class: "front of-cdn" }),
  levelLabel("lb", "Load balancers"), el("div", { id: "balancers", class: "front of-lb" }),
  el("div", { id: "web-nodes", class: "units" }),
  levelLabel("web", "Web", "runs the shop"), levelLabel("cache", "Cache", "carts; one primary"),
  levelLabel("database", "Database", "orders; all write"), levelLabel("files", "Files", "invoices; shared"),
  ...machines.map(({ element }) => element), ...nodeLinks.map(({ element }) => element),
  el("div", { id: "other-units", class: "units" }),
  draw("svg", { id: "dots", "aria-hidden": "true" }));

/** @type {Map<string, ReturnType<typeof makeUnit>>} */
const unitBoxes = new Map();
/** The buttons that cut the links into a box. @type {Map<string, HTMLElement>} */
export const linkButtons = new Map();

/** @param {Unit} unit @returns {{ parent: Element, label: string, kind: string }} */
function placeOf({ name, role, node }) {
  if (role === "cdn" || role === "lb") return { parent: byId(role === "cdn" ? "cdns" : "balancers"), label: name, kind: "box" };
  if (name.startsWith("w")) return { parent: byId("web-nodes"), label: name, kind: role === "php" ? "web-node" : "minor" };

  const cell = node && document.querySelector(`#machine-${node} .${UNIT_CELLS[role] ?? "web"} .units`);
  return cell ? { parent: cell, label: name.split("/")[1], kind: "minor" } : { parent: byId("other-units"), label: name, kind: "minor" };
}

/** To its sender, a cut link looks like a receiver that is paused. So that is how a link of the site is cut. @param {Unit} unit @returns {void} */
function addLinkButton({ name, role, node }) {
  const target = role === "gateway" ? node : name;
  const cut = commandButton("✂", `pause ${name}`, `Cut the links to ${target}`);
  cut.title = `Cut the links to ${target}: requests vanish, as they do if ${name} is paused`;

  const holder = el("span", { class: "front-link folded" }, cut);
  byId("picture").append(holder);
  linkButtons.set(name, holder);
}

/** Makes the boxes. They stay until other units come, so they keep the focus. @param {Unit[]} units @returns {void} */
function placeUnits(units) {
  const names = units.map((unit) => unit.name).join();
  if (byId("picture").dataset.units === names) return;
  byId("picture").dataset.units = names;

  for (const { element } of unitBoxes.values()) element.remove();
  for (const holder of linkButtons.values()) holder.remove();
  unitBoxes.clear();
  linkButtons.clear();

  for (const unit of units) {
    const { parent, label, kind } = placeOf(unit);
    const box = makeUnit(unit.name, label, kind);
    parent.append(box.element);
    unitBoxes.set(unit.name, box);
    if (["cdn", "lb", "gateway"].includes(unit.role) && !unit.name.startsWith("w")) addLinkButton(unit);
  }
}

/** @param {Scene} scene @param {Unit[]} units @param {Buyers | null} buyers @returns {void} */
function showLabels(scene, units, buyers) {
  const isReal = units.some((unit) => unit.is_site);
  const pages = buyers?.counts.page.acknowledged ?? 0;
  const targets = buyers ? servingMachines(scene, buyers) : [];

  setText(byId("about-buyers"), buyers ? `${buyers.rate} visits a second` : "none are here");
  const about = (/** @type {string} */ role, /** @type {string} */ program, /** @type {string} */ work) =>
    setText(byId(`about-${role}`), units.some((unit) => unit.role === role) ? `${isReal ? program : "a model"}; ${work}` : "none here");
  about("cdn", "Varnish", buyers && pages ? `serves ${Math.round((100 * buyers.cached_pages) / pages)}% of pages itself` : "keeps copies of pages");
  about("lb", "HAProxy", !buyers ? "pick a healthy machine" : targets.length === 3 ? "use all three" : targets.length ? `use ${targets.join(", ")}` : "no machine serves");
  setText(byId("sample"), buyers && buyers.sample > 1 ? `1 of ${buyers.sample} visits is drawn` : "");
}

/** @param {Scene} scene @param {Unit[]} units @returns {void} */
export function showPicture(scene, units) {
  const { cluster, shop } = scene;
  const buyers = shop && !shop.has_ended ? shop.buyers : null;
  const classes = byId("picture").classList;
  classes.toggle("one-machine", Boolean(cluster.is_single));
  classes.toggle("idle", !buyers);

  // The copies stay for a while after the buyers have left, beside the verdict on them.
  const lastBuyers = shop && scene.at - shop.buyers.at < COPIES_STAY_MS ? shop.buyers : null;
  cluster.nodes.forEach((node, at) => machines[at].show(node, buyers, buyers ?? lastBuyers));
  nodeLinks.forEach((link) => link.show(cluster.links));
  showLabels(scene, units, buyers);

  placeUnits(units);
  for (const unit of units) {
    const isWithNode = cluster.nodes.some((node) => node.name === unit.node && node.process !== "running");
    const station = unit.role === "php" && unit.name.startsWith("w") ? unit.name.replace("php", "web") : unit.name;
    unitBoxes.get(unit.name)?.show(unit, buyers?.rates[station], isWithNode);

    const holder = linkButtons.get(unit.name);
    if (holder) offer(holder, () => unit.state === "running" && !isWithNode);
  }
}

/** Shows what people do on each machine, for a lesson. @param {{ node: string, text: string, kind: string }[]} notes @returns {void} */
export function showNotes(notes) {
  for (const box of document.querySelectorAll(".machine .notes")) {
    const own = notes.filter(({ node }) => box.closest(`#machine-${node}`));
    fill(box, ...own.map(({ text, kind }) => el("p", { class: kind }, text)));
  }
}
