// Makes README's animation from a real run: `just animation`. It needs img2webp, from the package webp.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { launch } from "./cluster.js";
import { recordKill } from "./recording.js";

const FILE = fileURLToPath(new URL("../../docs/images/shop.webp", import.meta.url));
const BYTES_MAX = 1e6;
const FRAME_MS = 80;
// The chart has a past when the animation begins.
const [PAST_MS, BEFORE_MS, AFTER_MS] = [6000, 2800, 4400];
const ONLY_THE_SHOP = `
  #top, aside, #travel, #slider, #site, .hint, .cursor { display: none !important }
  main, #time { display: block }
  body { padding-top: 0.8rem }
  #stage { height: calc(100vh - 5.9rem) }
  #picture { flex: 1 }
  svg .future { opacity: 1 }`;

const scratch = mkdtempSync(join(tmpdir(), "plait-animation-"));
const { page: html, killedAt } = await recordKill(["up"], PAST_MS + BEFORE_MS, AFTER_MS);
writeFileSync(join(scratch, "run.html"), html);

// The page's clock is ours, so each frame is exact however long a screenshot takes.
const browser = await launch();
const page = await browser.newPage({ viewport: { width: 960, height: 690 }, colorScheme: "light", bypassCSP: true });
await page.clock.install();
await page.goto(pathToFileURL(join(scratch, "run.html")).href);
await page.clock.pauseAt(Date.now() + 60000);
await page.locator("#slider").evaluate((slider, at) => [(slider.value = at), slider.dispatchEvent(new Event("input"))], String(killedAt - BEFORE_MS));
await page.evaluate(() => document.getElementById("live").click());
await page.addStyleTag({ content: ONLY_THE_SHOP });
await page.evaluate(() => dispatchEvent(new Event("resize")));

const frames = [];
for (let ms = 0; ms < BEFORE_MS + AFTER_MS; ms += FRAME_MS) {
  await page.clock.runFor(FRAME_MS);
  frames.push(join(scratch, `${frames.length}.png`));
  await page.screenshot({ path: frames.at(-1) });
}
await browser.close();

execFileSync("img2webp", ["-loop", "0", "-min_size", "-d", String(FRAME_MS), "-lossless", "-m", "4", ...frames, "-o", FILE]);
rmSync(scratch, { recursive: true });
const { size } = statSync(FILE);
console.log(`${FILE}: ${frames.length} frames, ${size} bytes`);
if (size >= BYTES_MAX) throw new Error("the animation must have less than 1 MB: make it shorter");
