// Walks through the tour, and checks each step's claims against the nodes' state and against what the page shows.
import assert from "node:assert/strict";
import { frameAt } from "./playground.js";

const NODES = ["n1", "n2", "n3"];

// Runs in the page.
async function readPage() {
  const { now } = await import("./play/run.js");
  const visible = (selector, within = document) => [...within.querySelectorAll(selector)].filter((one) => one.checkVisibility());
  const texts = (selector) => visible(selector).map((one) => one.textContent);
  const each = (read) => Object.fromEntries(["n1", "n2", "n3"].map((name, at) => [name, read(name, at)]));
  return {
    run: now.run, at: now.at, whole: now.whole, messages: now.moment.messages,
    nodes: each((_, at) => ({ ...now.moment.insides[at], ...now.whole.cluster.nodes[at], term: now.moment.insides[at].term })),
    title: texts("#tour h2")[0], word: texts("#tour dfn")[0], real: texts("#tour-real")[0],
    words: texts("#tour-meaning, #tour-text").join(" "),
    requests: each((name) => texts(`#requests .${name} .request`)),
    newest: each((name) => visible(`#entries tr:last-child .${name} .entry > *`).map((one) => one.textContent)),
    banner: texts("#sentence")[0], conflict: texts("#conflict p")[0],
    flight: texts("#flight p")[0], marked: texts(".marked"),
    controls: visible("button, a, input, select, textarea, summary, [tabindex='0']").length,
  };
}

const last = (node) => node.entries.at(-1)[0];
const leaders = ({ nodes }) => NODES.filter((name) => nodes[name].role === "leader");
const eventAt = ({ whole }, name) => whole.events.findLast((event) => event.name === name);
const says = (state, text) => assert.ok(state.words.includes(text), `"${text}" is not in: ${state.words}`);

function assertEqualLogs({ nodes }, names = NODES) {
  for (const name of names) assert.deepEqual([nodes[name].entries, nodes[name].contents], [nodes[names[0]].entries, nodes[names[0]].contents], name);
}

