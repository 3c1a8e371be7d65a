// Decides which moment the page shows, the present or one of the past, and passes it to all parts.
import { button, byId, clock, keepOneNode, listed, setText, switchTheme } from "./dom.js";
import { address, follow, frameAt, known, recording } from "./source.js";
import { allowActions } from "./commands.js";
import { currentView } from "./views.js";
import { moveDots } from "./dots.js";
import { showShop } from "./shop.js";
import { followSite } from "./site.js";
import { followProject } from "./environments.js";
import { showLog } from "./ribbons.js";
import { showTimeline } from "./timeline.js";
import { showStories } from "./stories.js";
import { showLoad } from "./load.js";
import { followRisks } from "./risks.js";
import { loadLabs } from "./labs.js";

const PLAY_EVERY_MS = 100;
/** A request reaches the page with the next frame. So the dots run this far behind the present. */
const DOTS_BEHIND_MS = 450;
const WINDOW_MIN_MS = 15000;
/** @type {Record<string, string>} */
const TROUBLES = {
  lost: "The console does not answer. If the cluster is down, start it with plait up; this page then reconnects.",
  refused: "This address lacks the right token. Open the address that plait console prints.",
};

const slider = /** @type {HTMLInputElement} */ (byId("slider"));
const windowChoice = /** @type {HTMLSelectElement} */ (byId("window"));
/** The past moment that the page shows, and the end of the timeline meanwhile. @type {{ at: number, end: number } | null} */
let past = null;
let isPlaying = false;
let isPaintDue = false;
/** The moment of the dots, less the page's own clock. `null` while the time stands still. @type {number | null} */
let dotsOffset = null;

/** Lets the dots go on from this moment. A small correction would only make them jerk. @param {number} at @param {boolean} isRunning @returns {void} */
function setDotsClock(at, isRunning) {
  const offset = at - performance.now();
  if (!isRunning) dotsOffset = null;
  else if (dotsOffset === null || Math.abs(offset - dotsOffset) > DOTS_BEHIND_MS / 2) dotsOffset = offset;
  if (dotsOffset === null) moveDots(at);
}

/** @returns {void} */
function animateDots() {
  if (dotsOffset !== null) moveDots(performance.now() + dotsOffset);
  requestAnimationFrame(animateDots);
}

/** Says which services are missing from the log. @param {Cluster} cluster @returns {void} */
function showRealNote({ nodes: [node] }) {
  const services = /** @type {const} */ (["database", "cache", "files"]);
  const programs = services.flatMap((service) => node[service].program ?? []);
  byId("real-note").hidden = !programs.length;
  setText(byId("real-note"), `Plait's log has no write of ${listed(programs)}, which replicate by themselves. The roles and charts in this view are those of Plait's own nodes.`);
  for (const service of services) byId(`${service}-key`).hidden = Boolean(node[service].program);
}

