// Drives the shop and the console's picture of the site in Chromium. The tests share one site and run in their order.
import assert from "node:assert/strict";
import { get } from "node:http";
import { after, afterEach, before, test } from "node:test";
import { assertKillIsShown } from "./buyers.js";
import { Cluster, PATIENCE_MS, eventually, launch, open } from "./cluster.js";
import { assertReadable } from "./layout.js";

// The clusters of console.test.js begin at 28000 and go up in steps of 200, so the two files never take the same ports.
const PORT_BASE = 28700;
const PICTURE = Buffer.from("iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==", "base64");
let cluster, browser, site, page;

before(async () => {
  browser = await launch();
  cluster = await Cluster.up(PORT_BASE, ["site", "up", "--timeout", "60s"]);
  site = await cluster.json("site", "status");
});
afterEach(() => assert.deepEqual(page?.troubles ?? [], []));
after(async () => {
  await browser?.close();
  await cluster?.remove();
});

const press = (name, on = page) => on.getByRole("button", { name, exact: true }).click();
const shows = (selector, text, on = page) => on.locator(selector, { hasText: text }).first().waitFor();
const unit = (name) => `[data-unit="${name}"]`;
const isWhole = () => page.waitForSelector("#banner[data-level=good] ~ main:not(:has(.unit.troubled))");

// Opens a page of the shop as a new visitor.
async function visit(path = "") {
  const visitor = await browser.newPage();
  visitor.setDefaultTimeout(PATIENCE_MS);
  await visitor.goto(site.url + path);
  return visitor;
}

test("the back office changes a price and a picture, and the CDN shows both at once", async () => {
  const visitor = await visit("product/1");
  // Each point of the CDN has the old page before it changes.
  const points = site.units.filter((one) => one.level === "cdn").map((one) => `http://${one.address}/product/1`);
  const fromPoint = (point) => visitor.request.get(point, { headers: { host: new URL(site.url).host } });
  for (const point of points) await eventually(async () => assert.equal((await fromPoint(point)).headers()["x-cache"], "HIT"));

  const owner = await visit("admin");
  await owner.getByLabel("Password of admin").fill(site.password);
  await press("Log in", owner);
  const form = owner.locator('form[action="/admin/product/1"]');
  await form.getByLabel("Price").fill("123.45");
  await form.getByLabel("Picture").setInputFiles({ name: "new.png", mimeType: "image/png", buffer: PICTURE });
  await press("Save", form);
  await form.locator('img[src$=".png"]').waitFor({ state: "attached" });

  await visitor.goto(`${site.url}product/1`);
  assert.match(await visitor.textContent(".price"), /123\.45/);
  const [source, width] = await visitor.locator(".product img").evaluate((image) => [image.src, image.naturalWidth]);
  assert.equal(width, 1);
  assert.deepEqual(await (await visitor.request.get(source)).body(), PICTURE);
  for (const point of points) assert.match(await (await fromPoint(point)).text(), /123\.45/, point);
  await Promise.all([visitor.close(), owner.close()]);
});

test("the picture has the levels in the order of a request, and the routes and resources are one click deeper", async () => {
  page = await open(browser, cluster.address);
  await isWhole();
  await shows("#about-cdn", "Varnish");
  await shows("#about-lb", "HAProxy");
  await eventually(async () => assert.equal(await page.getAttribute("#site-link", "href"), site.url));
  const units = await page.locator("[data-unit]").evaluateAll((all) => all.map((one) => one.dataset.unit));
  const ofNode = (node) => ["gateway", "nginx", "php", "cron", "proxy"].map((level) => `${node}/${level}`);
  assert.deepEqual(units, ["cdn1", "cdn2", "lb1", "lb2", ...["n1", "n2", "n3"].flatMap(ofNode)]);

  await press("Inside: the log");
  await shows("#site-sentence", "every level has a spare");
  await (await fetch(`${site.url}cart`)).text();
  await shows("#site-routes td", "GET /cart");
  await shows("#site-cron", /n\d runs the cron jobs/);
  await shows("#site-statements td", " ms");
  await shows("#site-usage tr", /n3\d+%\d+ MiB\d+ MiB/);
  await assertReadable(page, "site-figures");
});

