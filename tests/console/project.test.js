// Drives the consoles of a project's environments in Chromium.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { Cluster, launch, open } from "./cluster.js";

// Above the ports of the two other files.
const PORT_BASE = 29500;
let home, browser, environments;
const inProject = (...words) => home.json(...words, "--project", join(home.home, "shop"));

before(async () => {
  browser = await launch();
  home = await Cluster.up(PORT_BASE, ["ls"]);
  await home.json("project", "init", join(home.home, "shop"));
  ({ environments } = await inProject("environment", "up", "integration", "master"));
});
after(async () => {
  await browser?.close();
  await inProject("environment", "down", "integration", "master", "--wipe");
  home.forget();
});

test("the console shows the settings, marks a deploy, and switches to another environment", async () => {
  const page = await open(browser, environments[0].console);
  await page.getByText("The environments of shop").click();
  const row = await page.locator("#environments tr", { hasText: "production" }).first().innerText();
  assert.match(row, /new\s+none\s+3\s+yes\s+requests and hosts/);
  assert.equal(await page.locator(".machine:visible").count(), 1);
  await page.getByRole("button", { name: "Inside: the log" }).click();
  await inProject("deploy");
  await page.locator("#charts text", { hasText: "deployed" }).first().waitFor();
  await page.getByRole("link", { name: "master", exact: true }).click();
  await page.locator("#name", { hasText: "shop-master" }).waitFor();
  assert.deepEqual(page.troubles, []);
});