async function paint() {
  const [wanted, newest] = [past, known.frames.at(-1)];
  const frame = wanted ? await frameAt(wanted.at) : newest;
  const trouble = TROUBLES[known.link];
  if (wanted !== past) return;
  document.body.classList.toggle("past", Boolean(past) && !recording);
  document.body.classList.toggle("stale", Boolean(trouble) && !past);
  allowActions(!past && known.link === "live");
  setText(byId("link"), past && !recording ? "showing the past" : known.link);
  setText(byId("live"), recording ? (isPlaying ? "Pause" : "Play") : "Live");
  byId("live").classList.toggle("main", Boolean(past));
  if (frame && newest) {
    // To lay out the empty parts first would delay the first frame.
    byId("parts").hidden = false;
    const [end, first] = [past?.end ?? newest.point.at, known.points[0].at];
    const length = Math.max(Math.min(Number(windowChoice.value) || Infinity, end - first), WINDOW_MIN_MS);
    // The steps of the slider are counted from its minimum, and its last step must be the end.
    const from = end - Math.ceil(length / 250) * 250;
    const at = past?.at ?? end;
    const { stories, requests, points } = known;
    const present = trouble && !past ? { cluster: { ...frame.cluster, sentence: trouble }, shop: null } : { cluster: frame.cluster, shop: frame.shop ?? null };
    showShop({ ...present, at, stories, requests, points }, { from, to: end, cursor: past?.at ?? null });
    setDotsClock(past ? at : at - DOTS_BEHIND_MS, past ? isPlaying : !trouble);
    showRealNote(frame.cluster);
    if (currentView() !== "shop") showLog(frame.log);
    showStories(past ? past.at : Infinity);
    if (recording) showLoad(past?.at === end ? known.job : null);
    [slider.min, slider.max] = [String(from), String(end)];
    slider.value = String(past?.at ?? end);
    if (currentView() === "inside") showTimeline(from, end, frame.point, past && Number(slider.value));
    slider.ariaValueText = past ? clock(frame.point.at, 1) : "now";
    setText(byId("moment"), clock(frame.point.at, 1));
    document.documentElement.dataset.ready ??= String(Math.round(performance.now()));
  } else if (trouble) {
    setText(byId("sentence"), trouble);
  }
}

/** Paints once for all the frames that have arrived, so that a busy machine does not fall behind. @returns {void} */
function paintSoon() {
  if (isPaintDue) return;
  isPaintDue = true;
  requestAnimationFrame(() => {
    isPaintDue = false;
    paint();
  });
}

/** @param {number | null} at @returns {void} */
function travel(at) {
  const end = past?.end ?? known.frames.at(-1)?.point.at ?? 0;
  past = at === null || (at >= end && !recording) ? null : { at: Math.min(Math.max(at, known.points[0]?.at ?? 0), end), end };
  if (past?.at === end) isPlaying = false;
  paint();
}

const TABS = recording ? [["stories", "Explanations"], ["events", "Events"]] : [["stories", "Explanations"], ["events", "Events"], ["labs", "Labs"]];

/** @param {string} chosen @returns {void} */
function chooseTab(chosen) {
  TABS.forEach(([id], at) => {
    byId(id).hidden = id !== chosen;
    byId("tabs").children[at].ariaPressed = String(id === chosen);
  });
  if (chosen === "labs") loadLabs();
  paint();
}

/** @param {Hello} hello @returns {void} */
function greet(hello) {
  const isFirst = !byId("name").textContent;
  setText(byId("name"), `cluster ${hello.name}`);
  document.title = `Plait: ${hello.name}`;
  document.body.classList.toggle("lab", hello.is_lab);
  document.body.classList.toggle("environment", Boolean(hello.is_environment));
  if (hello.nodes === 1) keepOneNode();
  if (isFirst && hello.is_environment && !recording) followProject();
  if (hello.is_lab && !recording) return isFirst ? chooseTab("labs") : void loadLabs();
}

byId("tabs").append(...TABS.map(([id, text]) => button(text, () => chooseTab(id), { "aria-pressed": String(id === "stories") })));
slider.addEventListener("input", () => travel(Number(slider.value)));
windowChoice.addEventListener("change", paint);
addEventListener("resize", paint);
byId("live").addEventListener("click", () => {
  if (!recording) return travel(null);
  isPlaying = !isPlaying;
  travel(past && past.at < past.end ? past.at : 0);
});
byId("theme").addEventListener("click", switchTheme);
animateDots();
follow((part) => {
  if (part === "hello" && known.hello) greet(known.hello);
  if (part === "site") followSite();
  if (part === "job") showLoad(known.job);
  if (part === "link") paint();
  if (part === "frame" && !past) paintSoon();
});
if (recording) {
  windowChoice.value = "0";
  setInterval(() => isPlaying && travel((past?.at ?? 0) + PLAY_EVERY_MS), PLAY_EVERY_MS);
  travel(0);
} else {
  byId("save").setAttribute("href", address("recording"));
  byId("save").hidden = false;
  followRisks();
}
