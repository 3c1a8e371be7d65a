// Two SQL sessions side by side. The console keeps them open, so a transaction lasts from one click to the next.
import { button, byId, count, el, nodeChoice, reason, table, took } from "./dom.js";
import { acting } from "./commands.js";
import { ask, recording } from "./source.js";

const ANSWERS_KEPT = 60;

/** @param {string} who @returns {string} */
export const example = (who) => `CREATE TABLE IF NOT EXISTS plait_seats
  (id INT PRIMARY KEY, owner TEXT)
  SELECT 1 AS id, '' AS owner;
BEGIN;
SELECT * FROM plait_seats;
UPDATE plait_seats SET owner = CONCAT('${who} ', NOW()) WHERE id = 1;`;

/** @param {SqlAnswer} answer @returns {HTMLElement} */
export function answerElement(answer) {
  const done = answer.seqno ? `committed at seqno ${count(answer.seqno)}` : answer.affected ? `${count(answer.affected)} changed` : "ok";
  const refusal = `✕ ${answer.outcome === "unknown" ? "Unknown" : `Error ${answer.code ?? ""}`}: ${answer.error}`;
  return el("div", { class: "answer" }, el("code", {}, answer.statement),
    answer.error === null ? el("small", {}, ` ✓ ${done}, ${took(answer.took_ms)}`) : el("p", { class: "bad" }, refusal),
    answer.columns.length > 0 && table(answer.columns, answer.rows.map((row) => row.map((cell) => cell ?? "NULL"))),
    answer.rows_left_out > 0 && el("small", {}, `and ${count(answer.rows_left_out)} more rows`));
}

/** @param {string} session @param {string} first @param {string} who @returns {HTMLElement} */
function makeSession(session, first, who) {
  const node = nodeChoice(`Node of session ${session}`, first);
  const text = el("textarea", { rows: 6, spellcheck: "false", "aria-label": `Statements of session ${session}` }, example(who));
  const transcript = el("div", { class: "transcript", role: "log", tabindex: 0, "aria-label": `Answers in session ${session}` });
  const run = async (/** @type {string} */ sql) => {
    const waiting = transcript.appendChild(el("p", { class: "answer soft" }, "waiting…"));
    try {
      /** @type {{ answers: SqlAnswer[] }} */
      const { answers } = await ask("sql", { session, node: node.value, sql });
      waiting.replaceWith(...answers.map(answerElement));
    } catch (error) {
      waiting.replaceWith(el("p", { class: "answer bad" }, `✕ ${reason(error)}`));
    }
    while (transcript.childElementCount > ANSWERS_KEPT) transcript.firstElementChild?.remove();
    transcript.scrollTop = transcript.scrollHeight;
  };
  const control = (/** @type {string} */ label, /** @type {() => string} */ sql) =>
    acting(button(label, () => run(sql()), { "aria-label": `${label} ${session}`, class: label === "Run" ? "main" : null }));
  const runs = control("Run", () => text.value);
  text.addEventListener("keydown", (event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && runs.click());
  return el("div", { class: "session", id: `session-${session}` },
    el("div", { class: "buttons" }, el("b", {}, `${session} on`), node, el("span", { class: "fill" }), runs, control("Commit", () => "COMMIT"), control("Roll back", () => "ROLLBACK")),
    text, transcript);
}

byId("sql").hidden = Boolean(recording);
byId("sessions").append(makeSession("A", "n1", "Ada"), makeSession("B", "n2", "Ben"));
