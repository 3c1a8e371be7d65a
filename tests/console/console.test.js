// Drives the console in Chromium, as a person would. The tests share one cluster and run in their order.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import { assertAccessible } from "./access.js";
import { assertKillIsShown } from "./buyers.js";
import { Cluster, eventually, launch, open } from "./cluster.js";
import { assertReadable, flawsOf } from "./layout.js";

const MARKUP = "<script>alert(1)</script><img src=x onerror=alert(2)>";
let cluster, browser, page;

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.up(), launch()]);
  page = await open(browser, cluster.address);
});
afterEach(() => assert.deepEqual(page.troubles, []));
after(async () => {
  await browser?.close();
  await cluster?.remove();
});

const press = (name, on = page) => on.getByRole("button", { name, exact: true }).click();
const shows = (selector, text, on = page) => on.locator(selector, { hasText: text }).first().waitFor();
const leaderOf = (on) => on.locator(".machine.leads:not(.out) h2").textContent();
const mended = async () => {
  await press("Heal everything");
  await page.waitForSelector("#banner[data-level=good]");
};

// Sends a request with any headers, which `fetch` does not allow. Returns its status and its body.
const send = (url, headers = {}, body = undefined) => new Promise((done, fail) => {
  request(url, { method: body ? "POST" : "GET", headers }, async (answer) => done([answer.statusCode, Buffer.concat(await answer.toArray())]))
    .on("error", fail).end(body);
});

test("a new cluster shows no refusal, and of its faults only Kill and Cut", async () => {
  await shows("#seen h2", /What (clients|the health check) saw/);
  await assertAccessible(page, "fresh");
  await press("Inside: the log");
  await page.waitForSelector("#ribbons .write");
  await assertAccessible(page, "inside");
  assert.equal(await page.locator("#ribbons .refused, #refused li").count(), 0);
  for (const text of await page.locator("#ribbons .write").allTextContents()) assert.match(text, /^n[123]$/, "no block looks like an id");

  await press("Shop");
  const buttons = () => page.locator("#banner button:visible, #picture [data-button]:visible").allTextContents();
  const folded = ["Start the buyers", "More faults", "Heal everything", "Kill", "Cut", "Kill", "Cut", "Kill", "Cut", "✂", "✂", "✂"];
  assert.deepEqual(await buttons(), folded);
  await assertReadable(page, "fresh");

  await press("More faults");
  assert.equal(await page.getAttribute("#more-faults", "aria-expanded"), "true");
  assert.equal((await buttons()).length, 4 + 3 * 8 + 3 * 3);
  await assertReadable(page, "unfolded");
  await press("More faults");
  assert.deepEqual(await buttons(), folded);
});

test("data and actions need the token, this host and this origin", async () => {
  const kill = JSON.stringify({ button: "kill n1" });
  const bare = (name) => cluster.route(name).split("?")[0];
  for (const name of ["stream", "past", "recording", "site", "risks", "lab", "lab-export"]) assert.equal((await send(bare(name)))[0], 401, name);
  for (const name of ["press", "sql", "write", "lab", "stay"]) assert.equal((await send(`${bare(name)}?token=0`, {}, kill))[0], 401, name);
  assert.equal((await send(cluster.route("press"), { origin: "http://example.org" }, kill))[0], 403);
  assert.equal((await send(cluster.route("press"), { host: `example.org:${cluster.base}` }, kill))[0], 403);
  assert.equal((await send(cluster.route("press"), {}, "{"))[0], 400);
  assert.equal((await send(cluster.route("lab"), {}, JSON.stringify({ do: "start", id: cluster.home })))[0], 400);
  assert.ok((await cluster.json("status")).nodes.every((node) => node.process === "running"));

  assert.equal(String((await send(cluster.route("site")))[1]), "null");
  assert.ok(await page.isHidden("#site-card"));

  const [status, code] = await send(cluster.address.split("?")[0]);
  assert.ok(status === 200 && !code.includes(cluster.address.split("=")[1]) && gzipSync(code).length < 40000);
  const stranger = await browser.newPage();
  await stranger.goto(cluster.address.split("?")[0]);
  await shows("#sentence", "lacks the right token", stranger);
  await stranger.close();
});

