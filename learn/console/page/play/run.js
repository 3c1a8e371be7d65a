// The run and the moment that the page shows. Everything that moves the time, or adds an action, goes through here in turn.
import { currentView } from "../views.js";
import { known } from "../source.js";
import { Panic, call, errorOf } from "./host.js";
import { encode, shortFingerprint } from "./link.js";

/** Each action has a moment of its own. */
const ACTION_NS = 1000;
const ACTION_CHARS_MAX = 20000;
/** The longest time that one step lets pass, and the longest that an action or a setup gets to finish. */
const STEP_NS_MAX = 3e9;
const FINISH_NS_MAX = 120e9;
const RUN_NS_MAX = 3600e9;
const FRAME_MS = 30;
const WHOLE_EVERY_MS = 200;
const ADDRESS_AFTER_MS = 350;
/** The host keeps the buyers' requests for this long too. */
const REQUESTS_KEPT_MS = 32000;

export const now = {
  /** @type {Run} */ run: { setup: {}, actions: [] },
  at: 0,
  /** The latest moment that this branch has reached. */
  end: 0,
  speed: 1,
  isPlaying: false,
  /** @type {Moment | null} */ moment: null,
  /** @type {Whole | null} */ whole: null,
};

/** The page's listeners. */
export const hears = {
  /** @type {(moment: Moment, hasJumped: boolean) => void} */ moment: () => {},
  /** @type {(text: string) => void} */ note: () => {},
  /** The lessons and the tour name their own moments. @type {() => string | null} */ shortAddress: () => null,
  /** `place` repeats it. @type {(error: unknown, place?: Place) => unknown} */ trouble: () => null,
};

/** Those who wait for an action, by its time. @type {Map<number, (result: Outcome) => void>} */
const waiting = new Map();
/** The moments from which steps and actions began. @type {number[]} */
let stops = [];
/** @type {Promise<unknown>} */
let turn = Promise.resolve();
let addressTimer = 0;
let addressWrites = 0;

/** @template T @param {() => Promise<T>} work @returns {Promise<T>} */
export function inTurn(work) {
  const result = turn.then(work);
  turn = result.catch(() => {});
  return result;
}

/** @param {() => Promise<unknown>} work @returns {Promise<unknown>} */
const move = (work) => inTurn(work).catch((error) => {
  now.isPlaying = false;
  if (!(error instanceof Panic)) hears.trouble(error);
});

/** Puts the present moment into the address bar. @returns {Promise<void>} */
export async function writeAddress() {
  clearTimeout(addressTimer);
  const place = { run: now.run, at: now.at, fingerprint: shortFingerprint(now.moment), view: currentView() };
  const write = ++addressWrites;
  const address = hears.shortAddress() ?? (await encode(place));
  // Encoding takes a while, and a later address may have been written meanwhile.
  if (write === addressWrites) history.replaceState(null, "", address);
}

/** Browsers limit how often the address may change. @returns {void} */
function writeAddressSoon() {
  clearTimeout(addressTimer);
  addressTimer = setTimeout(() => writeAddress().catch((error) => hears.note(error.message)), ADDRESS_AFTER_MS);
}

/** Opens another run. The browser's Back returns to this one. @param {string} hash @returns {Promise<never>} */
export async function leaveFor(hash) {
  clearTimeout(addressTimer);
  if (now.run.actions.length && now.moment) await writeAddress().catch(() => {});
  history.pushState(null, "", hash);
  location.reload();
  return new Promise(() => {});
}

/** The moment holds the requests that have ended since `sinceMs`. @param {Moment} moment @param {number} sinceMs @returns {void} */
function keepRequests({ shop, at }, sinceMs) {
  const isKept = (/** @type {BuyerRequest} */ { to }) => to !== null && to < sinceMs && to > at / 1e6 - REQUESTS_KEPT_MS;
  known.requests = [...known.requests.filter(isKept), ...(shop?.ended ?? [])];
}

