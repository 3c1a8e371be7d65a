// Measures the playground in Chromium: `node play-bench.js [MINUTES] [site]`. With `site`, `plait play` is left out.
import { readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { launch, open } from "./cluster.js";
import { SITE, frameAt, runOf, serveNatively, serveSite } from "./playground.js";

const minutes = Number(process.argv[2] ?? 60);
const files = readdirSync(SITE, { recursive: true }).filter((name) => !/^(manual|plait\.html)/.test(name)).map((name) => join(SITE, name)).filter((path) => statSync(path).isFile()).map((path) => readFileSync(path));
const megabytes = (all) => (all.reduce((sum, bytes) => sum + bytes.length, 0) / 1e6).toFixed(1);
console.log(`size: ${megabytes(files)} MB, and ${megabytes(files.map((bytes) => gzipSync(bytes)))} MB with gzip`);
console.log(`plait.html: ${megabytes([readFileSync(join(SITE, "plait.html"))])} MB`);

const [browser, site] = await Promise.all([launch(), serveSite()]);
const page = await open(browser, `${site.address}#seed=0`);
const startLoad = () => page.evaluate(async () => void (await import("./play/run.js")).act({ do: "command", text: "load" }));
console.log(`three nodes serve after ${await page.getAttribute("html", "data-ready")} ms`);

await startLoad();
console.log(await page.evaluate(async () => {
  const { now, pause } = await import("./play/run.js");
  const [began, from] = [performance.now(), now.at];
  while (now.at < from + 20e9) await new Promise(requestAnimationFrame);
  const rates = now.whole.points.slice(-60).flatMap((point) => point.rates);
  await pause();
  return `20 s at ${Math.round(rates.reduce((a, b) => a + b) / 60)} writes a second take ${((performance.now() - began) / 1e3).toFixed(1)} s`;
}));

page.on("console", (line) => console.log(line.text()));
await page.evaluate(async ([run, minutes]) => {
  const { Module } = await import("./play/module.js");
  const module = new Module(await WebAssembly.compile(await (await fetch("plait.wasm")).arrayBuffer()));
  const go = async (s) => {
    const began = performance.now();
    let answer;
    do answer = await module.answer({ do: "go", run, from: 0, to: s * 1e9, stop: "never", brief: true });
    while (answer.reached !== undefined);
    if (answer.at !== s * 1e9) throw new Error(JSON.stringify(answer.whole?.violations ?? answer));
    return performance.now() - began;
  };
  for (let s = 1, ms = 0; s <= minutes * 60; s++) {
    ms += await go(s);
    if (s % 600 && s !== 120) continue;
    const [memory, copied] = [module.exports.memory.buffer.byteLength, module.copied].map((bytes) => Math.round(bytes / 2 ** 20));
    // The time depends on how near a copy is.
    const back = [];
    for (const seconds of [54, 56, 58, 60, 62]) back.push(Math.round(await go(s - seconds)));
    console.log(`minute ${s / 60}: ${Math.round((s * 1e3) / ms)} times real time; memory ${memory} MiB and ${copied} MiB in ${module.copies.length} copies; ` +
      `back about a minute: ${Math.min(...back)} to ${Math.max(...back)} ms`);
    await go(s);
  }
}, [JSON.stringify(runOf({}, [1.1, "load"])), minutes]);
site.close();
if (process.argv[3] === "site") await browser.close().then(() => process.exit());

// The spare clusters of `plait play` need idle time, so this run goes at the page's own pace.
const native = await serveNatively();
await page.goto(`${native.address}#seed=0`);
await page.waitForSelector("html[data-ready]", { state: "attached" });
await startLoad();
const { run, at } = await page.evaluate(async () => {
  const { now, pause } = await import("./play/run.js");
  while (now.at < 120e9) await new Promise(requestAnimationFrame);
  return pause().then(() => now);
});
for (const seconds of [60, 66]) {
  const began = performance.now();
  await frameAt(page, run, at - seconds * 1e9);
  console.log(`plait play, minute 2: back ${seconds} s: ${Math.round(performance.now() - began)} ms`);
}
native.close();
await browser.close();
