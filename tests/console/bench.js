// Measures the console on a cluster of its own: `just bench-console`.
import { readFileSync } from "node:fs";
import { get } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { Cluster, launch, open } from "./cluster.js";

const PAGES = 11;
const VIEWERS = 4;
const ROUNDS = Number(process.env.PLAIT_ROUNDS ?? 40);
const PHASE_MS = 1000;
const MEMORY_MAX_MS = 40 * 60000;

const median = (all) => [...all].sort((a, b) => a - b)[all.length >> 1];
const mean = (all) => all.reduce((a, b) => a + b, 0) / all.length;
const cpuMs = (pid) => Number(readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ")[0]) / 1e6;
const memory = (pid) => `${(Number(/Pss:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/smaps_rollup`, "utf8"))[1]) / 1024).toFixed(1)} MiB`;

// Reads the stream as a page does, and counts its bytes.
function viewer(cluster) {
  const state = { bytes: 0 };
  const asked = get(cluster.route("stream"), (answer) => answer.on("data", (piece) => (state.bytes += piece.length)).on("error", () => {}));
  state.leave = () => asked.destroy();
  return state;
}

async function ready(cluster) {
  const [browser, first, again] = [await launch(), [], []];
  for (let n = 0; n < PAGES; n++) {
    const page = await open(browser, cluster.address);
    first.push(Number(await page.getAttribute("html", "data-ready")));
    await page.reload();
    again.push(Number(await page.getAttribute("html[data-ready]", "data-ready")));
    await page.close();
  }
  await browser.close();
  for (const [how, times] of [["in a new browser profile", first], ["after a reload", again]]) {
    console.log(`page ready ${how}: median ${median(times)} ms, slowest ${Math.max(...times)} ms, of ${PAGES}`);
  }
}

// Phases with and without viewers take turns as A B B A, so that a drift of the load cancels out.
async function cost(cluster, pid) {
  const commits = async () => {
    const metrics = await (await fetch(`http://127.0.0.1:${cluster.base + 41}/metrics`)).text();
    return Number(/^plait_seqno (\d+)/m.exec(metrics)[1]);
  };
  const load = cluster.json("bench", "txn", "--for", `${ROUNDS * 4 * (PHASE_MS + 300) + 6000}ms`);
  await pause(3000);
  const [ratios, rates, shares, streams] = [[], [], [], []];
  const viewers = Array.from({ length: VIEWERS }, () => viewer(cluster));
  const phase = async (isWatched) => {
    // A frozen console asks the nodes nothing, like one without viewers, and need not send its past again afterwards.
    process.kill(pid, isWatched ? "SIGCONT" : "SIGSTOP");
    await pause(200);
    const [before, began, cpu, bytes] = [await commits(), performance.now(), cpuMs(pid), viewers[0].bytes];
    await pause(PHASE_MS);
    const [done, ms] = [(await commits()) - before, performance.now() - began];
    if (isWatched) [shares.push((cpuMs(pid) - cpu) / ms), streams.push((viewers[0].bytes - bytes) / ms)];
    return (done / ms) * 1000;
  };
  for (let round = 0; round < ROUNDS; round++) {
    const [a, b, c, d] = [await phase(false), await phase(true), await phase(true), await phase(false)];
    [ratios.push((b + c) / (a + d)), rates.push((a + d) / 2)];
  }
  process.kill(pid, "SIGCONT");
  viewers.forEach((one) => one.leave());
  await load;
  const error = 2 * Math.sqrt(mean(ratios.map((ratio) => (ratio - mean(ratios)) ** 2)) / (ROUNDS - 1));
  console.log(`${VIEWERS} viewers cost ${((1 - mean(ratios)) * 100).toFixed(1)} % (± ${(error * 100).toFixed(1)}) of ${Math.round(median(rates))} transactions a second`);
  console.log(`the console takes ${(mean(shares) * 100).toFixed(1)} % of a processor, and sends each viewer ${mean(streams).toFixed(0)} kB a second`);
}

// Watches a load until the history is full, and then for a quarter of that time more.
async function history(cluster, pid) {
  const [watching, began] = [viewer(cluster), Date.now()];
  const state = async () => (await fetch(cluster.route("stay"), { method: "POST" })).json();
  const show = async (when) => console.log(`${when}, after ${Math.round((Date.now() - began) / 1000)} s: ${JSON.stringify(await state())}, process ${memory(pid)}`);
  await cluster.json("load", "shop", "--for", "1h", "--detach");
  for (let now = await state(); now.bytes < 0.999 * now.bytes_max && Date.now() - began < MEMORY_MAX_MS; now = await state()) await pause(1000);
  await show("history full");
  await pause((Date.now() - began) / 4);
  await show("history later");
  watching.leave();
}

const parts = { ready, cost, history };
const cluster = await Cluster.up();
try {
  const { pid } = (await cluster.json("status")).units.find((unit) => unit.name === "console");
  console.log(`the console's process at its start: ${memory(pid)}`);
  for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(parts)) await parts[name](cluster, pid);
} finally {
  await cluster.remove();
}
