// Prints links of the playground as a release makes them, each with what it showed. See docs/internals/releases.md.
//
//   PLAIT=OLD/plait node tests/console/make-links.js > tests/fixtures/releases/COMMIT-links.json
import { execFileSync } from "node:child_process";
import { launch, open, program } from "./cluster.js";
import { linkTo, outcomeOf, runOf, serveNatively } from "./playground.js";

const SECOND = 1e9;
const sql = (session, node, text) => ({ do: "sql", session, node, sql: text });
const spaced = (setup, ...actions) => ({ setup, actions: actions.map((action, at) => [(5 + 5 * at) * SECOND, action]) });
const plan = execFileSync(program, ["chaos", "run", "--seed", "3", "--workload", "transfers", "--print-plan"], { encoding: "utf8" });

const RUNS = {
  "sessions, the cache and files": spaced({ seed: 7 },
    sql("A", "n1", "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, item VARCHAR(20))"),
    sql("A", "n1", "INSERT INTO t (item) VALUES ('tea'), ('café')"),
    { do: "cache", node: "n2", line: "SET cart full" },
    { do: "command", text: "files write var/note hello" },
    { do: "command", text: "kill n1" },
    sql("B", "n3", "SELECT * FROM t"),
    { do: "cache", node: "n3", line: "GET cart" }),
  "faults under load": runOf({ seed: 5 }, [2, "load"], [4, "cut n1"], [6, "heal"], [8, "pause n2"], [9, "resume n2"],
    [10, "slow n1-n3 --delay 30ms"], [11, "clock n2"], [12, "power-off site"], [13, "mend"], [16, "end-load"]),
  "a lab": spaced({ lab: "01-ids" }, { do: "predict", choice: "b" }, ...[1, 2, 3].map((number) => ({ do: "step", number })), { do: "check" }),
  "a plan": runOf({ plan }),
};

const [browser, host] = await Promise.all([launch(), serveNatively()]);
// This page stands still, so it asks its host nothing by itself.
const page = await open(browser, host.address + linkTo({ run: runOf({}), at: 0 }));

const links = { "a seed": "#seed=12", "the beginning of a lab": "#lab=01-ids" };
for (const [name, run] of Object.entries(RUNS)) {
  const at = (run.actions.at(-1)?.[0] ?? 0) + 5 * SECOND;
  links[name] = await page.evaluate(async (place) => (await import("./play/link.js")).encode(place), { run, at });
}

const recorded = [];
for (const [name, link] of Object.entries(links)) recorded.push({ name, link, ...(await outcomeOf(page, link)) });
console.log(JSON.stringify(recorded, null, 1));

host.close();
await browser.close();
