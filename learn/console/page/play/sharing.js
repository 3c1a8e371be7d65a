// Passes a run on as a link or as a plan, and opens a plan, a scenario or an instructor's lab.
import { button, byId, el, fill, switchTheme } from "../dom.js";
import { call } from "./host.js";
import { BYTES_MAX, encode, release, shortFingerprint } from "./link.js";
import { hears, inTurn, leaveFor, now, pause, writeAddress } from "./run.js";

/** @returns {Promise<void>} */
async function copyLink() {
  await pause();
  await writeAddress();
  // A page that came over plain HTTP from another machine has no clipboard.
  const isCopied = await navigator.clipboard?.writeText(location.href).then(() => true, () => false);
  hears.note(isCopied ? "The link to this moment is copied." : "The address bar has the link to this moment.");
}

/** Compares the moment that a link has opened with the one that its author saw. @param {Place} link @returns {void} */
export function checkLink({ run, version, fingerprint }) {
  if (fingerprint === undefined) {
    if (run.actions.length && version === undefined) hears.note("This older link has no fingerprint, so it may play differently than it did for its author.");
    return;
  }

  const here = shortFingerprint(now.moment);
  if (here === fingerprint) return hears.note("This link plays as it did for its author. The time stands still.");

  const box = byId("differs");
  const advice = version === release.version
    ? "The link was changed, or comes from another build. Ask its author which one."
    : `To see what its author saw, open it in the playground of Plait ${version}.`;
  box.hidden = false;
  fill(box, el("h2", {}, "This link plays differently here"),
    el("p", {}, `It was made with Plait ${version}, and had the fingerprint ${fingerprint}. This is Plait ${release.version}, which gives ${here}. ${advice}`),
    el("p", {}, button("Close", () => (box.hidden = true)))).focus();
}

/** @returns {Promise<void>} */
async function savePlan() {
  /** @type {{ plan: string }} */
  const { plan } = await inTurn(() => call({ do: "save", run: JSON.stringify(now.run), to: now.at }));
  el("a", { href: URL.createObjectURL(new Blob([plan], { type: "application/json" })), download: "plait-run.json" }).click();
  hears.note("To run it again: plait chaos replay plait-run.json");
}

/** Windows may save a text as UTF-16. @param {File} file @returns {Promise<string>} */
async function textOf(file) {
  const bytes = new Uint8Array(await file.arrayBuffer());
  try {
    return new TextDecoder({ 255: "utf-16le", 254: "utf-16be" }[bytes[0]], { fatal: true }).decode(bytes);
  } catch {
    throw new Error(`${file.name} is not opened: it is no text in UTF-8. Save it as UTF-8.`);
  }
}

/** @param {string} name @param {Record<string, string>} texts @returns {Promise<void>} */
async function openScenario(name, texts) {
  const withPlainLineEnds = Object.entries(texts).map(([file, text]) => [file, text.replace(/\r\n?/g, "\n")]);
  const { [name]: text, ...sources } = Object.fromEntries(withPlainLineEnds);
  return leaveFor(await encode({ run: { setup: { scenario: { name, text, sources } }, actions: [] } }));
}

/** @param {File[]} files @returns {Promise<void>} */
async function openFiles(files) {
  if (files.reduce((sum, file) => sum + file.size, 0) > BYTES_MAX) throw new Error("nothing is opened: a plan, a scenario or a lab may have 1 MiB here. plait chaos shrink makes a plan smaller.");
  const texts = Object.fromEntries(await Promise.all(files.map(async (file) => [file.name, await textOf(file)])));
  if ("lab.toml" in texts) return leaveFor(await encode({ run: { setup: { lab: "own", files: texts }, actions: [] } }));

  const [name, another] = Object.keys(texts).filter((one) => /\.plait$/i.test(one));
  if (another) throw new Error("nothing is opened: a run has one scenario. Choose only one, and its scripts.");
  if (name) return openScenario(name, texts);

  /** @type {{ run: Run, until_ns: number }} */
  const { run, until_ns: at } = await inTurn(() => call({ do: "open", plan: texts[files[0].name] }));
  return leaveFor(await encode({ run, at }));
}

const picker = el("input", { type: "file", multiple: true, hidden: true });
picker.addEventListener("change", () => picker.files?.length && openFiles([...picker.files]).catch(hears.trouble).finally(() => (picker.value = "")));

/** @type {[string, () => unknown, string][]} */
const BUTTONS = [
  ["Copy link", copyLink, "The link replays this run up to now"], ["Save plan", savePlan, "A file for plait chaos replay"],
  ["Open", () => picker.click(), "A plan, a scenario with its scripts, or all files of a lab"],
  ["Lessons", () => leaveFor("#"), "Begins with the first lesson"], ["New run", () => leaveFor("#seed=0"), "A new cluster, without a lesson"],
];
byId("sharing").append(picker, ...BUTTONS.map(([text, press, title]) => button(text, () => Promise.resolve(press()).catch(hears.trouble), { class: "quiet", title })));

// The manual lies beside the page only if it was built too.
const manual = el("a", { class: "button quiet", href: "manual/index.html", hidden: true }, "Manual");
if (location.protocol !== "file:") fetch(manual.href, { method: "HEAD" }).then((answer) => (manual.hidden = !answer.ok), () => {});
byId("top").append(manual, button("Theme", switchTheme, { class: "quiet", title: "Light or dark" }));