test("the card of risks lists a table whose name stays text, and follows the schema", async () => {
  await cluster.json("sql", "-e", `CREATE TABLE \`${MARKUP}\` (a INT)`);
  await press("SQL sessions");
  await page.getByText("What would hurt on Galera").click();
  await shows("#risks li", MARKUP);
  await page.getByText("See it on the real server").click();
  await assertReadable(page, "risks");
  await assertAccessible(page, "sql");
  assert.equal(await page.locator("script, img").count(), 2);
  await cluster.json("sql", "-e", `DROP TABLE \`${MARKUP}\``);
  await shows("#risks-sentence", "No risk");
  await page.getByText("What would hurt on Galera").click();
});

test("a click kills the leader, the page shows the new one, and the slider goes back to the old one", async () => {
  await press("Inside: the log");
  await page.waitForSelector("#banner[data-level=good]");
  const [old, calm] = [await leaderOf(page), await page.inputValue("#slider")];
  await press(`Kill ${old}`);
  await shows("#command-text", `plait kill ${old}`);
  await shows(`#machine-${old}`, "killed");
  await shows("#sentence", "one more failure stops the cluster");
  assert.equal(await leaderOf(page), (await cluster.json("status")).leader);
  assert.notEqual(await leaderOf(page), old);
  await shows("#stories", "was elected leader");
  await page.waitForSelector("#charts .band");

  await page.locator("#slider").evaluate((slider, at) => [(slider.value = at), slider.dispatchEvent(new Event("input"))], String(calm - 125));
  await page.waitForSelector("#banner[data-level=good]");
  assert.equal(await leaderOf(page), old);
  assert.equal(await page.getAttribute(`[data-button="kill ${old}"]`, "aria-disabled"), "true");
  assert.equal(await page.locator("#stories details").count(), 0);
  const [slider, cursor] = await Promise.all(["#slider", "#charts .cursor"].map((part) => page.locator(part).evaluate((it) => it.getBoundingClientRect().toJSON())));
  const share = await page.locator("#slider").evaluate(({ value, min, max }) => (value - min) / (max - min));
  assert.ok(Math.abs(slider.x + 8 + share * (slider.width - 16) - cursor.x) < 3, "the thumb is under the cursor");
  await press("Live");
  await shows(`#machine-${old}`, "killed");
  await press(`Kill ${await leaderOf(page)}`);
  await shows("#sentence", "can't read or write");
  await assertReadable(page, "no-majority");
  await mended();
});

test("without buyers each machine shows its newest ids, and keeps them when it is cut off", async () => {
  const idsOf = (database) => [[...database.querySelectorAll(".row b")].map((id) => id.textContent).join(", "), database.querySelector(".ids").textContent].join(" ").trim();
  const shown = () => Promise.all(["n1", "n2", "n3"].map((name) => page.locator(`#machine-${name} .database`).evaluate(idsOf)));
  const idsAre = (wanted) => eventually(async () => assert.deepEqual(await shown(), wanted));
  await press("Shop");
  await idsAre(Array(3).fill("no rows seen yet"));

  await cluster.json("sql", "n1", "-e", "CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY); INSERT INTO orders VALUES (), (), (), ()");
  await cluster.json("sql", "n2", "-e", "INSERT INTO orders VALUES ()");
  await idsAre(["4, 7, 10 its new ids in orders", "11 its new ids in orders", "no new ids in orders"]);
  await assertReadable(page, "ids");

  await cluster.json("sql", "-e", "CREATE DATABASE other; CREATE TABLE other.`a``b` (n BIGINT PRIMARY KEY); INSERT INTO other.`a``b` VALUES (9007199254740993)");
  await idsAre(Array(3).fill("9007199254740993 last ids in other.a`b"));
  await cluster.json("sql", "-e", "DROP DATABASE other");
  await idsAre(Array(3).fill("no rows seen yet"));

  await cluster.json("sql", "-e", "DROP TABLE orders; CREATE TABLE plain (id INT PRIMARY KEY); INSERT INTO plain VALUES (1)");
  await idsAre(Array(3).fill("1 last ids in plain"));
  await press("Cut n3");
  await page.waitForSelector("#machine-n3.out");
  await eventually(() => cluster.json("sql", "n1", "-e", "REPLACE INTO plain VALUES (2)"));
  await idsAre(["1, 2 last ids in plain", "1, 2 last ids in plain", "1 last ids in plain"]);
});