/** @param {number} to @param {Stop} stop @param {{ from?: number, brief?: boolean, jumps?: boolean }} how @returns {Promise<void>} */
async function go(to, stop, { from = now.at, brief = false, jumps = false } = {}) {
  const run = JSON.stringify(now.run);
  const sinceMs = jumps ? 0 : Math.floor(now.moment?.shop?.buyers.at ?? 0);
  /** @type {Moment & PlayAnswer} */
  let moment;
  for (let slices = 0; ; slices++) {
    moment = await call({ do: "go", run, from, to, stop, brief, since: sinceMs * 1e6 }).catch((error) => {
      if (error instanceof Panic) [now.isPlaying] = [false, hears.trouble(error, { run: now.run, at: to })];
      throw error;
    });
    if (slices > 3) hears.note(moment.reached === undefined ? "" : `the nodes are at work: ${Math.floor(moment.reached / 1e9)} s`);
    if (moment.reached === undefined) break;
    from = Math.max(from, moment.reached);
  }
  keepRequests(moment, sinceMs);
  Object.assign(now, { moment, at: moment.at, end: Math.max(now.end, moment.at), whole: moment.whole ?? now.whole });
  now.isPlaying &&= !moment.is_over;
  hears.moment(moment, jumps);
  for (const [at, done] of moment.whole ? waiting : []) {
    const why = moment.is_over ? "the run has ended" : at > moment.at && "the time has gone back";
    const result = moment.whole?.deeds.find((deed) => deed.at === at)?.result ?? (why && { failure: { what: "no answer has come", why, next: [] } });
    if (result && waiting.delete(at)) done(result);
  }
}

/** @param {Place} place @returns {Promise<void>} */
export const open = ({ run, at }) => inTurn(async () => {
  Object.assign(now, { run, at: 0, end: 0 });
  await go(at ?? FINISH_NS_MAX, at === undefined ? "done" : "never", { jumps: true });
  now.end = Math.max(now.at, run.actions.at(-1)?.[0] ?? 0);
});

/**
 * Adds an action now, in place of all later ones, and waits for its result. With `finishes`, a time that stands still
 * goes on until then.
 * @param {Action} action @param {boolean} finishes @returns {Promise<Outcome>}
 */
export const act = (action, finishes = false) => new Promise((done, fail) => inTurn(async () => {
  if (now.moment?.is_over) throw new Error("This run has ended. Go back, or begin a new one.");
  if (JSON.stringify(action).length > ACTION_CHARS_MAX) throw new Error("This text is too long: the playground takes 20,000 characters at once.");
  const [old, at] = [now.run, now.at + ACTION_NS];
  const past = old.actions.filter(([time]) => time <= now.at);
  if (past.length < old.actions.length) {
    await writeAddress().then(() => history.pushState(null, ""), () => {});
    hears.note("This is a new branch. Your browser's Back returns to the old one.");
  }
  stops.push(now.at);
  [now.run, now.end] = [{ ...old, actions: [...past, [at, action]] }, at];
  waiting.set(at, (result) => (result.failure ? fail(errorOf(result.failure)) : done(result)));
  await (finishes && !now.isPlaying ? go(at + FINISH_NS_MAX, "done", { from: at }) : go(at, "never")).catch((error) => {
    now.run = old;
    throw error;
  });
  writeAddressSoon();
}).catch(fail));

/** @param {Stop} stop @param {number} nsMax @returns {Promise<unknown>} */
export function step(stop, nsMax = STEP_NS_MAX) {
  now.isPlaying = false;
  return move(async () => {
    const to = now.at + nsMax;
    stops.push(now.at);
    await go(to, stop);
    hears.note(now.at === to ? "Nothing of that kind came in 3 s." : "");
    writeAddressSoon();
  });
}

/** Finishes the scenario's current line, however long it waits. @returns {Promise<unknown>} */
export const nextLine = () => step("line", RUN_NS_MAX);

/** `where` is asked when its turn has come, so a slider that has moved on meanwhile costs nothing. @param {() => number} where @returns {Promise<unknown>} */
export function travel(where) {
  now.isPlaying = false;
  return move(async () => {
    const to = where();
    stops = stops.filter((at) => at < to);
    await go(to, "never", { jumps: to !== now.at });
    writeAddressSoon();
  });
}

/** Undoes the last step or action. After playing, it goes back one message. @returns {Promise<unknown>} */
export const back = () => travel(() => stops.findLast((at) => at < now.at) ?? now.moment?.messages.find(({ sent }) => sent < now.at)?.sent ?? 0);

export const pause = () => travel(() => now.at);

let playing = 0;

/** Lets the time run until something stops it. A slow machine or a hidden tab slows it down. @returns {Promise<void>} */
export async function play() {
  const mine = ++playing;
  now.isPlaying = true;
  hears.note("");
  for (let [last, lastWhole] = [performance.now(), 0]; now.isPlaying && mine === playing;) {
    await new Promise(requestAnimationFrame);
    const time = performance.now();
    if (time - last < FRAME_MS) continue;
    const [ns, brief] = [Math.round(Math.min(time - last, 500) * 1e6 * now.speed), time - lastWhole < WHOLE_EVERY_MS];
    [last, lastWhole] = [time, brief ? lastWhole : time];
    await move(async () => now.isPlaying && [(stops = []), await go(now.at + ns, "never", { brief })]);
  }
}
