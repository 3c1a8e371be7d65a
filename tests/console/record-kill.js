// Writes the recording that the last lesson plays: `just record-kill`. It needs MariaDB, Galera and Redis.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { recordKill } from "./recording.js";

const FILE = new URL("../../learn/console/page/play/recorded-kill.json", import.meta.url);
const [BEFORE_MS, AFTER_MS] = [5000, 11000];
// No time of day is below this number of milliseconds, and no other figure is above it.
const TIME_OF_DAY_MIN = 1e12;

// Counts all times from `zero`, in their own unit.
function shifted(data, zero) {
  const shift = (name, value) => {
    if (typeof value !== "number" || value < TIME_OF_DAY_MIN) return value;
    return name.endsWith("_us") ? Math.round(value - zero * 1000) : Math.round((value - zero) * 10) / 10;
  };
  return JSON.parse(JSON.stringify(data), shift);
}

// Leaves out the parts of each frame that the lesson does not show, or that have not changed.
function slimFrames(frames, isDrawn) {
  let whole = {};
  let lastCluster = "";
  return frames.flatMap((sent, nth) => {
    whole = { ...whole, ...sent };
    const { point: { at }, shop } = whole;
    if (at < 0 || at > BEFORE_MS + AFTER_MS || (!isDrawn && nth % 2)) return [];

    const links = whole.cluster.links.map((link) => ({ ...link, rate: 0 }));
    const nodes = whole.cluster.nodes.map((node) => ({ ...node, files: { ...node.files, text: node.files.works ? "" : node.files.text } }));
    const cluster = { ...whole.cluster, nodes, links, units: [] };
    const isNew = isDrawn && JSON.stringify(cluster) !== lastCluster;
    lastCluster = JSON.stringify(cluster);

    const hidden = isDrawn ? { open: [] } : { open: [], units: [], copies: [], rates: {}, own_ids: {} };
    return [{ at, cluster: isNew ? cluster : undefined, shop: { buyers: { ...shop.buyers, ...hidden }, has_ended: false } }];
  });
}

async function recordRun(name, up, isDrawn) {
  const { data, killedAt, commands } = await recordKill(up, BEFORE_MS, AFTER_MS);
  const { frames, stories, requests } = shifted(data, killedAt - BEFORE_MS);

  const inSight = requests.filter(({ step, to }) => to >= 0 && to <= BEFORE_MS + AFTER_MS && (isDrawn || step === "order"));
  const slimHops = (hops) => (isDrawn ? hops : []);
  return {
    name, commands, frames: slimFrames(frames, isDrawn),
    stories: stories.map(({ kind, title, from_us }) => ({ kind, title, from_us, to_us: null })),
    requests: inSight.map((request) => ({ ...request, hops: slimHops(request.hops) })),
  };
}

const versionOf = (program) => execFileSync(program, ["--version"], { encoding: "utf8", env: { PATH: `${process.env.PATH}:/usr/sbin` } }).match(/\d+\.\d+/)[0];
const runs = [await recordRun("Galera and Redis", ["up", "--real", "sql,cache"], true), await recordRun("Plait", ["up"], false)];
const recorded = {
  command: "just record-kill", versions: `MariaDB ${versionOf("mariadbd")} with Galera, and Redis ${versionOf("redis-server")}`,
  kill_at: BEFORE_MS, ends_at: BEFORE_MS + AFTER_MS, runs,
};
writeFileSync(FILE, `${JSON.stringify(recorded).replaceAll(/\{"(visit|at":[\d.]+,"(cluster|shop))"/g, "\n$&")}\n`);
