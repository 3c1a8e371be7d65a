// Drives the console of a cluster with the real MariaDB Galera and Redis in Chromium.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertKillIsShown } from "./buyers.js";
import { Cluster, launch, open } from "./cluster.js";

// Above the ports of the other files.
const PORT_BASE = 31100;
let cluster, browser;

before(async () => ([cluster, browser] = await Promise.all([Cluster.up(PORT_BASE, ["up", "--real", "sql,cache"]), launch()])));
after(async () => {
  await browser?.close();
  await cluster?.remove();
});

test("the picture has the real servers' roles and no term of Raft, and its chart has their whole pause", async () => {
  const page = await open(browser, cluster.address);
  for (const words of ["Galera: Synced, 3 of 3", "Redis: 3 of 3 Sentinels"]) await page.locator("#machine-n2", { hasText: words }).waitFor();

  const { result, raftTerm } = await assertKillIsShown(cluster, page, "real");
  assert.equal(raftTerm, undefined);
  assert.ok(result.longest_pause_s > 4, "Galera and the Sentinels wait 5 s for a silent member");
  assert.deepEqual(page.troubles, []);
});
