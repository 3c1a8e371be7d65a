// The throughput and latency of Plait's own log over time, with faults as bands and elections as ticks.
import { byId, clock, count, draw, fill, setText, took } from "./dom.js";
import { known } from "./source.js";

/** Two points that are further apart were not joined by a watch, in milliseconds. */
const JOINED_MS = 3000;
/** The width of the labels, in pixels. The margin of the slider in style.css matches it. */
export const CHART_LEFT = 58;
/** A narrower chart has room for a time only at its ends. */
const LABELLED_WIDTH = 480;
/** The events of deploys, with their labels. @type {Record<string, string>} */
const DEPLOY_WORDS = { deploy_begun: "", deployed: "deployed", deploy_failed: "failed", rolled_back: "rolled back" };
const [RATE_TOP, RATE_FOOT, LATENCY_TOP, LATENCY_FOOT] = [16, 54, 68, 98];

/** The next round number. The steps are small, so that a curve fills its chart. @param {number} n @returns {number} */
function roundUp(n) {
  const unit = 10 ** Math.floor(Math.log10(n));
  return unit * ([1, 1.2, 1.5, 2, 2.5, 3, 4, 5, 6, 8].find((factor) => factor * unit >= n) ?? 10);
}

/** Splits points where nobody watched, or where `has` is false. @param {Point[]} points @param {(point: Point) => unknown} has @returns {Point[][]} */
function runsOf(points, has) {
  /** @type {Point[][]} */
  const runs = [];
  const joined = Math.max(JOINED_MS, ((points.at(-1)?.at ?? 0) - (points[0]?.at ?? 0)) / 300);
  points.forEach((point, at) => {
    if (!has(point)) return;
    const before = points[at - 1];
    if (before && has(before) && point.at - before.at < joined) runs[runs.length - 1].push(point);
    else runs.push([point]);
  });
  return runs;
}

/** A band and a name for each fault in sight. @param {Story[]} stories @param {number} from @param {number} to @param {(at: number) => number} x @param {number} height @returns {SVGElement[]} */
export function faultBands(stories, from, to, x, height) {
  const faults = stories.filter((story) => story.from_us / 1000 < to && (story.to_us ?? Infinity) / 1000 > from);
  return faults.flatMap((story, at) => {
    const [left, right] = [x(story.from_us / 1000), x((story.to_us ?? Infinity) / 1000)];
    const room = Math.floor((x((faults[at + 1]?.from_us ?? Infinity) / 1000) - left - 6) / 7);
    const name = story.title.length <= room ? story.title : room > 8 ? `${story.title.slice(0, room - 1)}…` : "";
    return [draw("rect", { class: "band", x: left, width: Math.max(right - left, 2), y: 0, height }, draw("title", {}, story.title)),
      draw("text", { class: "band-name", x: left + 3, y: 11 }, name)];
  });
}

