// Walks through the playground's lessons, and checks what each one finds.
import assert from "node:assert/strict";

const WORDS_MAX = 32;

// For each lesson, the results in their order. The part before a bar is the answer that has come true.
export const RESULTS = [
  [/All three\.\|n\d wrote order \d+ in [\d.]+ ms\. Now n1, n2 and n3 have it/],
  [/Everything fails\.\|\d{3,} requests failed/, /Orders stopped for [\d.]+ s/],
  [/A short pause\.\|Orders stopped for 0\.\d+ s.* use n2 and n3, and n[23] is/, /They go on\.\|\d+ orders went through lb2/, /\d+ orders went through cdn2.*still sells/],
  [/Only look at pages\.\|The CDN served \d{3,} pages/, /n1 and n2 sell/],
  [/Each has its own series of ids\.\|n1 gave \d+, \d+, \d+; n2 gave/, /1, 4, 7, 10\.\|n\d gave \d+, /],
  [/Only n1 and n2\.\|n1 and n2 took \d+ orders/, /No, none\.\|All \d+ acknowledged orders are stored once/],
  [/One of them\.\|Eva has it/, /Both\.\|Eva and Bob now own the same lamp/],
  [/the cart is lost\.\|.*never got the jam/, /She gets an error\.\|/],
  [/The photo\.\|n2 and n3 can read it/],
  [/No failed request\.\|During the restarts, \d+ orders were acknowledged, and no request failed/],
  [/Several seconds\.\|The real servers took no order for [5-9]\.\d s, and Plait for 0\.\d+ s/],
];

const readStep = (page) => page.locator("#lesson-words").evaluate((words) => ({
  kind: words.dataset.kind, sentence: words.querySelector(".sentence")?.textContent ?? "", text: [...words.children].map((part) => part.textContent).join("|"),
}));

// Uses only the key Enter. `atEach` gets each step that waits for the student. Returns at the lesson's last step.
export async function walkLesson(page, number, atEach = async () => {}) {
  await page.selectOption("#controls select", "10× faster", { force: true });
  const results = [];
  let predictions = 0;
  await page.focus("#lesson-choices button");

  for (let nth = 1; ; nth++) {
    await page.waitForSelector("#lesson-choices button:focus, #lesson-words > .bad:not(.prediction)");
    const step = await readStep(page);
    assert.ok(step.sentence && step.sentence.split(" ").length <= WORDS_MAX, `lesson ${number}: ${step.text}`);
    if (/^(That was lesson|You have put)/.test(step.sentence)) break;

    if (step.kind === "result") results.push(step.text);
    predictions += Number(step.kind === "predict");
    await atEach(step.kind, nth);

    const pressed = await page.$("#lesson-choices button:focus");
    await page.keyboard.press("Enter");
    await page.waitForFunction((button) => !button.isConnected, pressed);
  }

  assert.ok(predictions > 0, `lesson ${number} asks for no prediction`);
  assert.equal(results.length, RESULTS[number - 1].length, results.join("\n"));
  results.forEach((text, at) => assert.match(text, RESULTS[number - 1][at]));
}
