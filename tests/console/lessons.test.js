// Drives the playground's picture and its lessons in Chromium. With PLAIT_PLAY_SITE set, it opens plait.html from disk.
import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { assertAccessible } from "./access.js";
import { eventually, launch, launchFirefox, open } from "./cluster.js";
import { assertReadable } from "./layout.js";
import { RESULTS, walkLesson } from "./lessons.js";
import { SITE, serveNatively } from "./playground.js";

const HAS_SITE = Boolean(process.env.PLAIT_PLAY_SITE);
const scratch = mkdtempSync(join(tmpdir(), "plait lessons é#"));
let browser, host, page;

// The file must need nothing beside it.
function copyOfOneFile() {
  copyFileSync(join(SITE, "plait.html"), join(scratch, "class (1).html"));
  return { address: pathToFileURL(join(scratch, "class (1).html")).href, close: () => {} };
}

before(async () => ([browser, host] = await Promise.all([launch(), HAS_SITE ? copyOfOneFile() : serveNatively()])));
after(async () => [host.close(), rmSync(scratch, { recursive: true }), await browser.close()]);
afterEach(async () => {
  await page?.close();
  assert.deepEqual(page?.troubles ?? [], []);
});

const visit = async (hash, options = {}) => (page = await open(browser, host.address + hash, { offline: HAS_SITE, ...options }));
const press = (name, on = page) => on.getByRole("button", { name, exact: true }).click();
const shows = (selector, text) => page.locator(selector, { hasText: text }).first().waitFor();

async function assertFitsLaptop(name) {
  const bottoms = await page.locator("#lesson-choices, #lesson-list, #seen-card").evaluateAll((all) => all.map((part) => part.getBoundingClientRect().bottom + scrollY));
  assert.ok(bottoms.every((bottom) => bottom <= 720), `${name} ends at ${bottoms}`);
}

for (let number = 1; number <= RESULTS.length; number++) {
  test(`lesson ${number} finds what it teaches, with the keyboard alone`, async () => {
    await visit(`#lesson=${number}`, { viewport: { width: 1280, height: 720 }, colorScheme: number % 2 ? "light" : "dark" });
    assert.equal(await page.locator("#lesson-list a").count(), RESULTS.length + 1);

    await walkLesson(page, number, async (kind, nth) => {
      const name = `lesson-${number}-${nth}`;
      await assertFitsLaptop(name);
      if (kind !== "result" && nth > 1) return;
      await assertReadable(page, name);
      await assertAccessible(page, name);
    });
  });
}

test("the page opens with buyers in motion, and a click on a dot shows its hops", async () => {
  await visit("");
  await shows("#lesson h2", "A shop on three machines");
  const places = () => page.locator("#dots .request-dot").evaluateAll((all) => all.map((dot) => dot.getAttribute("d")).join());
  const first = await places();
  await eventually(async () => assert.notEqual(await places(), first));

  await press("Stop time");
  await shows("#key-p", "Play");
  await eventually(async () => {
    const { x, y, width, height } = await page.locator("#dots .request-dot.order.n2").first().boundingBox();
    await page.mouse.click(x + width / 2, y + height / 2);
    await page.locator("#request .hops li").first().waitFor({ timeout: 500 });
  });
});

test("a lesson takes the picture's own button, says when a run went otherwise, and leads to the next one", async () => {
  await visit("#lesson=3");
  await press("A short pause");
  await press("Kill n2", page.locator("#picture"));
  await shows("#machine-n2", "killed");
  await shows("#lesson-words", "Kill the machine");
  await page.click("#picture button.marked");
  await shows("#lesson-words", "Not quite. The answer: No orders until n1 is back");

  await Promise.all([page.waitForEvent("load"), page.getByRole("link", { name: "Part 2" }).click()]);
  await shows("#tour h2", "1 of 18");
});

test("each box can be killed and each link cut, and the chart agrees with the verdict", async () => {
  await visit("#seed=3");
  await press("Start the buyers");
  await shows("#headline", "The shop sells on n1, n2 and n3");
  await press("More faults");

  const faults = await page.locator("#picture button:visible").evaluateAll((all) => all.map((one) => one.ariaLabel).filter((label) => /^(Kill|Cut)/.test(label)));
  const boxes = ["cdn1", "cdn2", "lb1", "lb2", "n1", "n2", "n3"];
  const wanted = [...boxes.flatMap((box) => [`Kill ${box}`, `Cut the links to ${box}`]), ...["n1-n2", "n1-n3", "n2-n3"].map((link) => `Cut link ${link}`)];
  assert.deepEqual(wanted.filter((label) => !faults.includes(label)), []);
  for (const label of wanted) {
    await press(label, page.locator("#picture"));
    await page.waitForSelector("#wires .broken", { state: "attached" });
    await press("Heal everything");
    await page.waitForSelector("#wires .broken", { state: "detached" });
  }

  await press("End the load");
  await shows("#verdict", "✓ Valid");
  const orders = await page.locator("#load td:last-child").allTextContents();
  assert.deepEqual(await page.locator("#seen [data-count]").allTextContents(), orders);
});

test("with reduced motion no dot travels, and a request can still be chosen", async () => {
  await visit("", { reducedMotion: "reduce" });
  const stations = () => page.evaluate(async () => {
    const dots = [...document.querySelectorAll("#dots .request-dot")].map((dot) => dot.getAttribute("d").split("m")[0]);
    await new Promise(requestAnimationFrame);
    return dots;
  });
  const places = new Set();
  for (let frame = 0; frame < 120; frame++) for (const place of await stations()) places.add(place);
  assert.ok(places.size < 60, `dots stand at ${places.size} places`);

  await page.locator("#seen .plot").press("ArrowLeft");
  await shows("#request", "acknowledged after");
});

if (HAS_SITE) {
  test("the one file opens from disk in Firefox too", async () => {
    const firefox = await launchFirefox();
    try {
      const own = await open(firefox, `${host.address}#lesson=3`);
      await walkLesson(own, 3);
    } finally {
      await firefox.close();
    }
  });
}