test("under a fault the node that is out stands out, and the charts and the ribbons are in sight on a laptop", async () => {
  const size = page.viewportSize();
  await page.setViewportSize({ width: 1280, height: 720 });
  await page.evaluate(() => scrollTo(0, 0));
  await shows("#sentence", "n3 is cut off");
  const slider = await page.locator("#slider").boundingBox();
  assert.ok(slider.y + slider.height <= (await page.locator("#command").boundingBox()).y, `the slider is at ${slider.y}`);
  await press("Inside: the log");
  const [ribbons, bar] = await Promise.all(["#ribbons", "#command"].map((part) => page.locator(part).evaluate((it) => it.getBoundingClientRect().toJSON())));
  assert.ok(ribbons.bottom <= bar.top, `the ribbons end at ${ribbons.bottom}, and the bar begins at ${bar.top}`);
  assert.deepEqual(await page.locator("#charts .chart-name").allTextContents(), ["Writes a second", "Time of a commit"]);

  const channels = (selector, property) => page.locator(selector).evaluate((it, name) => getComputedStyle(it)[name].match(/\d+/g).map(Number), property);
  const isWarm = ([red, , blue]) => red > 2 * blue;
  assert.ok(isWarm(await channels("#machine-n3", "borderTopColor")));
  for (const name of ["n1", "n2", "n3"]) assert.ok(!isWarm(await channels(`#machine-${name} h2`, "color")), `${name} has no colour of warning`);

  await assertReadable(page, "cut");
  await page.setViewportSize(size);
  await mended();
  await cluster.json("sql", "-e", "DROP TABLE plain");
});

test("four clicks make a conflict, and the log shows the refused write with its reason", async () => {
  await press("SQL sessions");
  await press("Run A");
  await shows("#session-A .answer", "1 changed");
  await press("Run B");
  await shows("#session-B .answer", "1 changed");
  await press("Commit A");
  await shows("#session-A .answer:last-child", "committed at seqno");
  await press("Commit B");
  await shows("#session-B .answer", "Error 1213");
  await shows("#refused", "from n2: 1 row of plait_seats. Refused: row 1 of plait_seats was written");
  await eventually(async () => assert.equal(await page.locator("#ribbons .write.refused:last-child").count(), 3));
});

test("the path of a write has its real times", async () => {
  await cluster.json("slow", "n2|n1,n3", "--delay", "50ms");
  await press("Inside: the log");
  await press("Follow a new write on");
  const answered = await page.locator("#path li", { hasText: "n2 acknowledges the write" }).locator("b").textContent();
  assert.ok(parseFloat(answered) * (answered.endsWith(" ms") ? 1 : 1000) >= 100, `two delays of 50 ms lie on its way: ${answered}`);
  assert.ok(await page.locator("#path li", { hasText: "has synced it" }).count() >= 2);
  await mended();
});

test("one click and one kill show the failover, and the chart agrees with the verdict", async () => {
  await press("Shop");
  await assertKillIsShown(cluster, page, "buyers");
  await mended();
});

test("a recording has the picture, its dots and its chart", async () => {
  const file = join(cluster.home, "buyers.html");
  await cluster.json("load", "buyers", "--detach");
  // On a busy machine, the first order can take longer than the recording.
  await page.getByRole("button", { name: "End the load", exact: true }).waitFor();
  for (const part of ["#dots .request-dot.order", ".machine .row"]) await page.waitForSelector(part);
  await shows("#headline", "The shop sells on");
  await cluster.json("console", "--record", file, "--for", "4s");
  await press("End the load");
  await shows("#verdict", "✓ Valid");

  const player = await open(browser, pathToFileURL(file).href, { offline: true });
  await player.locator("#slider").press("End");
  // On a busy machine the recording can end during a real pause, which its last frames then show.
  await eventually(async () => {
    await player.locator("#slider").press("ArrowLeft");
    assert.match(await player.locator("#headline").textContent(), /The shop sells on/);
  });
  for (const part of ["#dots .request-dot", ".machine .row"]) await player.waitForSelector(part);
  await player.locator("#seen .plot").press("ArrowLeft");
  await shows("#request", "Database on n", player);
  assert.deepEqual(player.troubles, []);
  await player.close();
});

