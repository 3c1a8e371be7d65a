// Moves a dot along the recorded way of each request.
//
// A real request takes a few milliseconds, so its travel is slowed down to a speed that eyes can follow. It waits at each
// station for as long as it really did. A dot's place depends only on its record and the time, so the past plays too.
import { byId, draw, fill } from "./dom.js";
import { PEOPLE } from "./picture.js";
import { alongCurve, curveTo, layout } from "./wires.js";

const PIXELS_PER_MS = 0.5;
/** The way to another machine's cache is long, so dots go this much faster there. */
const ACROSS_FACTOR = 3;
/** The time for which the sign of a failure stays. */
const FAILURE_MS = 900;
/** No dot is under way for longer than this, beside its real waits. */
const TRAVEL_MS_MAX = 5000;
/** No buyer waits for longer than this, at the usual timing scale. */
const WAIT_MS_MAX = 12000;
/** A dot that waits for longer than this steps aside, so that a queue shows. */
const QUEUE_MS = 120;
const DOTS_MAX = 160;
const CLICK_PIXELS_MAX = 22;

/** A shape repeats each colour. @type {Record<string, string>} */
export const SHAPES = {
  page: "m-3.5 0a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0-7 0",
  cart: "m-4-4h8v8h-8z",
  order: "m-5.5 0a5.5 5.5 0 1 0 11 0a5.5 5.5 0 1 0-11 0",
  refused: "m-4-4l8 8m0-8l-8 8",
  unknown: "m0-5.5l5.5 5.5l-5.5 5.5l-5.5-5.5z",
};

const prefersStillness = matchMedia("(prefers-reduced-motion: reduce)");
const trail = draw("g", { id: "trail" });
const dotLayer = draw("g", {});
byId("dots").append(trail, dotLayer);

/** @type {WeakMap<BuyerRequest, Route>} */
const routes = new WeakMap();
/** The requests that may have a dot around the present moment. @type {{ request: BuyerRequest, route: Route }[]} */
let travellers = [];
/** The dots that are drawn now. @type {{ request: BuyerRequest, place: XY }[]} */
let drawnDots = [];
/** @type {string[]} */
let downMachines = [];

/** @param {string} station @returns {number} */
const depthOf = (station) => (station.startsWith("cdn") ? 1 : station.startsWith("lb") ? 2 : station.endsWith("/web") ? 3 : 4);

/** Collects the stops of one dot. Its times count from the beginning of the request. */
class Journey {
  /** @type {RouteStop[]} */ stops = [];
  /** The time that the dot has spent travelling, which the request did not. */
  travelled = 0;
  colour = "";

  /** Goes on to a place at the real time `at`. @param {XY | undefined} place @param {number} at @param {string} machine The one that has the place. @returns {void} */
  go(place, at, machine = this.colour) {
    const last = this.stops.at(-1);
    if (!place) return;
    if (last) {
      last.leaves = Math.max(last.arrives, at + this.travelled);
      const speed = PIXELS_PER_MS * (last.machine && machine && last.machine !== machine ? ACROSS_FACTOR : 1);
      this.travelled += Math.hypot(place[0] - last.place[0], place[1] - last.place[1]) / speed;
    }
    const arrives = Math.max(at + this.travelled, last?.leaves ?? 0);
    this.stops.push({ place, arrives, leaves: Infinity, colour: this.colour, machine, sign: null });
  }

  /** Marks the last stop as a failure. While the picture is hidden, there is none. @param {string} sign @returns {void} */
  fail(sign) {
    const last = this.stops.at(-1);
    if (last) last.sign = sign;
  }
}

/** @param {BuyerRequest} request @param {Scene} scene @returns {Route} */
function routeOf(request, { cluster, shop }) {
  const station = (/** @type {string} */ name) => layout.stations.get(name);
  // A real site tells a request's way only in its answer. So the dot waits at the buyers until then.
  const isToldLate = !shop?.buyers.units.length;
  const took = request.to === null ? Infinity : request.to - request.from;
  const primary = cluster.nodes.find((node) => node.process === "running" && node.cache.is_primary && !node.cut_off)?.name;

  const journey = new Journey();
  journey.go(station(`buyer${(request.visit * 4) % PEOPLE}`)?.exit, 0);
  journey.go(station("buyers")?.exit, 0);

  /** The stations that have the request, from the CDN down. @type {string[]} */
  const holders = [];
  for (const hop of request.hops) {
    const at = isToldLate ? took : hop.from;
    const depth = depthOf(hop.at);
    const isRetry = depth < 4 && holders.some((holder) => depthOf(holder) >= depth);
    while (holders.length && depthOf(holders[holders.length - 1]) >= depth) holders.pop();

    // A retry begins again at the level above.
    if (isRetry || (depth < 4 && holders.length)) journey.go(station(holders.at(-1) ?? "buyers")?.exit, at, "");
    journey.colour = depth < 3 ? "" : hop.at.split("/")[0];
    journey.go(station(hop.at)?.entry, at);
    if (depth === 3 && !hop.failed) journey.go(station(hop.at)?.exit, at);

    // Each node's port leads to the cache's one primary.
    if (hop.at.endsWith("/cache") && hop.to !== null && !hop.failed) {
      const answered = isToldLate ? took : hop.to;
      journey.go(station(`${primary}/cache`)?.entry, answered, primary);
      if (hop !== request.hops.at(-1)) journey.go(station(hop.at)?.entry, answered);
    }
    if (hop.failed) journey.fail(hop === request.hops.at(-1) && request.outcome === "unknown" ? "unknown" : "refused");
    holders.push(hop.at);
  }

  const { stops } = journey;
  if (request.is_cached && request.hops.length === 1) journey.go(station("buyers")?.exit, took);
  if (request.outcome && request.outcome !== "acknowledged") journey.fail(request.outcome);
  if (stops.length) stops[stops.length - 1].leaves = Math.max(took + journey.travelled, stops[stops.length - 1].arrives);
  return { version: layout.version, stops };
}

