// Opens the manual that `cli/programs/manual` has built, from its files, as a user of the package does.
import assert from "node:assert/strict";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { PATIENCE_MS, launch } from "./cluster.js";

const MANUAL = resolve(process.env.CARGO_TARGET_DIR ?? "target", "playground/manual");
let browser;

before(async () => (browser = await launch()));
after(() => browser.close());

// Returns the ids of a page, and all that it links to or loads. This function runs in the browser.
function outline(html) {
  const parsed = new DOMParser().parseFromString(html, "text/html");
  const values = (selector, name) => [...parsed.querySelectorAll(selector)].map((element) => element.getAttribute(name));
  return {
    hasStrayScript: parsed.querySelector("main script") !== null,
    ids: values("[id]", "id"),
    links: values("a[href]", "href"),
    loads: [...values("link[href]", "href"), ...values("[src]", "src")],
  };
}

test("each link leads to a file and an anchor of the manual, and no page loads from another host", async () => {
  const page = await browser.newPage();
  const outlines = new Map();
  for (const name of readdirSync(MANUAL, { recursive: true }).filter((name) => name.endsWith(".html"))) {
    const file = join(MANUAL, name);
    outlines.set(file, await page.evaluate(outline, readFileSync(file, "utf8")));
  }
  assert.ok(outlines.has(join(MANUAL, "ARCHITECTURE.html")) && outlines.has(join(MANUAL, "docs/guides/install.html")));

  const exists = (url) => {
    if (url.protocol !== "file:") return false;
    const file = fileURLToPath(url);
    if (!file.startsWith(MANUAL) || !existsSync(file)) return false;
    return url.hash === "" || outlines.get(file)?.ids.includes(decodeURIComponent(url.hash.slice(1)));
  };

  const broken = [];
  for (const [file, { hasStrayScript, links, loads }] of outlines) {
    assert.ok(!hasStrayScript, `${file} has a word in angle brackets that was taken for a script`);

    const inside = links.filter((link) => !/^https?:/.test(link));
    const missing = [...inside, ...loads].filter((target) => !exists(new URL(target, pathToFileURL(file))));
    broken.push(...missing.map((target) => `${file}: ${target}`));
  }
  assert.deepEqual(broken, []);
});

test("the search leads to a page, and asks nothing of another host", async () => {
  const page = await browser.newPage();
  const troubles = [];
  page.setDefaultTimeout(PATIENCE_MS);
  page.on("pageerror", (error) => troubles.push(error.stack));
  page.on("request", (request) => /^(file|data):/.test(request.url()) || troubles.push(request.url()));

  // This page has an example of Rust, which mdBook would offer to run elsewhere.
  await page.goto(pathToFileURL(join(MANUAL, "CONTRIBUTING.html")).href);
  await page.locator("#mdbook-search-toggle").click();
  await page.waitForFunction(() => window.search?.index !== undefined);
  await page.locator("#mdbook-searchbar").pressSequentially("forced recovery");
  await page.locator("#mdbook-searchresults a[href*='guides/upgrading.html']").first().click();
  await page.waitForURL(/guides\/upgrading\.html/);

  assert.equal(await page.locator("main h1").textContent(), "Recovery, restarts and upgrades");
  assert.deepEqual(troubles, []);
});
