// Drives the playground in Chromium, from `plait play`. With PLAIT_PLAY_SITE set, it also drives the static site, and Firefox.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { gzipSync, inflateSync } from "node:zlib";
import { eventually, launch, launchFirefox, open, program } from "./cluster.js";
import { assertReadable } from "./layout.js";
import { SITE, frameAt, linkTo, outcomeOf, runOf, serveNatively, serveSite } from "./playground.js";
import { walkTour } from "./tour.js";

const MARKUP = "<img src=x onerror=alert(1)>";
const scratch = mkdtempSync(join(tmpdir(), "plait-play-"));
const HAS_SITE = Boolean(process.env.PLAIT_PLAY_SITE);
const HOSTS = HAS_SITE ? ["site", "native"] : ["native"];
const testOfSite = HAS_SITE ? test : () => {};
const hosts = {};
const pages = [];
let browser, page;

before(async () => ([browser, hosts.site, hosts.native] = await Promise.all([launch(), serveSite(), serveNatively()])));
after(async () => [Object.values(hosts).forEach((host) => host.close()), rmSync(scratch, { recursive: true }), await browser.close()]);
afterEach(async () => {
  const used = pages.splice(0);
  await Promise.all(used.map((one) => one.close()));
  assert.deepEqual(used.flatMap((one) => one.troubles), []);
});

async function visit(hash, host = HOSTS[0], options = {}) {
  pages.push((page = await open(browser, hosts[host].address + hash, options)));
  return page;
}

const press = (name) => page.getByRole("button", { name, exact: true }).click();
const textOf = (selector) => page.locator(selector).first().textContent();
const shows = (selector, wanted) => eventually(async () => {
  const text = await textOf(selector);
  assert.ok(wanted instanceof RegExp ? wanted.test(text) : text.includes(wanted), `${selector} lacks ${wanted}: ${text}`);
});
const chaos = (...words) => spawnSync(program, ["chaos", ...words], { encoding: "utf8", maxBuffer: 1 << 26 }).stdout;

// Does something, and waits until the page has carried out all that it was asked to.
async function done(deed) {
  await deed;
  await page.evaluate(async () => (await import("./play/run.js")).inTurn(async () => {}));
}

// Does something that opens another run.
async function leaving(deed) {
  await Promise.all([page.waitForEvent("load"), deed()]);
  await page.waitForSelector("html[data-ready]", { state: "attached" });
}

async function copiedLink() {
  await press("Copy link");
  await shows("#link", "link to this moment");
  return page.evaluate(() => location.hash);
}

// On a phone, the three nodes, the newest entries, all marks and the step's text need no scrolling.
async function assertInView(step) {
  const before = page.viewportSize();
  await page.setViewportSize({ width: 390, height: 740 });
  const below = await page.evaluate(() => [...document.querySelectorAll("#tour, #logs, .marked")]
    .filter((one) => one.getBoundingClientRect().bottom + scrollY > innerHeight).map((one) => one.id || one.className));
  assert.deepEqual(below, [], `step ${step}`);
  await page.setViewportSize(before);
}

// On a laptop, a step uses the height of the screen, and its logs end on it.
async function assertFillsScreen(step) {
  const before = page.viewportSize();
  await page.setViewportSize({ width: 1280, height: 720 });
  const [stage, logs] = await Promise.all(["#stage", "#logs"].map((part) => page.locator(part).evaluate((it) => it.getBoundingClientRect().bottom + scrollY)));
  assert.ok(stage > 480 && logs <= 720, `step ${step} ends at ${stage}, and its logs at ${logs}`);
  await page.setViewportSize(before);
}

for (const host of HOSTS) {
  const colorScheme = host === "site" ? "light" : "dark";
  test(`each claim of the tour holds at its step (${host})`, async () => {
    await visit("#tour=1", host, { colorScheme });
    await walkTour(page, async (step) => {
      await assertReadable(page, `tour-${String(step).padStart(2, "0")}-${colorScheme}`);
      await assertInView(step);
      await assertFillsScreen(step);
    });

    await page.keyboard.press("Enter");
    assert.ok(await page.isHidden("#tour"));
    await press("Follow a new write on");
    await shows("#path", "n2 acknowledges the write");
    await assertReadable(page, `play-${colorScheme}`);
  });
}

testOfSite("the tour runs in Firefox", async () => {
  const firefox = await launchFirefox();
  try {
    const own = await open(firefox, `${hosts.site.address}#tour=1`);
    await walkTour(own);
    assert.deepEqual(own.troubles, []);
  } finally {
    await firefox.close();
  }
});

