// Finds text that a person can't read: text that overflows its box, and text that is squeezed into a narrow column.
import assert from "node:assert/strict";
import { join } from "node:path";
import { eventually } from "./cluster.js";

// Runs in the page, and returns a sentence for each flaw.
function findFlaws() {
  const flaws = document.documentElement.scrollWidth > innerWidth ? ["the page is wider than the window"] : [];
  const lines = (range) => new Set([...range.getClientRects()].map((box) => Math.round(box.top))).size;
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const [text, range] = [texts.currentNode, document.createRange()];
    const parent = text.parentElement;
    if (!text.data.trim() || !parent.checkVisibility() || parent.closest("svg, select, textarea")) continue;
    // This text is only for screen readers.
    if (getComputedStyle(parent).clipPath === "inset(50%)") continue;
    const flaw = (what) => flaws.push(`${what}: ${text.data.trim().slice(0, 60)}`);
    range.selectNodeContents(text);
    const [box, rows] = [range.getBoundingClientRect(), lines(range)];
    // A box that scrolls, or ends its text with an ellipsis, may hold more than it shows.
    for (let around = parent; around && around !== document.body; around = around.parentElement) {
      const [style, room] = [getComputedStyle(around), around.getBoundingClientRect()];
      if (style.textOverflow === "ellipsis" || (style.overflowX === "auto" && around.tagName !== "ASIDE")) break;
      if (!["inline", "contents"].includes(style.display) && (box.right > room.right + 2 || box.left < room.left - 2)) {
        flaw("overflows");
        break;
      }
    }
    if (rows > 2 && box.width < 110) flaw("is squeezed");
    // Text beside an element in a flex box or a grid becomes a column of its own.
    if (rows > 1 && parent.querySelector(":scope > :is(code, em, strong, a)") && /flex|grid/.test(getComputedStyle(parent).display)) flaw("is a column");
    for (const word of parent.closest("pre") ? [] : text.data.matchAll(/(?<!\S)\p{L}{2,12}(?!\S)/gu)) {
      range.setStart(text, word.index);
      range.setEnd(text, word.index + word[0].length);
      if (lines(range) > 1) flaw(`has a break in '${word[0]}'`);
    }
  }
  return flaws;
}

export const flawsOf = (page) => page.evaluate(findFlaws);

// Looks at a page on a laptop and on a phone. If PLAIT_SCREENSHOTS names a directory, it gets a picture of each.
export async function assertReadable(page, name) {
  const before = page.viewportSize();
  for (const size of [{ width: 1280, height: 720 }, { width: 390, height: 800 }]) {
    await page.setViewportSize(size);
    if (process.env.PLAIT_SCREENSHOTS) await page.screenshot({ path: join(process.env.PLAIT_SCREENSHOTS, `${name}-${size.width}.png`) });
    await eventually(async () => assert.deepEqual(await flawsOf(page), [], `${name} at ${size.width} pixels`));
  }
  await page.setViewportSize(before);
}
