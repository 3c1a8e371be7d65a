// The source of everything that the page shows: the console's stream, or a recording inside the page.
import { byId } from "./dom.js";

const FRAMES_MAX = 240;
const POINTS_MAX = 20000;
const EVENTS_MAX = 2000;
const REQUESTS_MAX = 12000;
const RETRY_MS = 400;
const STAY_EVERY_MS = 30000;

const token = new URLSearchParams(location.search).get("token") ?? "";

/** @type {Recording | null} */
export const recording = JSON.parse(byId("recording").textContent ?? "null");

/** What has arrived so far. `link` is `connecting`, `live`, `lost` or `refused`. */
export const known = {
  link: "connecting",
  /** @type {Hello | null} */ hello: null,
  /** @type {Frame[]} */ frames: [],
  /** @type {Point[]} */ points: [],
  /** @type {Happening[]} */ events: [],
  /** @type {Story[]} */ stories: [],
  /** @type {Job | null} */ job: null,
  /** The buyers' requests that have ended, in the order of their ends. @type {BuyerRequest[]} */ requests: [],
  hasSite: false,
};

/** @param {string} route @returns {string} */
export const address = (route) => `/api/${route}${route.includes("?") ? "&" : "?"}token=${encodeURIComponent(token)}`;

/** The playground answers the console's routes itself. @type {{ answer: ((route: string, body: any) => Promise<any>) | null }} */
export const standIn = { answer: null };

/** Asks the console. A refusal is thrown with its reason. @template T @param {string} route @param {object} [body] @returns {Promise<T>} */
export async function ask(route, body) {
  if (standIn.answer) return standIn.answer(route, body);
  const answer = await fetch(address(route), body && { method: "POST", body: JSON.stringify(body) });
  if (answer.status === 413) throw new Error("This text is too long for the console. Use plait sql.");
  const result = await answer.json();
  if (!answer.ok) throw new Error(`${result.what}: ${result.why}`, { cause: answer.status });
  return result;
}

/** @template T @param {T[]} list @param {T[]} more @param {number} max @returns {void} */
function append(list, more, max) {
  for (const item of more) list.push(item);
  if (!recording) list.splice(0, list.length - max);
}

/** @param {Point[]} points @returns {void} */
function addPoints(points) {
  const last = known.points.at(-1)?.at ?? 0;
  append(known.points, points.filter((point) => point.at > last), POINTS_MAX);
}

/** A stream that is opened again sends the console's whole past. @param {BuyerRequest[]} requests @returns {void} */
function addRequests(requests) {
  const isKnown = (/** @type {BuyerRequest} */ request) => known.requests.at(-1)?.from === request.from && known.requests.at(-1)?.step === request.step;
  append(known.requests, requests.slice(requests.findLastIndex(isKnown) + 1), REQUESTS_MAX);
}

/** @param {SentFrame} sent @returns {void} */
function addFrame(sent) {
  append(known.frames, [/** @type {Frame} */ ({ ...known.frames.at(-1), ...sent })], FRAMES_MAX);
  addPoints([sent.point]);
}

/** The frame of a past moment. @param {number} at @returns {Promise<Frame | null>} */
export async function frameAt(at) {
  const own = known.frames.findLast((frame) => frame.point.at <= at);
  const point = known.points.findLast((one) => one.at <= at);
  if (recording || (own && own.point.at === point?.at)) return own ?? known.frames[0] ?? null;
  /** @type {Frame | null} */
  const past = await ask(`past?at=${at}`).catch(() => null);
  // A console that was restarted has lost its older frames.
  return past && past.point.at <= at + 1000 ? past : (own ?? null);
}

/** Follows the source, and tells `changed` which part of `known` is new. @param {(part: string) => void} changed @returns {void} */
export function follow(changed) {
  if (recording) {
    Object.assign(known, { ...recording, frames: [], link: "recorded" });
    recording.frames.forEach(addFrame);
    return ["hello", "link", "job", "frame"].forEach(changed);
  }
  /** @type {EventSource | null} */
  let stream = null;
  let cursor = "";
  /** @type {Record<string, (data: any, id: string) => unknown>} */
  const takes = {
    hello: (hello) => [(known.hello = hello), addPoints(hello.points), setLink("live")],
    events: (events, id) => [append(known.events, events, EVENTS_MAX), (cursor = id)],
    stories: (stories) => (known.stories = stories),
    job: (job) => (known.job = job),
    site: (hasSite) => (known.hasSite = hasSite),
    requests: addRequests,
    frame: addFrame,
  };
  /** @param {string} link @returns {void} */
  const setLink = (link) => {
    if (known.link === link) return;
    known.link = link;
    changed("link");
  };
  const stay = () => ask("stay", {}).catch((error) => error.cause === 401 && setLink("refused"));
  const open = () => {
    stream?.close();
    // A browser allows only six connections to one host, so a hidden tab gives up its stream.
    if (document.hidden && known.hello) return void stay();
    stream = new EventSource(address(`stream?cursor=${cursor}&after=${known.points.at(-1)?.at ?? 0}`));
    for (const [name, take] of Object.entries(takes)) {
      stream.addEventListener(name, (message) => [take(JSON.parse(message.data), message.lastEventId), changed(name)]);
    }
    stream.addEventListener("error", async () => {
      stream?.close();
      setLink("lost");
      await stay();
      if (known.link !== "refused") setTimeout(open, RETRY_MS);
    });
  };
  document.addEventListener("visibilitychange", open);
  setInterval(() => document.hidden && stay(), STAY_EVERY_MS);
  open();
}