test("a new run draws each node once, folds its start-up, and shows the ids that a node gives", async () => {
  await visit("#seed=0");
  await press("Inside: the log");
  await done(press("Stop time"));
  const seen = await page.locator("main").innerText();
  assert.doesNotMatch(seen, /definition|protocol \d|Pause/);
  assert.equal(seen.match(/leader/g).length, (await textOf("#logs-legend")).match(/leader/g).length + 1);
  assert.equal(seen.match(/commit index/g).length, 3);
  await shows("#entries .start-up", /^Entries \d+ to \d+: the nodes tell each other their versions/);
  await assertReadable(page, "play-new");

  const inserts = ["n1", "n1", "n2"].map((node, at) => [2.5 + at / 2, `sql ${node} -e 'INSERT INTO t VALUES ()'`]);
  await visit(linkTo({ run: runOf({}, [2, "sql -e 'CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)'"], ...inserts), at: 4e9 }));
  assert.deepEqual(await page.locator(".node .ids").allTextContents(), ["1, 4 in t", "5 in t", "none seen yet"]);
  assert.equal(await page.locator("#ribbons .refused").count(), 0);
});

test("a learner can leave a step of the tour, return to it, go back, and reload", async () => {
  await visit("#tour=9");
  const state = async () => [await textOf("#tour-words"), await textOf("#logs"), await page.evaluate(() => location.hash)];
  const conflict = await state();
  assert.ok(await page.isHidden("#cluster"));

  await press("Show all controls");
  await shows("#conflict mark", /\d +winner > read_at\n/);
  await shows("#conflict h2", `entry ${await page.getAttribute("#entries tr:has(.refused)", "data-index")} is refused`);
  await shows("#session-B .transcript", "Error 1213");
  await assertReadable(page, "tour-all");

  await done(press("Kill n2"));
  await shows("#tour-words", "You have left");
  assert.equal(await page.locator(".marked").count(), 0);
  await press("Return to this step");
  await eventually(async () => assert.deepEqual(await state(), conflict));

  await done(press("Kill n3"));
  await press("Next");
  await shows("#tour h2", "The leader dies");
  assert.deepEqual(await page.locator(".office").allTextContents(), ["killed", "follower", "follower"]);
  await press("Previous");
  await eventually(async () => assert.deepEqual(await state(), conflict));

  await leaving(() => page.reload());
  assert.deepEqual(await state(), conflict);
});

test("the keys lead through an election, by its messages and by its events", async () => {
  const killed = linkTo({ run: runOf({}, [1.5, "kill n1"]), at: 1.501e9 });
  await visit(killed);
  await page.getByLabel("The kind of the next message").selectOption("of an election");
  for (const [title, role] of [["n2 → n3: pre-vote", "pre-candidate"], ["n3 → n2: pre-vote-answer", "pre-candidate"],
    ["n2 → n3: vote-request", "candidate"], ["n3 → n2: vote", "candidate"]]) {
    await done(press("Next message"));
    assert.deepEqual([await textOf("#message h2"), await textOf("#node-n2 .role")], [title, role]);
    assert.ok(await page.locator(".link.n2-n3").getByLabel(title, { exact: true }).isVisible(), title);
  }
  await shows("#node-n3 .ballot", "term 2, vote: n2");
  await assertReadable(page, "play-election");

  for (const fault of ["kill n1", "cut n1"]) {
    await visit(linkTo({ run: runOf({}, [1.5, fault]), at: 1.501e9 }));
    const lines = [];
    while (lines.length < 30 && !(await page.locator(".node:not(.n1) .role").allTextContents()).includes("leader")) {
      await done(page.keyboard.press("e"));
      lines.push(await textOf("#latest"));
    }
    assert.match(lines.join("\n"), /stands for election[^]*leads now/, fault);
  }
});

test("a link has its version and fingerprint, and warns if it plays differently", async () => {
  await visit(linkTo({ run: runOf({}, [2, "kill n1"]), at: 3e9 }));
  await shows("#link", "older link has no fingerprint");
  await press("Play");
  await done(press("Start n1"));
  const link = await copiedLink();
  const place = JSON.parse(inflateSync(Buffer.from(link.slice("#run=".length), "base64url")));
  assert.equal(`plait ${place.version}\n`, spawnSync(program, ["--version"], { encoding: "utf8" }).stdout);
  assert.equal(place.fingerprint, await textOf("#fingerprint"));

  for (const host of HOSTS) {
    await visit(link, host);
    await shows("#link", "plays as it did for its author");
    assert.ok(await page.isHidden("#differs"));
  }

  const otherRun = { ...place.run, setup: { seed: 1 } };
  await visit(linkTo({ ...place, run: otherRun }));
  await shows("#differs", "The link was changed");
  await visit(linkTo({ ...place, run: otherRun, version: MARKUP }));
  await shows("#differs", `open it in the playground of Plait ${MARKUP}`);
  await assertReadable(page, "play-differs");
});

