// Measures where the picture's boxes are, and draws the wires between them.
import { byId, draw, fill } from "./dom.js";
import { servesAll } from "./machine.js";
import { NODE_LINKS, linkButtons } from "./picture.js";
import { isFailed } from "./units.js";

const SERVICE_CELLS = ["web", "cache", "database", "files"];

/** The place of each station, by its name in hops. `version` changes when any of them moves. */
export const layout = {
  /** @type {Map<string, Station>} */ stations: new Map(),
  version: 0,
  measured: "",
};

/** A curve that leaves and arrives vertically. @param {XY} from @param {XY} to @returns {string} */
export function curveTo([fromX, fromY], [toX, toY]) {
  const middle = (fromY + toY) / 2;
  return `C${fromX} ${middle} ${toX} ${middle} ${toX} ${toY}`;
}

/** The point of that curve at `share` of its way. @param {XY} from @param {XY} to @param {number} share @returns {XY} */
export function alongCurve([fromX, fromY], [toX, toY], share) {
  const across = 3 * share ** 2 - 2 * share ** 3;
  const down = 1.5 * share - 1.5 * share ** 2 + share ** 3;
  return [fromX + (toX - fromX) * across, fromY + (toY - fromY) * down];
}

/** @param {Element} element @returns {{ left: number, right: number, top: number, bottom: number, x: number, y: number } | null} null if it is hidden */
function boxOf(element) {
  const [box, origin] = [element.getBoundingClientRect(), byId("wires").getBoundingClientRect()];
  if (!box.width) return null;

  const [left, right] = [box.left, box.right].map((x) => Math.round(x - origin.left));
  const [top, bottom] = [box.top, box.bottom].map((y) => Math.round(y - origin.top));
  return { left, right, top, bottom, x: Math.round((left + right) / 2), y: Math.round((top + bottom) / 2) };
}

/** @returns {void} */
function measureStations() {
  /** @type {Map<string, Station>} */
  const stations = new Map();
  const addBox = (/** @type {string} */ name, /** @type {Element} */ element) => {
    const box = boxOf(element);
    if (box) stations.set(name, { entry: [box.x, box.top], exit: [box.x, box.bottom] });
  };

  document.querySelectorAll("#crowd .person").forEach((person, at) => addBox(`buyer${at}`, person));
  addBox("buyers", byId("crowd"));
  for (const unit of document.querySelectorAll(".unit.box, .unit.web-node")) addBox(unit.getAttribute("data-unit")?.replace("php", "web") ?? "", unit);

  // Inside a machine, requests run down a rail on its left side. The padding of a service leaves room for it.
  for (const machine of document.querySelectorAll(".machine")) {
    const [name, box] = [machine.id.replace("machine-", ""), boxOf(machine)];
    for (const service of SERVICE_CELLS) {
      const element = /** @type {Element} */ (machine.querySelector(`.service.${service}`));
      const cell = boxOf(element);
      if (!box || !cell) continue;

      /** @type {XY} */
      const stop = [Math.round(cell.left + parseFloat(getComputedStyle(element).paddingLeft) / 2), cell.y];
      stations.set(`${name}/${service}`, { entry: service === "web" ? [stop[0], box.top] : stop, exit: stop });
    }
  }

  const measured = JSON.stringify([...stations]);
  if (measured !== layout.measured) Object.assign(layout, { stations, measured, version: layout.version + 1 });
}

/** The wires from each level to the next. One that leads to a failed box is broken. @param {Scene} scene @param {Unit[]} units @returns {[string, string][]} */
function frontWires({ cluster }, units) {
  const ofRole = (/** @type {string} */ role) => units.filter((unit) => unit.role === role).map((unit) => ({ name: unit.name, isBroken: isFailed(unit) }));
  const isWebOut = (/** @type {string} */ machine) =>
    units.some((unit) => unit.name.startsWith(`${machine}/`) && ["gateway", "nginx", "php"].includes(unit.role) && (isFailed(unit) || !unit.ready));
  const webNodes = units.filter((unit) => unit.role === "php" && unit.name.startsWith("w")).map((unit) => unit.name.split("/")[0]);
  const webs = [
    ...cluster.nodes.map((node) => ({ name: `${node.name}/web`, isBroken: node.process !== "running" || (node.cut_off && !servesAll(node)) || isWebOut(node.name) })),
    ...webNodes.map((name) => ({ name: `${name}/web`, isBroken: isWebOut(name) })),
  ];

  const levels = [[{ name: "buyers", isBroken: false }], ofRole("cdn"), ofRole("lb"), webs].filter((level) => level.length);
  return levels.slice(1).flatMap((level, above) => level.flatMap((to) => levels[above].flatMap((from) => {
    const [start, end] = [layout.stations.get(from.name)?.exit, layout.stations.get(to.name)?.entry];
    return start && end ? [/** @type {[string, string]} */ ([to.isBroken ? "broken" : from.isBroken ? "silent" : "up", `M${start}${curveTo(start, end)}`])] : [];
  })));
}

/** @param {number} x @param {number} y @param {number} direction 1 for right, and -1 for left @returns {string} */
const arrowHead = (x, y, direction) => `M${x - 5 * direction} ${y - 4}L${x} ${y}l${-5 * direction} 4`;

/** The replication between two machines. The cache's arrow points from the primary to its replica. @param {Cluster} cluster @param {string} link @returns {[string, string][]} */
function replicationWires({ nodes }, link) {
  const names = link.split("-");
  const [one, other] = names.map((name) => boxOf(byId(`machine-${name}`)));
  const holder = /** @type {HTMLElement} */ (document.querySelector(`.node-link.${link}`));
  const [control, state] = [boxOf(holder), holder.dataset.state === "cut" ? "broken" : holder.dataset.state ?? "up"];
  if (!one || !other || !control) return [];
  if (link === "n1-n3") return [[state, `M${one.x} ${one.bottom}V${control.y - 8}q0 8 8 8H${other.x - 8}q8 0 8-8V${other.bottom}`]];

  const [left, right] = [one.right + 3, other.left - 3];
  const isPrimary = names.map((name) => nodes.some((node) => node.name === name && node.cache.is_primary));
  return SERVICE_CELLS.slice(1).flatMap((service) => {
    const y = layout.stations.get(`${names[0]}/${service}`)?.exit[1];
    const [goesRight, goesLeft] = service === "cache" ? isPrimary : [true, true];
    if (y === undefined || !(goesRight || goesLeft)) return [];

    const heads = state === "up" || state === "impaired" ? (goesRight ? arrowHead(right, y, 1) : "") + (goesLeft ? arrowHead(left, y, -1) : "") : "";
    return [/** @type {[string, string]} */ ([`${state} replication`, `M${left} ${y}H${right}${heads}`])];
  });
}

/** @param {Scene} scene @param {Unit[]} units @returns {void} */
export function showWires(scene, units) {
  measureStations();
  for (const [name, holder] of linkButtons) {
    const entry = layout.stations.get(name.replace("gateway", "web"))?.entry;
    if (entry) holder.style.translate = `${entry[0]}px ${entry[1]}px`;
  }

  const wires = [...frontWires(scene, units), ...NODE_LINKS.flatMap((link) => replicationWires(scene.cluster, link))];
  const shown = JSON.stringify(wires);
  if (byId("wires").dataset.shown === shown) return;
  byId("wires").dataset.shown = shown;
  fill(byId("wires"), ...wires.map(([state, d]) => draw("path", { class: state, d })));
}
