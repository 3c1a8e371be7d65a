// One click and one kill in the console, on any kind of cluster. What the page shows is compared with the load's verdict.
import assert from "node:assert/strict";
import { assertAccessible } from "./access.js";
import { eventually } from "./cluster.js";
import { assertReadable } from "./layout.js";

const NODES = ["n1", "n2", "n3"];
const RAFT_TERMS = /\b(raft|leader|follower|term|election|elected|lease|seqno|log)\b/i;

const primaryOf = async (page) => (await page.locator(".machine:has(.cache-role.primary) h2").allTextContents()).join();
const ordersOf = async (page) => Number((await page.textContent("#seen [data-count=acknowledged]")).replaceAll(",", ""));
const dotsOf = async (page, outcome) => (await page.getAttribute(`#seen .plot .answer.${outcome}`, "d")).split("M").length - 1;

async function awaitOrders(page, more) {
  const goal = (await ordersOf(page)) + more;
  await eventually(async () => assert.ok((await ordersOf(page)) >= goal));
}

async function assertIdsInStepsOfThree(page, names) {
  for (const name of names) {
    await eventually(async () => {
      const ids = (await page.textContent(`#machine-${name} .ids`)).match(/\d+/g)?.map(Number).sort((a, b) => a - b) ?? [];
      assert.equal(ids.length, 3);
      assert.ok(ids[0] < ids[2] && ids.every((id) => (id - ids[0]) % 3 === 0), `${name} gives ${ids}`);
      // Each copy has rows of each writer, with its colour and its name.
      assert.equal(await page.locator(`#machine-${names[0]} .row.${name} small`).first().textContent({ timeout: 200 }), name);
    });
  }
}

async function assertRequestShowsItsWay(page) {
  // The newest request may be one that has failed.
  await eventually(async () => {
    await page.getByRole("button", { name: "Follow the newest request" }).click();
    assert.match(await page.textContent("#request"), /acknowledged after/);
  });
  const hops = await page.locator("#request .hops li").allInnerTexts();
  for (const station of ["CDN", "Balancer", "Web server", "Cache", "Database", "Files"]) {
    assert.ok(hops.some((hop) => hop.startsWith(station) && /\d m?s/.test(hop)), `${station} is among ${hops}`);
  }
  await page.waitForSelector("#trail .way", { state: "attached" });
}

// Returns the verdict's document. The killed machine stays down.
export async function assertKillIsShown(cluster, page, name) {
  const press = (label) => page.getByRole("button", { name: label, exact: true }).click();
  await page.selectOption("#window", "0");
  await press("Start the buyers");
  await page.locator("#headline", { hasText: "The shop sells on n1, n2 and n3" }).waitFor();
  await page.waitForSelector("#dots .request-dot.order");
  await assertIdsInStepsOfThree(page, NODES);

  const victim = await primaryOf(page);
  const others = NODES.filter((node) => node !== victim);
  await press(`Kill ${victim}`);
  await page.locator("#headline", { hasText: `The shop sells on ${others.join(" and ")}. When ${victim} was killed, orders stopped for` }).waitFor();
  await eventually(async () => assert.ok(others.includes(await primaryOf(page))));
  await awaitOrders(page, 20);
  await assertIdsInStepsOfThree(page, others);
  assert.equal(await page.textContent(`#machine-${victim} .traffic`), "serves no request");
  await assertRequestShowsItsWay(page);
  await assertReadable(page, name);
  await assertAccessible(page, name);
  const words = await page.locator("#banner, main").allInnerTexts();

  await press("End the load");
  await page.locator("#verdict", { hasText: "✓ Valid" }).waitFor();
  const { result } = (await cluster.json("jobs", "ls")).jobs.at(-1);
  await eventually(async () => {
    for (const [outcome, count] of Object.entries(result.steps.order)) {
      assert.equal(Number((await page.textContent(`#seen [data-count=${outcome}]`)).replaceAll(",", "")), count, outcome);
      assert.equal(await dotsOf(page, outcome), count, `the dots for ${outcome}`);
    }
    const pauses = await page.locator("#seen .pause").evaluateAll((all) => all.map((pause) => Number(pause.dataset.ms)));
    assert.ok(Math.abs(Math.max(...pauses) - result.longest_pause_s * 1000) < 50, `${pauses} against ${result.longest_pause_s} s`);
  });

  await press("Close the request");
  return { result, raftTerm: words.join("\n").match(RAFT_TERMS)?.[0] };
}