/** @param {BuyerRequest} request @param {Scene} scene @returns {Route} */
function cachedRoute(request, scene) {
  const known = routes.get(request);
  if (known?.version === layout.version) return known;

  const route = routeOf(request, scene);
  routes.set(request, route);
  return route;
}

/** @param {BuyerRequest} request @returns {string} */
export const requestKey = ({ from, visit, step }) => `${from} ${visit} ${step}`;

/** Chooses the requests that may be under way around the scene's moment. @param {Scene} scene @returns {void} */
export function chooseTravellers(scene) {
  const { requests, shop, at, cluster } = scene;
  downMachines = cluster.nodes.filter((node) => !["running", "paused"].includes(node.process)).map((node) => node.name);

  const last = requests.findLastIndex((request) => (request.to ?? 0) < at + WAIT_MS_MAX);
  const first = requests.findLastIndex((request) => (request.to ?? 0) < at - TRAVEL_MS_MAX);
  const ended = requests.slice(first + 1, last + 1).filter((request) => request.from < at + 1000);

  const endedKeys = new Set(ended.map(requestKey));
  const open = shop && !shop.has_ended ? shop.buyers.open.filter((request) => !endedKeys.has(requestKey(request))) : [];
  travellers = [...open, ...ended].map((request) => ({ request, route: cachedRoute(request, scene) }));
}

/** The dot and the signs of one request, at this time after its beginning. @param {BuyerRequest} request @param {Route} route @param {number} age @returns {Mark[]} */
function marksOf(request, { stops }, age) {
  /** @type {Mark[]} */
  const marks = stops.filter((stop) => stop.sign && age >= stop.leaves && age < stop.leaves + FAILURE_MS)
    .map((stop) => ({ place: stop.place, shape: stop.sign ?? "", colour: "" }));

  const at = stops.findLastIndex((stop) => stop.arrives <= age);
  const [stop, next] = [stops[at], stops[at + 1]];
  if (!stop || (!next && age > stop.leaves)) return marks;

  // A slowed dot lags behind its request. It must not be seen at work in a machine that has died since.
  const goal = age <= stop.leaves ? stop : next;
  const isInDeadMachine = [stop, goal].some(({ machine, sign }) => !sign && downMachines.includes(machine));
  if (request.outcome === "acknowledged" && isInDeadMachine) return marks;

  if (age <= stop.leaves) {
    const aside = Math.min(Math.max(age - stop.arrives - QUEUE_MS, 0) / QUEUE_MS, 1);
    const [angle, radius] = [request.visit * 2.4, aside * (5 + (request.visit % 7) * 2)];
    /** @type {XY} */
    const place = [stop.place[0] + radius * Math.cos(angle), stop.place[1] + radius * Math.sin(angle)];
    if (aside > 0 || !prefersStillness.matches) marks.push({ place, shape: request.step, colour: stop.colour });
  } else if (!prefersStillness.matches) {
    const share = (age - stop.leaves) / (next.arrives - stop.leaves);
    marks.push({ place: alongCurve(stop.place, next.place, share), shape: request.step, colour: next.colour });
  }
  return marks;
}

/** @param {Element} element @param {string} name @param {string} value @returns {void} */
function setChanged(element, name, value) {
  if (element.getAttribute(name) !== value) element.setAttribute(name, value);
}

/** Draws the dots of one moment. @param {number} at @returns {void} */
export function moveDots(at) {
  drawnDots = [];
  for (const { request, route } of travellers) {
    for (const { place, shape, colour } of at < request.from ? [] : marksOf(request, route, at - request.from)) {
      if (drawnDots.length === DOTS_MAX) break;

      const dot = dotLayer.children[drawnDots.length] ?? dotLayer.appendChild(draw("path", {}));
      setChanged(dot, "class", `request-dot ${shape} ${colour}`);
      setChanged(dot, "d", `M${place[0].toFixed(1)} ${place[1].toFixed(1)}${SHAPES[shape]}`);
      drawnDots.push({ request, place });
    }
  }
  while (dotLayer.children.length > drawnDots.length) dotLayer.lastElementChild?.remove();
}

/** The request whose dot is nearest to the pointer, if one is near. @param {MouseEvent} event @returns {BuyerRequest | undefined} */
export function requestUnder({ clientX, clientY }) {
  const origin = byId("dots").getBoundingClientRect();
  const distance = (/** @type {{ place: XY }} */ { place }) => Math.hypot(place[0] + origin.left - clientX, place[1] + origin.top - clientY);
  return drawnDots.filter((dot) => distance(dot) <= CLICK_PIXELS_MAX).sort((a, b) => distance(a) - distance(b))[0]?.request;
}

/** Draws the whole way of the chosen request. @param {BuyerRequest | null} request @param {Scene} scene @returns {void} */
export function showTrail(request, scene) {
  const stops = request ? cachedRoute(request, scene).stops : [];
  const way = stops.map(({ place }, at) => (at ? curveTo(stops[at - 1].place, place) : `M${place}`)).join("");
  if (trail.dataset.shown === way) return;

  trail.dataset.shown = way;
  const signs = stops.filter(({ sign }) => sign).map(({ place, sign }) => draw("path", { class: `request-dot ${sign}`, d: `M${place}${SHAPES[sign ?? ""]}` }));
  fill(trail, way ? draw("path", { class: "way", d: way }) : null, ...signs);
}
