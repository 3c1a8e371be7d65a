// A short tour: kill the leader, step through the election, and see a conflict. One button leads through all of it.
import { button, byId, el, reason, setText } from "../dom.js";
import { example } from "../sql.js";
import { ELECTION, nextMessage } from "./controls.js";
import { act, now, pause, play, step } from "./run.js";

const leader = () => now.whole?.cluster.nodes.find((node) => node.leads && !node.cut_off)?.name;
const serving = () => (now.whole?.cluster.nodes ?? []).filter((node) => node.serves).map((node) => node.name);
/** @param {string} text @returns {Promise<Outcome>} */
const command = (text) => act({ do: "command", text }, true);

/** @returns {Promise<void>} */
async function killLeader() {
  await pause();
  if (now.whole?.cluster.level !== "good") await command("mend");
  await command(`kill ${leader()}`);
}

/** @returns {Promise<void>} */
async function bookTwice() {
  await pause();
  await command("step --for 400ms");
  if (serving().length < 2) await command("mend");
  const sessions = serving().slice(0, 2).map((node, at) => ({ do: "sql", session: "AB"[at], node }));
  for (const [at, session] of sessions.entries()) {
    byId(`session-${session.session}`).querySelectorAll("select")[0].value = session.node;
    await act({ ...session, sql: example(at ? "Ben" : "Ada") }, true);
  }
  for (const session of sessions) await act({ ...session, sql: "COMMIT" }, true);
  await step({ message: [] });
}

/** @returns {void} */
function end() {
  byId("tour").hidden = true;
  byId("key-p").focus();
}

/** The title, the text, the button, and what that does. @type {[string, () => string, string, () => Promise<unknown>][]} */
const STOPS = [
  ["Three real nodes", () => "This page runs the real code of a replicated database, on a simulated network. One node leads. What happens when it dies?", "Stop the time, and kill the leader", killLeader],
  ["An election", () => "The node whose timer ends first asks whether it could win. Then it begins a new term, and asks for the vote. Read each message as it travels.", "Show the next message", () => nextMessage([...ELECTION, "entries"])],
  ["A conflict", () => `${leader() ?? "Nobody"} leads now, and two nodes are enough. Ada and Ben each want the last seat, on different nodes. Both commit.`, "Book one seat twice", bookTwice],
  ["Your turn", () => "Ada's commit came first in the log, so Ben's was refused. Now break anything, and go back with the slider. Or try Labs and Find the bug.", "Heal the cluster, and play", async () => [end(), play(), await command("mend")]],
];

let at = 0;
const [head, text, failure] = [el("h2"), el("p", { role: "status" }), el("p", { class: "bad" })];
const next = button("", async () => {
  const from = at;
  [next.ariaDisabled, failure.textContent] = ["true", ""];
  await STOPS[at][3]().then(() => (at = from === 1 ? at : Math.min(from + 1, STOPS.length - 1)), (error) => setText(failure, reason(error)));
  next.ariaDisabled = "false";
  showTour();
}, { id: "tour-next", class: "main" });
byId("tour").append(el("div", { class: "head" }, head, button("Skip the tour", end, { class: "quiet" })), text, failure, next);

/** @returns {void} */
export function showTour() {
  // The learner may use the page's own buttons too.
  if (at === 0 && now.run.actions.length && !leader()) at = 1;
  if (at === 1 && leader()) at = 2;
  setText(head, `${at + 1} of ${STOPS.length}: ${STOPS[at][0]}`);
  setText(text, STOPS[at][1]());
  setText(next, STOPS[at][2]);
}
