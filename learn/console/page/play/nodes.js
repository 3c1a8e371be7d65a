// The three nodes of the log and the links between them, on which messages.js moves the messages. The elements are
// made once, so they keep the focus.
import { NODES, byId, count, el, setText } from "../dom.js";
import { commandButton, offer } from "../commands.js";
import { makeNodeButtons } from "../machine.js";

const SERVICES = /** @type {const} */ (["database", "cache", "files"]);

/** The line of a card with the node's newest ids. @returns {{ elements: HTMLElement[], show: (node: NodeState) => void }} */
function makeIds() {
  const label = el("dt");
  const ids = el("b");
  const table = el("small");
  const line = el("dd", { class: "ids" }, ids, table);

  return { elements: [label, line], show: ({ name, newest_ids: newest }) => {
    setText(label, newest?.are_own ? "own ids" : "last ids");
    setText(ids, newest?.ids.join(", ") ?? "");
    setText(table, newest ? `${newest.ids.length ? "" : "none new"} in ${newest.table}` : "none seen yet");

    const meaning = newest?.are_own ? `${name} gives every third id. These are its newest ones` : `These are the newest ids that ${name} has`;
    line.title = newest ? `${meaning} in ${newest.table}.` : "Insert a row into a table that has ids.";
  } };
}

/** @param {string} name @returns {(node: NodeState) => void} */
function makeNode(name) {
  const [role, term] = [el("span", { class: "role" }), el("small")];
  const [front, shifted] = [el("span", { class: "tag" }, "SQL proxy"), el("span", { class: "tag weak" })];
  const disk = el("span", { class: "tag weak" });
  const lines = SERVICES.map(() => el("dd"));
  const ids = makeIds();
  const buttons = makeNodeButtons(name);
  const card = el("article", { id: `node-${name}`, "aria-label": name },
    el("header", {}, el("h3", {}, name), role, term, el("span", { class: "fill" }), shifted, disk, front),
    el("dl", {}, ...SERVICES.flatMap((service, at) => [el("dt", {}, service), lines[at]]), ...ids.elements), buttons.element);
  byId("cluster").append(card);
  return (node) => {
    card.className = `node ${name}${node.serves ? "" : " out"}${node.process === "running" ? " runs" : ""}${node.leads ? " leads" : ""}`;
    const running = node.cut_off ? "cut off" : node.leads ? "leader" : node.term === null ? "silent" : "follower";
    setText(role, node.process === "running" ? running : node.word);
    setText(term, node.term === null ? "" : `term ${node.term}`);
    setText(shifted, `clock ${node.clock}`);
    setText(disk, `disk ${node.disk}`);
    [front.hidden, shifted.hidden, disk.hidden] = [!node.front, !node.clock, !node.disk];
    SERVICES.forEach((service, at) => {
      setText(lines[at], node[service].text);
      [lines[at].className, lines[at].title] = [node[service].works ? "" : "bad", node[service].text];
    });
    ids.show(node);
    buttons.show(node);
  };
}

/** @param {string} name @returns {(links: Link[]) => void} */
function makeLink(name) {
  const text = el("span");
  const buttons = [["Cut", "cut"], ["Slow", "slow"], ["Drop", "drop"]].map(([label, verb]) =>
    commandButton(label, `${verb} ${name}`, `${label} link ${name}`));
  const link = el("div", { role: "group", "aria-label": `Link ${name}` },
    el("div", { class: "chip" }, text, el("div", { class: "buttons folded" }, ...buttons)));
  byId("cluster").append(link);
  return (links) => {
    offer(link, () => true);
    const ways = links.filter((way) => name.includes(way.from) && name.includes(way.to));
    const faulty = ways.filter((way) => way.fault);
    const isEven = faulty.length === 2 && faulty[0].fault === faulty[1].fault;
    const faults = isEven ? [faulty[0].fault] : faulty.map((way) => `${way.from}→${way.to} ${way.fault}`);
    const isDown = ways.some((way) => !way.up) || ways.every((way) => way.cut);
    const rate = `${count(ways.reduce((sum, way) => sum + way.rate, 0))} messages/s`;
    link.className = `link ${name}${isDown || ways.some((way) => way.cut) ? " broken" : faults.length ? " impaired" : ""}`;
    setText(text, `${name.replace("-", "–")}: ${faults.join(", ") || (isDown ? "silent" : rate)}`);
  };
}

const nodeViews = NODES.map(makeNode);
const linkViews = ["n1-n2", "n1-n3", "n2-n3"].map(makeLink);

/** @param {Cluster} cluster @returns {void} */
export function showNodes(cluster) {
  byId("cluster").classList.toggle("one-machine", Boolean(cluster.is_single));
  cluster.nodes.forEach((node, at) => nodeViews[at](node));
  linkViews.forEach((show) => show(cluster.links));
}