test("a command can be copied on a page that has no clipboard", async () => {
  await visit("#seed=0");
  await page.evaluate(() => delete Navigator.prototype.clipboard);
  await press("Kill n3");
  await shows("#outcome", "✓");
  await press("Copy");
  await shows("#outcome", "copy it with the keyboard");
});

test("a link replays to the same state on each host, and a branch leaves the old run in the history", async () => {
  await visit(linkTo({ run: runOf({ seed: 5 }, [2, "load"]), at: 25e9 }));
  const state = async () => Promise.all(["#fingerprint", "#moment", "#node-n2", "#session-A .transcript"].map(textOf));
  await press("Run A");
  await done(press("Kill n3"));
  const before = await state();
  await done(page.keyboard.press("n"));
  assert.notDeepEqual(await state(), before);
  await done(page.keyboard.press("b"));
  assert.deepEqual(await state(), before);
  await done(page.keyboard.press("n"));
  await done(page.click(".dot.picked"));
  await done(press("Delay this message"));
  await shows("#message small", /arrives in 10\d ms/);
  await done(press("Drop this message"));
  await shows("#message small", "lost");
  await press("Play");
  await shows("#session-A .transcript", "UPDATE plait_seats SET owner = CONCAT('Ada ', NOW()) WHERE id = 1 ✓");
  const [link, last] = [await copiedLink(), await state()];
  for (const tab of ["Explanations", "Events", "Actions"]) await press(tab).then(() => assertReadable(page, `play-${tab.toLowerCase()}`));
  for (const host of HOSTS.toReversed()) {
    await visit(link, host);
    assert.deepEqual(await state(), last, host);
  }
  await done(page.locator("#slider").fill("12000000000"));
  await shows("#node-n3 .role", "follower");
  await press("More faults");
  await done(press("Pause n2"));
  assert.doesNotMatch(await textOf("#actions"), /kill n3/);
  await copiedLink();
  await leaving(() => page.evaluate(() => history.back()));
  await shows("#actions", "kill n3");
});

for (const release of ["33cc512", "9c9d5b9", "c83cee4", "cf5ece9", "572db7e", "6db6351"]) {
  test(`the links of ${release} open on each host, and end as they did`, async () => {
    const links = JSON.parse(readFileSync(new URL(`../fixtures/releases/${release}-links.json`, import.meta.url), "utf8"));
    assert.equal(links.length, 6);
    for (const host of HOSTS.toReversed()) {
      await visit(linkTo({ run: runOf({}), at: 0 }), host);
      for (const { name, link, outcome } of links) assert.deepEqual((await outcomeOf(page, link)).outcome, outcome, `${name} (${host})`);
    }
    await visit(links.find(({ name }) => name.startsWith("sessions")).link);
    await shows("#session-B .transcript", "café");
  });
}

testOfSite("the same 20 runs give the same frames natively and in WebAssembly", async () => {
  const still = linkTo({ run: runOf({}), at: 0 });
  const both = [await visit(still, "native"), await visit(still)];
  const faults = ["kill n1", "cut n1", "pause n2", "power-off site", "drop n1-n2", "slow-disk n1", "full-disk n3", "clock n2", "up --set galera_compat=on", "up --set cache.classic=on"];
  const played = faults.map((fault, seed) => runOf({ seed }, [1.1, seed % 3 ? "load" : "load bank"], [2, fault], [3.5, "mend"], [5, "end-load"]));
  const drawn = [];
  for (let seed = 1; drawn.length < 10; seed++) {
    const run = runOf({ plan: chaos("run", "--seed", String(seed), "--print-plan") });
    if (/"kind": "cache(-register|-lock|-model)?"/.test(run.setup.plan)) await assert.rejects(frameAt(both[1], run, 0), /sends EVAL/);
    else drawn.push(run);
  }
  const prints = new Set();
  for (const run of [...played, ...drawn]) {
    const [native, module] = await Promise.all(both.map((one) => frameAt(one, run, run.setup.plan ? 60e9 : 7e9)));
    assert.deepEqual(module.whole.events, native.whole.events, `the events of run ${prints.size}`);
    assert.deepEqual(module, native, `run ${prints.size}`);
    prints.add(native.whole.fingerprint);
  }
  assert.equal(prints.size, 20);
});

