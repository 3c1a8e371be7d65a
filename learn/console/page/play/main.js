// Opens the run that the address names, and passes each moment to the console's parts and to the playground's own.
import { button, byId, el, fill, reason, setText } from "../dom.js";
import { known } from "../source.js";
import { allowActions } from "../commands.js";
import { chooseTravellers, moveDots } from "../dots.js";
import { showShop } from "../shop.js";
import { chooseView, currentView } from "../views.js";
import { showLog } from "../ribbons.js";
import { showTimeline } from "../timeline.js";
import { showStories } from "../stories.js";
import { showLoad } from "../load.js";
import { paintLabs } from "../labs.js";
import { Panic, call } from "./host.js";
import { decode, encode, release } from "./link.js";
import { hears, leaveFor, now, open, play } from "./run.js";
import { labState, standInForConsole } from "./routes.js";
import { chooseSpeed, showControls } from "./controls.js";
import { showNodes } from "./nodes.js";
import { showInsides } from "./insides.js";
import { showLogs } from "./logs.js";
import { showMessages } from "./messages.js";
import { showPrompts } from "./prompts.js";
import { listChallenges, showConflict, showFinding } from "./challenges.js";
import { beginTour, prepareTour, showTour } from "./tour.js";
import { beginLesson, prepareLesson, showLesson } from "./lesson.js";
import { replay } from "./replay.js";
import { showScenario } from "./scenario.js";
import { checkLink } from "./sharing.js";

const WINDOW_MIN_MS = 15000;
const CHART_MS = 30000;
/** The buyers publish their records 20 times a second, so the dots run this far behind. */
const DOTS_BEHIND_MS = 60;
const TABS = [["messages", "Messages"], ["stories", "Explanations"], ["events", "Events"], ["actions", "Actions"], ["labs", "Labs"], ["challenges", "Find the bug"]];

/** @param {Moment} moment @param {Cluster} cluster @returns {Scene} */
const sceneOf = ({ at, shop }, cluster) => ({ at: at / 1e6, cluster, shop, stories: known.stories, requests: known.requests, points: known.points });

/** @param {number} at @returns {ChartSpan} */
const spanAt = (at) => ({ from: Math.max(at - CHART_MS, 0), to: Math.max(at, WINDOW_MIN_MS), cursor: null });

/** A link without a view is from a release that showed only the log. @param {Place} place @returns {string} */
function viewOf({ view, at, tourStep, run: { setup, actions } }) {
  const isOfLog = tourStep ?? setup.lab ?? setup.challenge ?? setup.scenario ?? setup.plan ?? actions[0] ?? at;
  return view ?? (isOfLog === undefined ? "shop" : "inside");
}

/** @param {Lessons} lessons @param {Moment} moment @param {boolean} hasJumped @returns {void} */
function paint(lessons, moment, hasJumped) {
  const { whole, at } = moment;
  if (replay.isShown) return;

  byId("parts").hidden = false;
  if (whole) {
    Object.assign(known, { points: whole.points, events: whole.events, stories: whole.stories, job: whole.job });
    showShop(sceneOf(moment, whole.cluster), spanAt(at / 1e6));
    showStories(Infinity);
    showLoad(whole.job);
    if (currentView() === "inside") {
      showNodes(whole.cluster);
      showLog(whole.log);
      showTimeline(0, Math.max(now.end / 1e6, WINDOW_MIN_MS), whole.points[whole.points.length - 1], at / 1e6);
    }
    showPrompts(whole);
    showScenario(whole);
    showConflict(whole.log, lessons.certification);
    showFinding(whole, moment.is_over);
    if (hasJumped) paintLabs(labState());
  }
  showControls();
  showLesson();
  if (currentView() === "shop") {
    if (now.whole) chooseTravellers(sceneOf(moment, now.whole.cluster));
    return moveDots(at / 1e6 - DOTS_BEHIND_MS);
  }

  showInsides(moment.insides, now.whole?.cluster);
  showLogs(moment.insides, now.whole);
  showMessages(moment);
  showTour();
}

const repaint = () => now.moment && hears.moment({ ...now.moment, whole: now.whole ?? undefined }, false);

/** @param {string} chosen @returns {void} */
function chooseTab(chosen) {
  TABS.forEach(([id], at) => ([byId(id).hidden, byId("tabs").children[at].ariaPressed] = [id !== chosen, String(id === chosen)]));
  repaint();
}

hears.note = (text) => setText(byId("link"), text);
hears.trouble = async (error, place) => {
  const [box, link] = [byId("trouble"), place && new URL(await encode(place), location.href).href];
  [box.hidden, byId("banner").hidden] = [false, !now.moment];
  fill(box, el("h2", {}, place ? "Plait has met a defect of its own" : "That did not work"), el("p", { class: "reason" }, reason(error).slice(0, 2000)),
    link ? el("p", {}, "Please report it with ", el("a", { href: link }, "this link, which repeats it"), ".") : null,
    el("div", { class: "buttons" }, button("Begin a new run", () => leaveFor("#")), now.moment && button("Close", () => (box.hidden = true)))).focus();
  repaint();
};

/** @returns {Promise<void>} */
async function begin() {
  const place = await decode(location.hash);
  const { setup } = place.run;
  /** @type {Lessons} */
  const lessons = await call({ do: "hello" });
  release.version = lessons.version;
  standInForConsole(lessons);
  allowActions(true);
  hears.moment = (moment, hasJumped) => paint(lessons, moment, hasJumped);
  chooseView(viewOf(place));
  if (place.tourStep) prepareTour();
  const start = place.lesson ? prepareLesson(place.lesson) : place;
  document.body.classList.toggle("exercise", Boolean(setup.lab ?? setup.challenge));
  await open(start);
  // From now on, notes stay in sight with the controls.
  byId("news").append(byId("link"));
  listChallenges(lessons);
  chooseTab(setup.lab ? "labs" : setup.challenge ? "challenges" : currentView() === "shop" ? "stories" : place.run.actions.length ? "actions" : "messages");
  if (now.whole?.lab?.trouble) throw new Error(now.whole.lab.trouble);
  if (place.lesson) return beginLesson();
  if (place.tourStep) return beginTour(place.tourStep);

  // A message of a scenario takes half a millisecond.
  if (setup.scenario) chooseSpeed(0.001);
  if (place.at === undefined && !setup.scenario && !now.whole?.lab?.stops_time) play();
  else hears.note("The time stands still. Press Play, or step.");
  checkLink(place);
}

byId("tabs").append(...TABS.map(([id, text]) => button(text, () => chooseTab(id), { "data-views": id === "messages" && "inside sql" })));
addEventListener("resize", () => (currentView() === "shop" && !byId("messages").hidden ? chooseTab("stories") : repaint()));
addEventListener("hashchange", () => location.reload());
await begin().catch((error) => error instanceof Panic || hears.trouble(error));
document.documentElement.dataset.ready = String(Math.round(performance.now()));
