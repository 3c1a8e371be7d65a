// Measures the picture at 100 visits a second, in the console and in the playground: `node picture-bench.js [MINUTES]`.
import { setTimeout as pause } from "node:timers/promises";
import { Cluster, launch, open } from "./cluster.js";
import { serveSite } from "./playground.js";

const MINUTES = Number(process.argv[2] ?? 10);
const RATE = "100";
// After this time the chart is full.
const WARM_UP_MS = 30000;
const TRACE_MS = 10000;

// The work of the page's thread from one animation frame to the next: scripts, style, layout and paint. In milliseconds.
async function frameCosts(browser, page) {
  await browser.startTracing(page, { categories: ["toplevel", "devtools.timeline", "disabled-by-default-devtools.timeline.frame"] });
  await pause(TRACE_MS);
  const { traceEvents } = JSON.parse(await browser.stopTracing());

  const { pid, tid } = traceEvents.find(({ name }) => name === "FireAnimationFrame");
  const own = traceEvents.filter((event) => event.pid === pid && event.tid === tid).sort((a, b) => a.ts - b.ts);
  const costs = [];
  for (const { name, tdur = 0 } of own) {
    if (name === "BeginMainThreadFrame") costs.push(0);
    if (name === "ThreadControllerImpl::RunTask" && costs.length) costs[costs.length - 1] += tdur / 1000;
  }
  return costs.sort((a, b) => a - b);
}

async function heapMiB(page) {
  const session = await page.context().newCDPSession(page);
  await session.send("HeapProfiler.collectGarbage");
  const { usedSize, embedderHeapUsedSize = 0 } = await session.send("Runtime.getHeapUsage");
  await session.detach();
  return (usedSize + embedderHeapUsedSize) / 2 ** 20;
}

async function withBuyers([address, startBuyers], measure) {
  const browser = await launch();
  const page = await open(browser, address, { viewport: { width: 1440, height: 900 } });
  await startBuyers(page);
  await page.locator("#about-buyers", { hasText: `${RATE} visits` }).waitFor();
  const result = await measure(browser, page);
  await browser.close();
  return result;
}

async function frames(browser, page) {
  await pause(WARM_UP_MS);
  const costs = await frameCosts(browser, page);
  const mean = costs.reduce((a, b) => a + b) / costs.length;
  const [p95, p99] = [0.95, 0.99].map((share) => costs[Math.floor(costs.length * share)].toFixed(1));
  return `${costs.length} frames, mean ${mean.toFixed(1)} ms, p95 ${p95} ms, p99 ${p99} ms`;
}

async function memory(_, page) {
  const began = Date.now();
  const heaps = [];
  for (let minute = 1; minute <= MINUTES; minute++) {
    // The playground's buyers leave after exactly ten minutes.
    await pause(began + minute * 60000 - 3000 - Date.now());
    heaps.push((await heapMiB(page)).toFixed(1));
  }
  return `the heap after each minute, MiB: ${heaps.join(", ")}`;
}

const [cluster, site] = await Promise.all([Cluster.up(), serveSite()]);
const pages = {
  playground: [`${site.address}#seed=0`, (page) => page.evaluate(async (rate) =>
    void (await import("./play/run.js")).act({ do: "command", text: `load buyers --rate ${rate}` }), RATE)],
  console: [cluster.address, async () => {
    const { jobs } = await cluster.json("jobs", "ls");
    if (!jobs.length) await cluster.json("load", "buyers", "--rate", RATE, "--for", "1h", "--detach");
  }],
};
try {
  // Frames are timed with one page at a time. Memory does not depend on the neighbour.
  for (const [name, page] of Object.entries(pages)) console.log(`${name}: ${await withBuyers(page, frames)}`);
  await Promise.all(Object.entries(pages).map(async ([name, page]) => console.log(`${name}: ${await withBuyers(page, memory)}`)));
} finally {
  site.close();
  await cluster.remove();
}