test("another load has the chart too, and ends in a verdict on all three services", async () => {
  await cluster.json("load", "shop", "--for", "10m", "--detach");
  await shows("#seen h2", "What the load saw");
  await press("Inside: the log");
  await eventually(async () => assert.ok((await cluster.json("files", "ls", "var/plait-shop")).entries.length > 5));
  for (const service of ["database", "cache", "files"]) await page.waitForSelector(`#ribbons .write.${service}`);
  await shows("#figures", "commit: median");
  await press("End the load");
  await shows("#verdict", "✓ Valid");
  assert.deepEqual(await page.locator("#load th").allTextContents(), ["outcome", "database", "cache", "files"]);
  await assertReadable(page, "verdict");
});

test("a table, a row, a key and a file with the name of a script stay text, also in a recording", async () => {
  const name = "`<script>alert(1)</script>`";
  await cluster.json("cache", "SET", MARKUP, MARKUP);
  await cluster.json("files", "mkdir", "var/<script>");
  await cluster.json("sql", "-e", `CREATE TABLE ${name} (${name} VARCHAR(80) PRIMARY KEY, n INT); INSERT INTO ${name} VALUES ('${MARKUP}', 0)`);
  await press("SQL sessions");
  // An earlier test may have killed the session's node. Its next statement then only reports the lost connection.
  await press("Roll back A");
  await shows("#session-A .answer:last-child", /ROLLBACK|has lost its connection/);
  await page.fill("#session-A textarea", `BEGIN; SELECT * FROM ${name}; UPDATE ${name} SET n = 1`);
  await press("Run A");
  await shows("#session-A td", MARKUP);
  await shows("#session-A .answer:last-child", "SET n = 1 ✓");
  await cluster.json("sql", "n3", "-e", `UPDATE ${name} SET n = 2 WHERE ${name} = '${MARKUP}'`);
  await press("Commit A");
  await shows("#refused", "1 row of <script>alert(1)</script>");

  const [download] = await Promise.all([page.waitForEvent("download"), page.click("#save")]);
  const file = join(cluster.home, "saved.html");
  await download.saveAs(file);
  assert.ok(!readFileSync(file, "utf8").includes(cluster.address.split("=")[1]), "a recording has no token");
  const player = await open(browser, pathToFileURL(file).href, { offline: true });
  await press("Inside: the log", player);
  await player.locator("#slider").press("End");
  await shows("#refused", "1 row of <script>alert(1)</script>", player);
  for (const one of [page, player]) assert.equal(await one.locator("script, img").count(), 2);
  assert.deepEqual(player.troubles, []);
  await player.close();
});

test("after the supervisor's restart the page reconnects, and no event is missing or doubled", async () => {
  await press("Events");
  process.kill((await cluster.json("status")).supervisor_pid, "SIGKILL");
  await shows("#sentence", "The console does not answer");
  // The page stays away while the next command starts a new supervisor, and makes events.
  await page.context().setOffline(true);
  // The console can end a moment before the supervisor has closed its socket.
  await eventually(() => cluster.json("status"));
  await cluster.json("kill", "n3");
  await cluster.json("start", "n3");
  await page.context().setOffline(false);
  await shows("#link", "live");
  await eventually(async () => {
    const written = (await cluster.json("events", "-n", "400")).events.map((event) => `${event.wall_us}.${event.position ?? 0}`);
    const shown = await page.locator("#events li").evaluateAll((all) => all.map((item) => item.dataset.id.slice(2)));
    assert.deepEqual(shown.sort(), written.sort());
    assert.ok(written.length < 400, "the page shows all events");
  });
  await shows("#events li", "n3is killed");
  await press("Explanations");
});

test("the keyboard alone pauses a node, resumes it, picks a write and goes back in time", async () => {
  const typed = await open(browser, cluster.address, { viewport: { width: 390, height: 800 } });
  const tabTo = async (selector) => {
    for (let presses = 0; !(await typed.locator(`${selector}:focus`).count()); presses++) {
      assert.ok(presses < 120, `${selector} is reached by Tab`);
      await typed.keyboard.press("Tab");
    }
  };
  await tabTo('#views [data-view="inside"]');
  await typed.keyboard.press("Enter");
  await tabTo("#more-faults");
  await typed.keyboard.press("Enter");
  await tabTo('[data-button="pause n3"]');
  await shows("#command-text", "plait pause n3", typed);
  await typed.keyboard.press("Enter");
  await shows("#machine-n3", "paused", typed);
  await typed.keyboard.press("Space");
  await typed.waitForSelector("#banner[data-level=good]");
  await tabTo("#slider");
  await typed.keyboard.press("ArrowLeft");
  await shows("#link", "showing the past", typed);
  await tabTo("#ribbons");
  await typed.keyboard.press("ArrowLeft");
  await shows("#path", "applies it", typed);
  assert.ok(await typed.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "nothing is wider than a phone");
  assert.deepEqual(typed.troubles, []);
  await typed.close();
});

