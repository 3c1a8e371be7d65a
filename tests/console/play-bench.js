// Measures the playground's static site in Chromium: `node play-bench.js [MINUTES]`.
import { readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { launch, open } from "./cluster.js";
import { SITE, runOf, serveSite } from "./playground.js";

const minutes = Number(process.argv[2] ?? 60);
const files = readdirSync(SITE, { recursive: true }).map((name) => join(SITE, name)).filter((path) => statSync(path).isFile()).map((path) => readFileSync(path));
const megabytes = (all) => (all.reduce((sum, bytes) => sum + bytes.length, 0) / 1e6).toFixed(1);
console.log(`size: ${megabytes(files)} MB, and ${megabytes(files.map((bytes) => gzipSync(bytes)))} MB with gzip`);

const [browser, site] = await Promise.all([launch(), serveSite()]);
const page = await open(browser, site.address);
console.log(`three nodes serve after ${await page.getAttribute("html", "data-ready")} ms`);

await page.getByRole("button", { name: "Start a load" }).click();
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
    console.log(`minute ${s / 60}: ${Math.round((s * 1e3) / ms)} times real time; memory ${memory} MiB and ${copied} MiB in ${module.copies.length} copies; ` +
      `back one second ${Math.round(await go(s - 1))} ms, one minute ${Math.round(await go(s - 61))} ms`);
    await go(s);
  }
}, [JSON.stringify(runOf({}, [1.1, "load"])), minutes]);
site.close();
await browser.close();