test("a lab runs step by step, and its link shows the result", async () => {
  await visit("#seed=0");
  await press("Labs");
  await assertReadable(page, "play-labs");
  await leaving(() => press("Start A split vote"));
  await page.getByLabel("Nobody wins").check();
  await press("Predict");
  for (let number = 1; number <= 7; number++) {
    await press(`Run step ${number}`);
    await shows(`#labs ol > li:nth-child(${number})`, "✓ done");
    if (number !== 6) continue;
    assert.deepEqual(await page.locator(".role").allTextContents(), ["killed", "candidate", "candidate"]);
    await assertReadable(page, "play-lab");
  }
  await shows("#ending", "Your prediction was right");
  await visit(await copiedLink());
  await shows("#ending", "won term 3");
});

test("a link names a lab by its number", async () => {
  await visit("#lab=27");
  await shows("#labs", "Lab 27: A split vote");
});

test("an instructor's lab opens from its files, as Windows saves them", async () => {
  await visit("#seed=0");
  const file = (name, encoding) => ({ name, mimeType: "text/plain", buffer: Buffer.from(`\ufeff${readFileSync(new URL(`../../learn/labs/02-conflict/${name}`, import.meta.url))}`.replaceAll("\n", "\r\n"), encoding) });
  await leaving(() => page.setInputFiles("input[type=file]", [file("lab.toml", "utf16le"), file("text.md", "utf8")]));
  await page.getByLabel("Ben, at his COMMIT").check();
  await press("Predict");
  await press("Show me");
  await shows("#ending", "The seat belongs to Ada");
});

test("a challenge is won with faults, and its plan breaks the same promise in the simulator", async () => {
  await visit("#challenge=AckBeforeSync");
  await press("Write on n1");
  // The time runs on, so the index is 7 only for a moment.
  await shows("#node-n1", /commit index ([7-9]|\d\d)/);
  await assertReadable(page, "play-challenge");
  assert.ok(await page.isHidden("#finding"));
  for (const name of ["More faults", "Slow disk n2", "Slow disk n3", "Write on n1"]) await press(name);
  await shows("#finding", "only after its disk has synced it");
  await shows("#finding mark", "Bug::AckBeforeSync");
  await assertReadable(page, "play-found");
  const [download] = await Promise.all([page.waitForEvent("download"), press("Save plan")]);
  await shows("#finding", JSON.parse(chaos("replay", "--json", await download.path())).violations[0].what);
  await done(press("Go back, and see how it came about"));
  assert.ok(await page.isHidden("#finding"));
});

test("a scenario opens from the command line, from a link and from a file, and goes step by step", async () => {
  const [file, script] = ["own.plait", "own.sql"].map((name) => join(scratch, name));
  writeFileSync(file, `setup> SOURCE own.sql\r\nada@n2> INSERT INTO t VALUES ('${MARKUP}')\r\ncheck> SELECT * FROM t\r\n`);
  writeFileSync(script, "CREATE TABL t (v TEXT);");
  const refused = spawnSync(program, ["play", "--no-open", "--port", "0", file], { encoding: "utf8", timeout: 60000 });
  assert.equal(refused.status, 2);
  assert.match(refused.stderr, /own.plait:1: own.sql:1: the set-up fails/);

  writeFileSync(script, "CREATE TABLE t (v TEXT);");
  hosts.file = await serveNatively(file);
  assert.equal((await fetch(new URL("api/file/wrong", hosts.file.address))).status, 404);
  await visit("", "file");
  assert.ok(await page.isHidden("#tour"));
  await shows("#key-p", "Play");
  await done(press("Next message"));
  await shows("#scenario [aria-current]", MARKUP);
  await done(press("Next step"));
  await shows("#scenario samp", "ok 1");
  await done(press("Next step"));
  await shows("#scenario-result", "Line 3: the check fails");
  await shows("#scenario samp.bad", MARKUP);
  await assertReadable(page, "play-scenario");

  await done(press("Back"));
  await copiedLink();
  await visit(new URL(page.url()).hash);
  await shows("#link", "plays as it did for its author");
  await shows("#scenario [aria-current]", "check>");

  await leaving(() => page.setInputFiles("input[type=file]", [script, file]));
  await shows("#scenario [aria-current]", "ada@n2>");
});