test("a recording from the command line plays without a cluster", async () => {
  const file = join(cluster.home, "lesson.html");
  await cluster.json("cut", "n3|n1,n2");
  await cluster.json("console", "--record", file, "--for", "2s");
  await cluster.json("heal");
  const player = await open(browser, pathToFileURL(file).href, { offline: true });
  const first = await player.textContent("#moment");
  await press("Play", player);
  await eventually(async () => assert.notEqual(await player.textContent("#moment"), first));
  await shows("#sentence", "n3 is cut off", player);
  assert.equal(await player.locator("[data-button]:visible, #more-faults:visible").count(), 0);
  assert.deepEqual(player.troubles, []);
  await player.close();
});

test("a lab is started from the list, and finished on its own cluster", async () => {
  await press("Labs");
  await press("Start First come, first served");
  await shows("#name", "cluster lab");
  await shows("legend", "Who loses");
  assert.equal(await page.locator("#labs pre").count(), 0, "no step is shown before the prediction");
  await page.check("input[value=b]");
  await press("Predict");
  for (const number of [1, 2, 3, 4]) {
    assert.equal(await page.locator("#ending").count(), 0);
    await press(`Run step ${number}`);
    await shows(`#labs ol > li:nth-child(${number})`, "✓ done");
  }
  await shows("#ending", "The seat belongs to Ada");
  await shows("#ending", "You predicted otherwise");
  assert.equal((await cluster.json("lab", "check")).passed, true);
  await assert.rejects(cluster.json("sql", "-e", "SELECT * FROM seats"), /doesn't exist/);
});

test("the page of each lab is readable, before and after the prediction", async () => {
  // The nightly tier opens all of them.
  const { labs } = await cluster.json("lab", "ls");
  for (const { id } of process.env.PLAIT_ALL_LABS ? labs : labs.slice(0, 3)) {
    const lab = await cluster.json("lab", "start", id);
    await shows("#labs h2", lab.title);
    assert.ok(!(await page.textContent(".prose")).includes("`"), id);
    await assertReadable(page, id);
    await page.check("input[value=a]");
    await press("Predict");
    await page.waitForSelector("#labs .task");
    await assertReadable(page, `${id}-steps`);
  }
  await page.locator(".prose p").first().evaluate((part) => {
    part.append(Object.assign(document.createElement("code"), { textContent: "power-off" }), part.textContent);
    part.style.display = "flex";
  });
  assert.notDeepEqual(await flawsOf(page), [], "columns of text are found");
});

test("the lab's page follows to an instructor's lab, whose text stays text, and back when it has ended", async () => {
  const folder = join(cluster.home, "mine");
  mkdirSync(folder);
  writeFileSync(join(folder, "text.md"), `${MARKUP}\n\n# Head\n\n- **one**\n- [two](https://example.org/) [three](javascript:alert(3))`);
  writeFileSync(join(folder, "lab.toml"), `title = '${MARKUP}'\nminutes = 1\nending = '${MARKUP}'
    question = { text = '${MARKUP}', answers = ['${MARKUP}', 'b'], right = 'a', because = '${MARKUP}' }
    step = [{ say = '${MARKUP}', plait = "cache SET key '${MARKUP}'" }]
    check = [{ say = '${MARKUP}', ask = 'cache GET key', is = { answer = '${MARKUP}' } }]`);
  await cluster.json("lab", "start", folder);
  await shows("#labs h2", MARKUP);
  await shows(".prose p", MARKUP);
  assert.deepEqual(await page.locator(".prose :is(h4, li strong, a)").allTextContents(), ["Head", "one", "two"]);
  await page.check("input[value=a]");
  await press("Predict");
  await press("Show me");
  await shows("#ending", MARKUP);
  assert.equal(await page.locator("script, img").count(), 2);
  await Promise.all([page.waitForEvent("load"), press("Begin again")]);
  await shows("legend", MARKUP);
  await press("End the lab");
  await shows("#name", "cluster default");
  await eventually(async () => assert.equal((await cluster.json("ls")).clusters.length, 1));
});