// Each entry checks one step. `before` has the states of the earlier steps by their words. `then` plays the run on for
// five seconds with more commands, apart from the page, and returns their results.
const CLAIMS = {
  node({ nodes, controls, requests }) {
    assert.deepEqual(Object.values(requests).flat(), Array(3).fill("A buyer asks for lamps ✓ 1 left"));
    for (const node of Object.values(nodes)) assert.deepEqual([node.database.works, node.cache.works, node.files.works], [true, true, true]);
    assert.ok(controls <= 12, `${controls} controls`);
  },
  log(state) {
    assertEqualLogs(state);
    const { contents, applied } = state.nodes.n1;
    for (const text of ["create orders", "create stock", "stock + (1, lamp, 1, NULL)", "ids for n2"]) assert.ok(contents.includes(text), `${text} in ${contents}`);
    assert.equal(applied, last(state.nodes.n1));
  },
  leader(state, before) {
    assert.deepEqual(leaders(state), ["n1"]);
    assert.match(state.flight, /^n2 to n1: /);
    assert.deepEqual(state.requests.n2, ["Eva orders tea waiting…"]);
    assert.equal(last(state.nodes.n1), last(before.log.nodes.n1));
  },
  sync({ nodes, newest, flight, requests }) {
    assert.deepEqual(newest, { n1: ["orders + (2, tea)", "on disk"], n2: [], n3: [] });
    assert.deepEqual(NODES.map((name) => nodes[name].synced === last(nodes.n1)), [true, false, false]);
    assert.ok(nodes.n1.committed < last(nodes.n1));
    assert.match(flight, /^n1 to n[23]: /);
    assert.deepEqual(requests.n2, ["Eva orders tea waiting…"]);
  },
  async committed({ nodes, newest }, _, then) {
    assert.deepEqual(newest.n1, ["orders + (2, tea)", "✓ committed"]);
    assert.equal(nodes.n1.committed, last(nodes.n1));
    assert.ok(NODES.filter((name) => nodes[name].synced === last(nodes.n1)).length >= 2);
    for (const [lost, asked] of [["n1", "n2"], ["n2", "n3"], ["n3", "n1"]]) {
      const [, read] = await then(`power-off ${lost}`, `sql ${asked} -e 'SELECT item FROM orders'`);
      assert.deepEqual(read.results[0].rows, [["tea"]], `without ${lost}`);
    }
  },
  apply({ whole, requests }) {
    const { stages, answered } = whole.log.writes.findLast(({ what }) => what === "1 row of orders");
    for (const [, , , applied] of stages) assert.ok(applied <= answered, `${applied} after ${answered}`);
    assert.deepEqual([requests.n2, requests.n3], [["Eva orders tea ✓ done"], ["Eva looks ✓ 1 order"]]);
  },
  id(state) {
    const { requests } = state;
    const ids = NODES.map((name) => requests[name].map((text) => Number(text.match(/✓ id (\d+)$/)[1])));
    assert.deepEqual(ids.map((own) => own.map((id) => id % 3)), [[1, 1], [2, 2], [0, 0]]);
    assert.deepEqual(ids.map(([first, second]) => second - first), [3, 3, 3]);
    assert.ok(Math.max(...ids.flat()) > 7, "seven orders without a gap");
    says(state, `That was ${ids[1][1]}, so n3 skips to ${ids[2].join(" and ")}`);
  },
  transaction({ nodes, requests }, before) {
    assert.deepEqual([requests.n1, requests.n2], [["Ada takes the lamp ✓ 1 left"], ["Ben takes the lamp ✓ 1 left"]]);
    for (const name of NODES) assert.equal(last(nodes[name]), last(before.id.nodes[name]));
  },
  certification(state) {
    assert.match(state.conflict, new RegExp(`before entry ${last(state.nodes.n1) - 1} \\(seqno \\d+\\) changed it`));
    assertEqualLogs(state);
    assert.deepEqual(state.nodes.n1.contents.slice(-2), ["stock 1 → 0, Ada", "stock 1 → 0, Ben"]);
    for (const name of NODES) assert.deepEqual(state.newest[name], ["stock 1 → 0, Ben", "✕ refused"]);
    assert.deepEqual(Object.values(state.requests), [["Ada pays ✓ done"], ["Ben pays ✕ error 1213"], ["The lamp's buyer ✓ Ada"]]);
  },
  timer(state, before) {
    assert.doesNotMatch(state.banner, /lease/);
    const { n1, n2, n3 } = state.nodes;
    assert.deepEqual([n1.word, state.whole.cluster.level, leaders(state)], ["killed", "down", []]);
    for (const node of [n2, n3]) assert.ok(node.timer[0] < before.certification.nodes[node.name].timer[0] - 100, `the timer of ${node.name} is not cut short`);
    assert.notEqual(n2.timer[0], n3.timer[0]);
    says(state, `The timer of ${n2.timer[0] < n3.timer[0] ? "n2" : "n3"} ends first`);
  },
  term(state, before) {
    const [candidate, voter] = state.flight.match(/^(n\d) to (n\d): /).slice(1);
    const { role, term, vote } = state.nodes[candidate];
    assert.deepEqual([role, term, vote], ["candidate", 2, candidate]);
    says(state, `${candidate} has made sure that it could win`);
    says(state, `asks ${voter} for its vote`);
    says(before.timer, `The timer of ${candidate} ends first`);
    assert.equal(state.newest[candidate][1], "t1");
    assert.ok(state.messages.some(({ from, says }) => from === voter && says[0][0] === "pre-vote-answer"));

    // It has asked when the timer of the step before said that it would.
    const asked = state.messages.findLast(({ says }) => says[0][0] === "pre-vote").sent;
    assert.ok(Math.abs((asked - before.timer.at) / 1e6 - before.timer.nodes[candidate].timer[0]) <= 2);
  },
  majority(state) {
    const [winner] = leaders(state);
    says(state, `${winner} has two votes, and leads term 2`);
    for (const name of ["n2", "n3"]) {
      assert.deepEqual([state.nodes[name].vote, state.nodes[name].term, state.newest[name][1]], [winner, 2, "t2"]);
    }
    assert.match(state.requests[winner][0], /✓ id \d+$/);
    assert.ok(Object.values(state.requests).flat().includes("Eva looks ✓ 8 orders"));
    assert.ok(state.at / 1e6 - eventAt(state, "killed").at < 1000);
    assert.ok(state.nodes.n1.entries.every(([, term]) => term === 1));
  },
  "catch up"(state) {
    assertEqualLogs(state);
    assert.deepEqual([state.nodes.n1.role, state.requests.n1], ["follower", ["Eva looks ✓ 8 orders"]]);
    says(state, `It follows ${leaders(state)}`);
  },
  lease(state) {
    const [winner] = leaders(state);
    const alone = Object.values(state.nodes).find((node) => node.cut_off);
    says(state, `A partition isolates ${alone.name}`);
    assert.deepEqual([alone.process, alone.lease, state.nodes.n1.lease[1]], ["running", null, 300]);
    assert.ok(last(alone) < last(state.nodes[winner]));
    assert.match(state.requests[winner][0], /✓ id \d+$/);
    assert.match(state.requests[alone.name][0], /✕/);
  },
  primary(state) {
    const [winner] = leaders(state);
    says(state, `${winner} is the primary`);
    assert.equal(state.whole.cluster.level, "good");
    assert.deepEqual(NODES.filter((name) => state.nodes[name].cache.text.startsWith("primary")), [winner]);
    for (const name of NODES) assert.deepEqual(state.newest[name], ["key cart = jam", "t2", "✓ committed"]);
  },
  failover(state, before) {
    const [[old], [heir]] = [leaders(before.primary), leaders(state)];
    says(state, `${old} is killed. ${heir} wins the next election`);
    assert.equal(state.nodes[old].word, "killed");
    assert.match(state.nodes[heir].cache.text, /^primary/);
    assert.deepEqual(state.requests[heir], ["Eva's cart ✓ jam"]);
  },
  "shared directory"({ requests, nodes, whole }) {
    assert.equal(whole.cluster.level, "good");
    assert.deepEqual(Object.values(requests), [["Save offer.txt ✓ done"], ["Read offer.txt ✓ Free tea"], ["Read offer.txt ✓ Free tea"]]);
    assert.ok(nodes.n1.contents.includes("name it offer.txt"), String(nodes.n1.contents));
  },
  async fault(state, _, then) {
    assertEqualLogs(state);
    assert.deepEqual(state.whole.violations, []);
    const reads = await then(...NODES.map((name) => `sql ${name} -e 'SELECT * FROM orders'`));
    assert.equal(reads[0].results[0].rows.length, 9);
    for (const read of reads) assert.deepEqual(read.results[0].rows, reads[0].results[0].rows);
  },
};

