// The chart of what clients saw. Each dot is an order, at the time of its answer, and as high as it took long.
// Without buyers, the dots are the answers to another load, or the health checks.
import { clock, count, draw, el, fill, seconds, setText } from "./dom.js";
import { SHAPES } from "./dots.js";
import { CHART_LEFT, faultBands } from "./timeline.js";

const OUTCOMES = /** @type {const} */ (["acknowledged", "refused", "unknown"]);
/** The durations that the chart spans, and those that get a line. */
const [FASTEST_MS, SLOWEST_MS] = [0.5, 12000];
/** @type {[number, string][]} */
const DURATION_LINES = [[1, "1 ms"], [100, "100 ms"], [10000, "10 s"]];
const [PLOT_TOP, AXIS_HEIGHT] = [19, 15];
/** A pause gets its words if it is at least this share of the longest one in sight, and they have room. */
const NAMED_SHARE = 0.5;
const PAUSE_LABEL_PIXELS = 135;
const LABEL_PIXELS = 20;

/** The buyers have the chart until they leave it, or another load comes. @param {Scene} scene @param {number} from @returns {Buyers | null} */
function buyersInSight({ shop, points }, from) {
  const isOfOtherLoad = (/** @type {Point} */ { at, clients }) =>
    at > (shop?.buyers.at ?? 0) && clients && !["orders", "pages", "health-check"].includes(clients.witness);
  return shop && shop.buyers.at >= from && !(shop.has_ended && points.findLast(isOfOtherLoad)) ? shop.buyers : null;
}

/** @param {Scene} scene @param {Buyers | null} buyers @param {number} from @param {number} to @returns {Answered[]} */
function answersOf({ requests, points }, buyers, from, to) {
  if (buyers) {
    return requests.filter((request) => request.step === buyers.subject && (request.to ?? 0) >= Math.max(from, buyers.began) && (request.to ?? 0) <= to)
      .map((request) => ({ at: request.to ?? 0, ms: (request.to ?? 0) - request.from, outcome: request.outcome ?? "", request }));
  }

  return points.flatMap(({ at, clients }) => {
    if (!clients || at < from || at > to) return [];
    return OUTCOMES.filter((outcome) => clients.counts[outcome]).map((outcome) => ({ at, ms: clients.slowest_us / 1000, outcome, request: null }));
  });
}

/** @param {Scene} scene @param {Buyers | null} buyers @param {number} from @returns {Pause[]} */
function pausesOf({ points }, buyers, from) {
  if (buyers) {
    const { pauses, paused_since: since, at } = buyers;
    return [...pauses, ...(since === null ? [] : [{ from: since, to: at }])].filter((pause) => pause.to > from);
  }

  // Another load reports a pause again and again while it grows.
  /** @type {Map<number, Pause>} */
  const byStart = new Map();
  for (const [start, end] of points.flatMap(({ at, clients }) => (at >= from && clients?.pause_us ? [clients.pause_us] : []))) {
    if (end - start > 250000) byStart.set(start, { from: start / 1000, to: end / 1000 });
  }
  return [...byStart.values()];
}

/** @param {Scene} scene @param {Buyers | null} buyers @param {number} from @returns {{ title: string, hint: string, counts: OutcomeCounts | null, noun: string }} */
function subjectOf({ points }, buyers, from) {
  if (buyers) {
    const { subject, counts, sample } = buyers;
    const drawn = sample > 1 ? `The dots are 1 of ${sample} ${subject}s, and each that failed.` : `Each dot is one ${subject}.`;
    return { title: "What buyers saw", hint: `${drawn} Click one.`, counts: counts[subject], noun: subject };
  }

  const newest = points.findLast(({ at, clients }) => at >= from && clients)?.clients;
  if (!newest) return { title: "What clients saw", hint: "Nobody has asked. Start the buyers.", counts: null, noun: "" };
  if (newest.witness === "health-check") return { title: "What the health check saw", hint: "No load runs. Each dot is one test write.", counts: null, noun: "write" };
  return { title: "What the load saw", hint: "Each dot is the slowest answer of its moment.", counts: null, noun: "write" };
}

/**
 * @param {Pause[]} pauses @param {string} noun @param {(at: number) => number} x
 * @param {{ foot: number, width: number, usual: number }} plot `usual` is the height of most dots, which the words avoid.
 * @returns {SVGElement[]}
 */
function pauseMarks(pauses, noun, x, { foot, width, usual }) {
  const besideDots = usual + LABEL_PIXELS < foot ? usual + LABEL_PIXELS : usual - LABEL_PIXELS / 2;
  const length = (/** @type {Pause} */ pause) => pause.to - pause.from;
  const longestFirst = pauses.toSorted((a, b) => length(b) - length(a));
  /** @type {number[]} */
  const labelled = [];

  return longestFirst.flatMap((pause) => {
    const [left, right] = [x(pause.from), x(pause.to)];
    const bracket = draw("path", { class: "pause", d: `M${left} ${foot - 9}v6H${right}v-6`, "data-ms": length(pause) });
    const isNamed = length(pause) >= NAMED_SHARE * length(longestFirst[0]) && labelled.every((other) => Math.abs(other - left) > 2 * PAUSE_LABEL_PIXELS);
    if (!isNamed) return [bracket];

    labelled.push(left);
    const fitsLeft = left - CHART_LEFT > PAUSE_LABEL_PIXELS;
    const place = right - left > PAUSE_LABEL_PIXELS || (!fitsLeft && right + PAUSE_LABEL_PIXELS > width)
      ? { x: (left + right) / 2, y: foot - 9, "text-anchor": "middle" }
      : { x: fitsLeft ? left - 6 : right + 10, y: besideDots, "text-anchor": fitsLeft ? "end" : "start" };
    return [bracket, draw("text", { class: "pause-name", ...place }, `no ${noun} for ${seconds(length(pause))}`)];
  });
}

