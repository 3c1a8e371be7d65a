// The prompts for the cache, the files and commands, and the two switches. All answers, those of the SQL sessions too,
// are drawn from the run, so they are right after going back, and in a link.
import { button, byId, clock, el, fill, nodeChoice, reason, setText } from "../dom.js";
import { answerElement } from "../sql.js";
import { errorOf } from "./host.js";
import { act, hears, now, travel } from "./run.js";

/** A failure that the run has recorded is in a transcript too. @param {Action} action @returns {Promise<unknown>} */
const send = (action) => act(action).then(() => hears.note(""), (error) => hears.note(reason(error).slice(0, 200)));
/** @param {string} word @returns {string} */
const quoted = (word) => (/^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);
/** @param {string} label @returns {HTMLElement} */
const transcript = (label) => el("div", { class: "transcript", role: "log", tabindex: 0, "aria-label": label });

/** @param {string} label @param {string} value @param {() => unknown} enter @returns {HTMLInputElement} */
function line(label, value, enter) {
  const input = el("input", { type: "text", "aria-label": label, value, spellcheck: "false", autocapitalize: "off" });
  input.addEventListener("keydown", (event) => event.key === "Enter" && enter());
  return input;
}

/** @type {[string, HTMLInputElement][]} */
const switches = [];

/** @param {string} setting @param {string} text @returns {HTMLElement} */
function makeSwitch(setting, text) {
  const box = el("input", { type: "checkbox", role: "switch" });
  box.addEventListener("change", () => send({ do: "command", text: `up --set ${setting}=${box.checked ? "on" : "off"}` }));
  switches.push([setting, box]);
  return el("label", { class: "legend", title: "This restarts one node after the other." }, el("span", {}, box, ` ${text}`));
}

const [cacheNode, cacheAnswers] = [nodeChoice("Node for the cache", "n1"), transcript("Answers of the cache")];
/** @returns {unknown} */
const askCache = () => send({ do: "cache", node: cacheNode.value, line: cacheLine.value });
const cacheLine = line("Command for the cache", "INCR visits", askCache);

const [filesNode, filesAnswers] = [nodeChoice("Node for the files", "n1"), transcript("Answers of the files")];
/** @param {string[]} words @returns {unknown} */
const askFiles = (...words) => send({ do: "command", text: ["files", "--node", filesNode.value, ...words].map(quoted).join(" ") });
/** @type {Record<string, () => unknown>} */
const FILES = {
  Save: () => askFiles("write", path.value, content.value), Read: () => askFiles("cat", path.value),
  List: () => askFiles("ls", path.value.replace(/[^/]*\.[^/]*$/, "")), Remove: () => askFiles("rm", path.value),
};
const [path, content] = [line("Path of the file", "pub/media/note.txt", FILES.Read), line("Text of the file", "Tea costs 4.", FILES.Save)];

byId("sql").querySelector(".head")?.append(makeSwitch("galera_compat", "galera_compat: Galera's weaker rules"));
byId("prompts").append(
  el("section", { id: "cache", class: "card session", "aria-label": "The cache" },
    el("div", { class: "head" }, el("h2", {}, "The cache"), makeSwitch("cache.classic", "classic: Redis's weaker rules")),
    el("div", { class: "row" }, cacheNode, cacheLine, button("Send", askCache, { class: "main" })), cacheAnswers),
  el("section", { id: "files", class: "card session", "aria-label": "The files" },
    el("div", { class: "head" }, el("h2", {}, "The files"), el("div", { class: "buttons" }, ...Object.entries(FILES).map(([text, press]) => button(text, press)))),
    el("div", { class: "row" }, filesNode, path, content), filesAnswers));

const [list, fingerprint] = [el("ol"), el("code", { id: "fingerprint" })];
/** @returns {unknown} */
const command = () => send({ do: "command", text: commandLine.value });
const commandLine = line("A command of the playground", "status", command);
byId("actions").append(el("div", { class: "row" }, commandLine, button("Do it", command)), list, el("p", { class: "soft" }, "The fingerprint of the run up to now, which a link keeps: ", fingerprint));

/** @param {Action} action @returns {string} */
const typed = (action) => (action.do === "command" ? `${action.text}` : action.node ? `${action.node}› ${action.sql ?? action.line}` : Object.values(action).join(" "));

/** @param {Action} action @param {Outcome | null | undefined} result @returns {HTMLElement[]} */
function answers(action, result) {
  const rows = result?.answers ?? result?.results;
  if (rows?.length) return rows.map(answerElement);
  const text = result?.failure ? `✕ ${errorOf(result.failure).message}` : result?.done ?? result?.output;
  return [el("div", { class: "answer" }, el("code", {}, typed(action)), Boolean(text) && el("p", { class: result?.failure ? "said bad" : "said" }, text ?? ""),
    result === null && el("p", { class: "soft" }, now.isPlaying ? "waiting…" : "The time stands still. Step or play to see the answer."))];
}

/** @param {Element | null} box @param {unknown} content @param {() => HTMLElement[]} draw @returns {void} */
function redraw(box, content, draw) {
  const key = JSON.stringify([content, now.isPlaying]);
  if (!(box instanceof HTMLElement) || box.dataset.shown === key) return;
  const focused = [...box.querySelectorAll("button")].findIndex((one) => one === document.activeElement);
  fill(box, ...draw()).dataset.shown = key;
  box.querySelectorAll("button")[focused]?.focus();
  box.scrollTop = box.scrollHeight;
}

/** @param {Whole} whole @returns {void} */
export function showPrompts(whole) {
  const state = (/** @type {Deed[]} */ deeds) => deeds.map(({ at, result }) => [at, result === null]);
  const show = (/** @type {Element | null} */ box, /** @type {(action: Action) => unknown} */ belongs) => {
    const own = whole.deeds.filter(({ action }) => belongs(action));
    redraw(box, state(own), () => own.flatMap(({ action, result }) => answers(action, result)));
  };
  for (const name of ["A", "B"]) show(document.querySelector(`#session-${name} .transcript`), ({ session }) => session === name);
  show(cacheAnswers, (action) => action.do === "cache");
  show(filesAnswers, ({ text }) => text?.startsWith("files "));
  for (const [setting, box] of switches) box.checked = whole.switches[setting];
  setText(fingerprint, whole.fingerprint.slice(0, 16));
  if (byId("actions").hidden) return;
  redraw(list, [state(whole.deeds), now.run.actions.length], () => now.run.actions.map(([at, action]) => el("li", { class: at > now.at ? "task later" : "task" },
    button(clock(at / 1e6, 3), () => travel(() => at), { title: "Go to this moment" }),
    el("div", { class: "fill" }, ...answers(action, whole.deeds.find((deed) => deed.at === at)?.result)))).reverse());
}
