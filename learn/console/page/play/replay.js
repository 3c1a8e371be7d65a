// The lesson that plays a recording of real processes: Galera and Redis in the picture, and Plait in a second chart.
import { byId, seconds } from "../dom.js";
import { chooseTravellers, moveDots } from "../dots.js";
import { makeSeenChart } from "../seen.js";
import { showShop } from "../shop.js";
import { addressOf } from "./host.js";
import { followTime, offerDeed, predict, result, say, time, watch } from "./teaching.js";

/** The recording waits this long before the kill, until the student goes on. */
const BEFORE_KILL_MS = 1000;
const PAINT_EVERY_MS = 200;

/** While `isShown`, the page shows the recording up to `at`, and not the simulator. */
export const replay = { isShown: false, at: 0, until: 0 };

/** @param {RecordedRun} run @param {number} at @returns {Scene} */
function sceneAt({ frames, stories, requests }, at) {
  // A frame has only the parts that have changed.
  const frame = Object.assign({}, frames[0], ...frames.filter((one) => (one.at ?? 0) <= at));
  const ended = requests.filter((request) => (request.to ?? 0) <= at);
  const waiting = requests.filter((request) => request.from + PAINT_EVERY_MS <= at && (request.to ?? 0) > at);
  const open = waiting.map((request) => ({ ...request, hops: request.hops.map((hop) => ({ ...hop, to: null })) }));

  const shop = { ...frame.shop, buyers: { ...frame.shop.buyers, open } };
  return { ...frame, at, shop, stories: stories.filter((story) => story.from_us / 1000 <= at), requests: ended, points: [] };
}

/** @param {RecordedKill} recorded @returns {void} */
function playRecording({ runs: [real, plait], ends_at: to }) {
  const showBeside = makeSeenChart(byId("seen-beside"), () => {});
  let [lastFrame, lastPaint] = [performance.now(), -Infinity];

  const paint = () => {
    const clock = performance.now();
    replay.at = Math.min(replay.at + Math.min(clock - lastFrame, PAINT_EVERY_MS), replay.until);
    lastFrame = clock;

    if (clock - lastPaint >= PAINT_EVERY_MS) {
      lastPaint = clock;
      const span = { from: 0, to, cursor: replay.at };
      const scene = sceneAt(real, replay.at);
      showShop(scene, { ...span, name: real.name });
      // The chart must not show the future, but a dot needs its whole way.
      chooseTravellers({ ...scene, requests: real.requests });
      showBeside(sceneAt(plait, replay.at), { ...span, name: plait.name, chosen: null });
    }
    moveDots(replay.at);
    followTime();
    requestAnimationFrame(paint);
  };
  paint();
}

/** @type {RecordedKill} */
let recorded;

/** @param {RecordedRun} run @returns {{ pause: number, failed: number }} */
function outcomeOf(run) {
  const { longest_pause: pause, counts } = /** @type {Shop} */ (sceneAt(run, recorded.ends_at).shop).buyers;
  return { pause: pause.to - pause.from, failed: counts.order.refused + counts.order.unknown };
}

/** @type {Lesson} */
export const REAL_SERVERS = {
  title: "The real Galera and Redis",
  claim: "The real services survive the same kill. But how long do buyers wait?",
  opening: async () => {
    recorded = await (await fetch(addressOf("play/recorded-kill.json"))).json();
    Object.assign(replay, { isShown: true, until: recorded.kill_at - BEFORE_KILL_MS });
    Object.assign(time, { now: () => replay.at, run: () => {}, stop: () => {} });
    document.body.classList.add("replaying");
    byId("seen-beside").hidden = false;
    playRecording(recorded);
  },
  teach: async () => {
    const [real, plait] = recorded.runs.map(outcomeOf);
    await say(`This is no simulation, but a recording of real servers: ${recorded.versions}. The lower chart is Plait, recorded in the same way.`, { marks: "#seen-card" });
    await predict("In both runs, the machine with the cache's primary is killed. For how long do the real servers take no order?", ["Under a second", "Several seconds", "Until the machine is back"]);
    await offerDeed("Play the recording, in which one of the three machines is killed.", "Play the recording");
    replay.until = recorded.ends_at;
    await watch("Requests queue up on the machines that still run. Compare the two charts.", recorded.ends_at - replay.at, "#seen-card");

    await result(real.pause < 1000 ? 0 : 1,
      `The real servers took no order for ${seconds(real.pause)}, and Plait for ${seconds(plait.pause)}. Galera and Redis wait 5 s before they give up on a silent machine.`, "#seen-card");
    await say("A shorter time-out fails over sooner, but can mistake a slow machine for a dead one. So redundancy shortens an outage, and does not remove it.");
    await say(`On Linux, these commands repeat the real run. In Plait's source, "${recorded.command}" has made both recordings.`, { code: recorded.runs[0].commands.join("\n") });
  },
};