/**
 * Makes a chart in `container`. `choose` gets the request that the user picks.
 * @param {HTMLElement} container @param {(request: BuyerRequest) => void} choose
 * @returns {(scene: Scene, view: ChartView) => void}
 */
export function makeSeenChart(container, choose) {
  const [title, hint] = [el("h2"), el("span", { class: "hint" })];
  const figures = OUTCOMES.map((outcome) => el("b", { "data-count": outcome }));
  const key = (/** @type {string} */ outcome) => draw("svg", { class: "outcome-key", viewBox: "-7 -7 14 14", "aria-hidden": "true" },
    draw("path", { class: `answer ${outcome}`, d: outcome === "acknowledged" ? "M0 0h0" : `M0 0${SHAPES[outcome]}` }));
  const plot = el("div", { class: "plot", tabindex: 0, role: "group", "aria-label": "The answers over time. The left and right arrow keys choose a request." });
  container.append(el("div", { class: "head" }, title,
    el("p", { class: "legend" }, ...OUTCOMES.map((outcome, at) => el("span", {}, key(outcome), `${outcome} `, figures[at])), hint)), plot);

  /** @type {{ request: BuyerRequest, place: XY }[]} */
  let targets = [];
  /** @type {BuyerRequest | null} */
  let picked = null;

  plot.addEventListener("pointerdown", ({ clientX, clientY }) => {
    const origin = plot.getBoundingClientRect();
    const distance = (/** @type {{ place: XY }} */ { place }) => Math.hypot(place[0] + origin.left - clientX, place[1] + origin.top - clientY);
    const [nearest] = targets.toSorted((a, b) => distance(a) - distance(b));
    if (nearest) choose(nearest.request);
  });
  plot.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!step || !targets.length) return;
    event.preventDefault();
    const at = targets.findIndex(({ request }) => request.from === picked?.from);
    choose(targets[at < 0 ? targets.length - 1 : Math.min(Math.max(at + step, 0), targets.length - 1)].request);
  });

  return (scene, { from, to, cursor, chosen, name }) => {
    const [width, height] = [plot.clientWidth, plot.clientHeight];
    if (!width) return;

    const foot = height - AXIS_HEIGHT;
    const x = (/** @type {number} */ at) => +(CHART_LEFT + ((Math.min(Math.max(at, from), to) - from) / (to - from)) * (width - CHART_LEFT)).toFixed(1);
    const share = (/** @type {number} */ ms) => Math.log(Math.min(Math.max(ms, FASTEST_MS), SLOWEST_MS) / FASTEST_MS) / Math.log(SLOWEST_MS / FASTEST_MS);
    const y = (/** @type {number} */ ms) => +(foot - 3 - share(ms) * (foot - 3 - PLOT_TOP)).toFixed(1);

    const buyers = buyersInSight(scene, from);
    const subject = subjectOf(scene, buyers, from);
    setText(title, name ?? subject.title);
    setText(hint, name ? "" : subject.hint);
    OUTCOMES.forEach((outcome, at) => setText(figures[at], subject.counts ? count(subject.counts[outcome]) : ""));

    const answers = answersOf(scene, buyers, from, to);
    picked = chosen;
    targets = answers.flatMap(({ request, at, ms }) => (request ? [{ request, place: /** @type {XY} */ ([x(at), y(ms)]) }] : []));
    const dots = OUTCOMES.map((outcome) => draw("path", {
      class: `answer ${outcome}`,
      d: answers.filter((answer) => answer.outcome === outcome).map(({ at, ms }) => `M${x(at)} ${y(ms)}${SHAPES[outcome] ?? "h0"}`).join(""),
    }));
    const usual = y(answers.map(({ ms }) => ms).sort((a, b) => a - b)[answers.length >> 1] ?? FASTEST_MS);
    const ring = targets.find(({ request }) => request.from === chosen?.from && request.visit === chosen.visit)?.place;

    const lines = DURATION_LINES.flatMap(([ms, text]) => [
      draw("line", { class: "grid minor", x1: CHART_LEFT, x2: width, y1: y(ms), y2: y(ms) }),
      draw("text", { x: CHART_LEFT - 6, y: y(ms) + 4, "text-anchor": "end" }, text)]);
    fill(plot, draw("svg", { width, height, "aria-hidden": "true", "data-from": from, "data-to": to },
      ...faultBands(scene.stories, from, to, x, foot), ...lines, draw("line", { class: "grid", x1: CHART_LEFT, x2: width, y1: foot, y2: foot }),
      ...dots, ...pauseMarks(pausesOf(scene, buyers, from), subject.noun, x, { foot, width, usual }),
      ring ? draw("circle", { class: "ring", cx: ring[0], cy: ring[1], r: 8 }) : null,
      cursor !== null && draw("rect", { class: "future", x: x(cursor), width: width + 4 - x(cursor), y: 0, height: foot - 1 }),
      cursor !== null && draw("line", { class: "cursor", x1: x(cursor), x2: x(cursor), y1: 0, y2: foot }),
      draw("text", { x: CHART_LEFT, y: height - 2 }, clock(from)), draw("text", { x: width, y: height - 2, "text-anchor": "end" }, clock(to))));
  };
}