const waitForStep = (page) => page.waitForSelector("#tour-next[aria-disabled=false]");

// Presses Enter on the button Next until the last step. `atEach` gets the number of each step.
export async function walkTour(page, atEach = async () => {}) {
  const before = {};
  await page.focus("#tour-next");

  for (const [at, [word, check]] of Object.entries(CLAIMS).entries()) {
    if (at > 0) await page.keyboard.press("Enter");
    await waitForStep(page);
    const state = await page.evaluate(readPage);
    const then = async (...commands) => {
      const actions = commands.map((text, n) => [state.at + 1000 + n * 1.5e9, { do: "command", text }]);
      const { whole } = await frameAt(page, { ...state.run, actions: [...state.run.actions, ...actions] }, state.at + 5e9);
      return whole.deeds.slice(-commands.length).map(({ result }) => result);
    };

    assert.ok(state.title.startsWith(`${at + 1} of ${Object.keys(CLAIMS).length}:`), state.title);
    assert.equal(state.word.toLowerCase(), word);
    assert.match(state.real, /^The real service: ([^.]|\.\d)+\.$/);
    assert.ok(state.marked.length > 0, `step ${at + 1} marks nothing`);
    for (const earlier of Object.values(before)) assert.doesNotMatch(earlier.words, new RegExp(`\\b${word}`, "i"), `"${word}" is used before its step`);
    await check(state, before, then);

    before[word] = state;
    await atEach(at + 1);
  }
}
