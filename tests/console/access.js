// Runs axe's checks of accessibility on what a page shows now.
import assert from "node:assert/strict";
import axe from "axe-core";

export async function assertAccessible(page, name) {
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate(() => globalThis.axe.run());
  const flaws = violations.flatMap(({ id, nodes }) => nodes.map(({ target, failureSummary }) => `${id} at ${target}: ${failureSummary}`));
  assert.deepEqual(flaws, [], name);
}