test("a route stays text, viewers share a sample, and neither a sample nor a recording has the password", async () => {
  // `fetch` would encode the brackets.
  await new Promise((done, fail) => get(site.url, { path: "/<img>" }, (answer) => done(answer.resume())).on("error", fail));
  await shows("#site-routes td", "GET /<img>");
  assert.equal(await page.locator("img").count(), 0);
  const read = async (route) => (await fetch(cluster.route(route))).text();
  const samples = await Promise.all(Array.from({ length: 8 }, () => read("site")));
  assert.ok(new Set(samples).size <= 2);
  for (const text of [samples[0], await read("recording")]) assert.ok(!text.includes(site.password));
});

test("buttons kill and pause units, and bring them back", async () => {
  await press("Shop");
  await press("Kill lb1");
  await shows("#command-text", "plait kill lb1");
  await press("More faults");
  await press("Pause n3/php");
  await shows("#command-text", "plait pause n3/php");
  await press("Kill cdn2");
  await shows(unit("lb1"), "✕ killed");
  await shows(unit("n3/php"), "paused");
  await press("Start cdn2");
  await page.waitForSelector(`${unit("cdn2")}:not(.troubled)`);
  await shows("#sentence", /The site serves, without .*lb1/);
  await press("Heal everything");
  await shows("#command-text", "plait heal --all");
  await isWhole();
});

test("the headline, the status and the stories include the site, and the timeline fits on a laptop", async () => {
  await page.close();
  page = await open(browser, cluster.address, { viewport: { width: 1280, height: 720 } });
  const fits = async (name) => {
    const [slider, bar] = await Promise.all(["#slider", "#command"].map((part) => page.locator(part).boundingBox()));
    assert.ok(slider.y + slider.height <= (bar?.y ?? 720), `${name}: the slider is at ${slider.y}`);
    await assertReadable(page, name);
  };
  await isWhole();
  await fits("site-healthy");
  await press("Kill lb1");
  await shows("#banner[data-level=impaired]", "The site serves, without lb1.");
  await press("Kill lb2");
  await shows("#banner[data-level=down]", "The site does not serve: it lacks lb1, lb2.");
  await shows("#stories", "No balancer was left");
  await shows(unit("lb2"), "killed");
  assert.equal((await cluster.json("status")).site_trouble.serves, false);
  await fits("site-broken");
  await press("Heal everything");
  await isWhole();
});

test("a buyer gets exactly one order, although n2 dies between the cart and the checkout", async () => {
  const buyer = await visit();
  await buyer.locator('.shelf a[href="/product/2"]').click();
  await press("Add to cart", buyer);
  await shows("td", "1 × ", buyer);
  await cluster.json("kill", "n2");
  await buyer.getByRole("link", { name: "Check out" }).click();
  await buyer.getByLabel("Name").fill("Ada");
  await buyer.getByLabel("Email").fill("ada@shop.test");
  await press("Place the order", buyer);
  await shows("h1", "Thank you, Ada", buyer);
  const found = await cluster.json("sql", "n3", "-e",
    "SELECT o.id, l.product, l.quantity FROM shop_orders o LEFT JOIN shop_lines l ON l.order_id = o.id");
  assert.deepEqual(found.results[0].rows.map((row) => row.map(String)), [[await buyer.textContent("#order"), "2", "1"]]);
  await shows("#machine-n2 .trouble", "✕ killed");
  await buyer.close();
});

test("one click and one kill show the failover through Varnish and HAProxy, and the chart agrees with the verdict", async () => {
  await press("Heal everything");
  await isWhole();
  const { result } = await assertKillIsShown(cluster, page, "site-buyers");
  assert.equal(result.through, "site");
});

test("the site's boxes and figures go when the site goes", async () => {
  await press("Inside: the log");
  await page.waitForSelector("#site-card");
  await cluster.json("site", "down");
  await page.waitForSelector("#site-card", { state: "hidden" });
  await press("Shop");
  await shows("#about-cdn", "a model");
  await eventually(async () => assert.equal(await (await fetch(cluster.route("site"))).json(), null));
});