/** @param {number} from @param {number} to @param {Point} now The point of the moment that the page shows. @param {number | null} cursor @returns {void} */
export function showTimeline(from, to, now, cursor) {
  const width = byId("charts").clientWidth;
  if (!width) return;
  const x = (/** @type {number} */ at) => +(CHART_LEFT + ((Math.min(Math.max(at, from), to) - from) / (to - from)) * (width - CHART_LEFT)).toFixed(1);
  const points = known.points.filter((point) => point.at >= from && point.at <= to);
  const sum = (/** @type {Point} */ point, /** @type {number} */ n) => point.rates.slice(0, n).reduce((a, b) => a + b, 0);
  const rateMax = roundUp(points.reduce((max, point) => Math.max(max, sum(point, 3)), 10));
  const slowMax = roundUp(points.reduce((max, point) => Math.max(max, point.latency?.[1] ?? 0), 10));
  const rateY = (/** @type {number} */ rate) => (RATE_FOOT - (rate / rateMax) * (RATE_FOOT - RATE_TOP)).toFixed(1);
  const latencyY = (/** @type {number} */ ms) => (LATENCY_FOOT - (Math.log1p(ms) / Math.log1p(slowMax)) * (LATENCY_FOOT - LATENCY_TOP)).toFixed(1);
  const areas = ["files", "cache", "database"].map((service, at) => draw("path", {
    class: `area ${service}`,
    d: runsOf(points, () => true).map((run) =>
      `M${x(run[0].at)} ${RATE_FOOT}${run.map((point) => `L${x(point.at)} ${rateY(sum(point, 3 - at))}`).join("")}V${RATE_FOOT}Z`).join(""),
  }));
  const lines = ["median", "slowest"].map((name, at) => draw("path", {
    class: name,
    d: runsOf(points, (point) => point.latency).map((run) => `M${run.map((point) => `${x(point.at)} ${latencyY(point.latency?.[at] ?? 0)}`).join("L")}h0.1`).join(""),
  }));
  const bands = faultBands(known.stories, from, to, x, LATENCY_FOOT);
  const elections = known.events.filter((event) => event.name === "elected" && event.at >= from && event.at <= to).map((event) =>
    draw("line", { class: `elected ${event.who}`, x1: x(event.at), x2: x(event.at), y1: RATE_FOOT - 8, y2: LATENCY_TOP }, draw("title", {}, `${event.who} ${event.text}`)));
  const deploys = known.events.filter((event) => event.name in DEPLOY_WORDS && event.at >= from && event.at <= to).flatMap((event) => [
    draw("line", { class: `deploy ${event.name}`, x1: x(event.at), x2: x(event.at), y1: RATE_TOP, y2: LATENCY_FOOT }, draw("title", {}, `The ${event.who} ${event.text}`)),
    draw("text", { x: x(event.at), y: RATE_TOP - 4, "text-anchor": "end" }, DEPLOY_WORDS[event.name])]);
  const levels = [RATE_TOP, (RATE_TOP + RATE_FOOT) / 2, LATENCY_TOP].map((y) => draw("line", { class: "grid minor", x1: CHART_LEFT, x2: width, y1: y, y2: y }));
  const times = [1, 2, 3].map((quarter) => from + ((to - from) * quarter) / 4).flatMap((at) => [
    draw("line", { class: "grid minor", x1: x(at), x2: x(at), y1: RATE_TOP, y2: LATENCY_FOOT }),
    width > LABELLED_WIDTH && draw("text", { x: x(at), y: 110, "text-anchor": "middle" }, clock(at))]);
  /** A chart has its name inside, and the value of its top line on the left. @type {(top: number, name: string, max: string) => SVGElement[]} */
  const labels = (top, name, max) => [
    draw("text", { class: "chart-name", x: CHART_LEFT + 4, y: top + 12 }, name), draw("text", { x: CHART_LEFT - 6, y: top + 4, "text-anchor": "end" }, max)];
  fill(byId("charts"), draw("svg", { viewBox: `0 0 ${width} 112`, role: "img", "aria-label": `Writes a second and time of commits, with ${bands.length / 2} faults` },
    ...bands, ...levels, ...times, ...[RATE_FOOT, LATENCY_FOOT].map((y) => draw("line", { class: "grid", x1: CHART_LEFT, x2: width, y1: y, y2: y })),
    ...areas, ...lines, ...elections, ...deploys, cursor !== null && draw("line", { class: "cursor", x1: x(cursor), x2: x(cursor), y1: 0, y2: LATENCY_FOOT }),
    ...labels(RATE_TOP, "Writes a second", count(rateMax)), ...labels(LATENCY_TOP, "Time of a commit", `${count(slowMax)} ms`),
    draw("text", { x: CHART_LEFT, y: 110 }, clock(from)), draw("text", { x: width, y: 110, "text-anchor": "end" }, clock(to))));
  const latency = now.latency ? `; commit: median ${took(now.latency[0])}, 99 % (dotted) ${took(now.latency[1])}` : "";
  setText(byId("figures"), `${count(sum(now, 3))} writes/s${latency}`);
}
