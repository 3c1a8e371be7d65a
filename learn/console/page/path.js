// The path of one write through the three nodes, with the times that the nodes have measured.
import { NODES, button, byId, count, draw, el, fill, nodeChoice, reason, took } from "./dom.js";
import { acting } from "./commands.js";
import { ask, recording } from "./source.js";

/** @typedef {{ us: number, lane: string, text: string }} Stage */

/** @param {Write} write @returns {string} */
export const describeWrite = (write) =>
  `Seqno ${count(write.seqno)} from ${write.origin}: ${write.what}${write.refusal ? `. Refused: ${write.refusal}` : ""}`;

/** @param {Write} write @returns {Stage[]} */
function stagesOf(write) {
  const last = write.refusal ? "refuses it" : "applies it";
  const words = ["has it in its log", "has synced it to its disk", NODES.length === 1 ? "commits it" : "knows that two disks have it", last];
  const all = [
    { us: write.asked, lane: "client", text: `${write.origin} gets the request` },
    ...NODES.flatMap((lane, at) => (write.stages[at] ?? []).map((us, stage) => ({ us, lane, text: `${lane} ${words[stage]}` }))),
    { us: write.answered, lane: "client", text: `${write.origin} acknowledges the write` },
  ];
  const timed = all.flatMap(({ us, ...rest }) => (us === null ? [] : [{ us, ...rest }]));
  // A node commits and applies in one step, and notes the commit at the end of it.
  for (const [at, stage] of timed.entries()) {
    if (stage.text.endsWith(words[2])) stage.us = Math.min(stage.us, timed[at + 1].us);
  }
  return timed.sort((a, b) => a.us - b.us);
}

/** @type {Write | null} */
let followed = null;

/** @param {Write} write @returns {void} */
export function showPath(write) {
  followed = write;
  const [stages, width] = [stagesOf(write), byId("path").clientWidth];
  if (!width) return;
  const [lanes, end] = [["client", ...NODES], Math.max(stages.at(-1)?.us ?? 0, 1)];
  const shapes = lanes.flatMap((lane, row) => {
    const y = 12 + 22 * row;
    let free = 0;
    const marks = stages.flatMap((stage, at) => {
      if (stage.lane !== lane) return [];
      // Marks of nearly the same time stand side by side.
      const x = Math.max(56 + (stage.us / end) * (width - 116), free);
      free = x + 16;
      return [{ x, number: at + 1 }];
    });
    return [
      draw("text", { x: 0, y: y + 4 }, lane), draw("line", { class: "grid", x1: 44, x2: width, y1: y, y2: y }),
      draw("g", { class: lane },
        marks.length > 1 && draw("line", { class: "lane", x1: marks[0].x, x2: free - 16, y1: y, y2: y }),
        ...marks.flatMap(({ x, number }) => [draw("circle", { class: "stage", cx: x, cy: y, r: 8 }),
          draw("text", { class: "stage-number", x, y: y + 3.5, "text-anchor": "middle" }, String(number))])),
    ];
  });
  fill(byId("path"), el("p", {}, describeWrite(write)),
    draw("svg", { viewBox: `0 0 ${width} 92`, "aria-hidden": "true" }, ...shapes),
    el("ol", {}, ...stages.map((stage, at) => el("li", {}, el("i", {}, String(at + 1)), el("b", {}, took(stage.us / 1000)), stage.text))));
}

const writer = nodeChoice("The node that takes the write", "n2");
const makeOne = async () => {
  try {
    showPath(await ask("write", { node: writer.value }));
  } catch (error) {
    fill(byId("path"), el("p", { class: "bad" }, reason(error)));
  }
};
if (!recording) byId("one-write").append(acting(button("Follow a new write on", makeOne)), writer);
byId("path").append(el("p", { class: "soft" }, "Choose a write in the log to see when it reached each disk."));
addEventListener("resize", () => followed && showPath(followed));