test("a scenario's sessions have columns, and its run can be repeated by another server's rules", async () => {
  const file = join(scratch, "lost.plait");
  writeFileSync(file, ["setup> CREATE TABLE t (id INT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 7)", "ada> BEGIN; SELECT v INTO @had FROM t",
    "ben> UPDATE t SET v = 9", "ada> UPDATE t SET v = @had + 1; COMMIT", "check> SELECT v FROM t WHERE v < 9"].join("\n"));
  await visit("#seed=0", "native");
  await leaving(() => page.setInputFiles("input[type=file]", file));
  await shows("#scenario-names", "adaben");
  assert.ok(await page.isHidden("#sql"));
  await press("Play");
  await shows("#scenario samp.bad", "error 1213");

  await leaving(() => press("innodb"));
  await shows("#scenario [aria-pressed=true]", "innodb");
  await press("Play");
  await shows("#scenario-lines", "@had = 7");
  await shows("#headline", "The scenario fails in line 5.");
  await assertReadable(page, "play-finding");
});

test("a shrunk plan opens, and ends with its violation", async () => {
  const small = join(scratch, "small.json");
  chaos("shrink", "--seed", "1", "--bug", "NoSync", "--runs", "20", "--out", small);
  await visit("#seed=0", "native");
  await leaving(() => page.setInputFiles("input[type=file]", small));
  await press("Play");
  await shows("#finding", JSON.parse(chaos("replay", "--json", small)).violations[0].what);
});

test("text in SQL, keys, files and links stays text, and only the module refuses scripts", async () => {
  await visit(linkTo({ run: runOf({}, [1.2, MARKUP]), at: 2e9 }));
  await shows("#actions", MARKUP);
  await press("Play");
  await page.getByLabel("Statements of session A").fill(`SELECT '${MARKUP}' AS \`<b>\``);
  await press("Run A");
  await shows("#session-A td", MARKUP);
  const answerToScript = HAS_SITE ? "EVAL, SCRIPT LOAD and FUNCTION LOAD need Lua" : /^1$/;
  for (const [line, answer] of [[`SET "${MARKUP}" 1`, "OK"], ["KEYS *", `["${MARKUP}"]`], ["EVAL 'return 1' 0", answerToScript]]) {
    await page.getByLabel("Command for the cache").fill(line);
    await press("Send");
    await shows("#cache .answer:last-child .said", answer);
  }
  await page.getByLabel("Text of the file").fill(`it's ${MARKUP}`);
  for (const [name, answer] of [["Save", "is saved"], ["Read", `it's ${MARKUP}`], ["List", "note.txt"]]) {
    await press(name);
    await shows("#files .answer:last-child .said", answer);
  }
  await page.getByLabel("galera_compat").click();
  await shows("#mode", "galera_compat");
  await assertReadable(page, "play-prompts");
  assert.equal(await page.locator("img").count(), 0);
});

test("a damaged or oversized link gets a clear message", async () => {
  const good = linkTo({ run: runOf({}, [2, "kill n1"]), at: 3e9 });
  await visit(good);
  for (const [hash, message] of [[good.slice(0, -6), "is damaged"], [`${good.slice(0, 30)}AAA${good.slice(33)}`, "is damaged"], ["#run=%", "is damaged"], [linkTo("null"), "is damaged"],
    ["#tour=0", "is damaged"], ["#lesson=x", "is damaged"], [linkTo({ run: runOf({}), at: 0, fingerprint: {} }), "is damaged"],
    [linkTo(" ".repeat(1e8)), "too long"], [`#run=${"A".repeat(3e5)}`, "too long"], [linkTo({ run: { setup: {}, actions: [7] } }), "can't be played"],
    [`#lab=${encodeURIComponent(MARKUP)}`, `there is no lab '${MARKUP}'`]]) {
    await leaving(() => page.evaluate((hash) => (location.hash = hash), hash));
    await shows("#trouble", message);
  }
  await assertReadable(page, "play-damaged");
  await leaving(() => press("Begin a new run"));
  await shows("#sentence", "all three nodes");
});

test("a panic shows its message, and a link that repeats it", async () => {
  await visit("#challenge=ApplyPanics");
  await press("Start the buyers");
  await shows("#trouble", "a planted bug: 16 can't be applied");
  await assertReadable(page, "play-panic");
  await visit(new URL(await page.getAttribute("#trouble a", "href")).hash);
  await shows("#trouble", "a planted bug: 16 can't be applied");
});

test("plait play answers no page of another origin", async () => {
  const ask = async (headers) => (await fetch(`${hosts.native.address}api/play`, { method: "POST", headers, body: '{"do":"hello"}' })).status;
  assert.deepEqual([await ask({}), await ask({ origin: "http://127.0.0.1:1" })], [200, 403]);
});

testOfSite("the module has less than 6 MB when it is compressed", () => {
  assert.ok(gzipSync(readFileSync(join(SITE, "plait.wasm"))).length < 5.9e6);
});
