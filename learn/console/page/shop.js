// Shows one moment of the shop: the headline, the picture, the chart, and the request that the user has chosen.
import { byId } from "./dom.js";
import { showBanner } from "./banner.js";
import { chooseTravellers, requestKey, requestUnder, showTrail } from "./dots.js";
import { showPicture } from "./picture.js";
import { showRequest } from "./request.js";
import { makeSeenChart } from "./seen.js";
import { unitsOf } from "./units.js";
import { showWires } from "./wires.js";

/** @type {BuyerRequest | null} */
let chosenRequest = null;
/** The last call of `showShop`. @type {{ scene: Scene, span: ChartSpan } | null} */
let shownShop = null;

/** @param {BuyerRequest | null} request @returns {void} */
export function chooseRequest(request) {
  chosenRequest = request;
  if (shownShop) showShop(shownShop.scene, shownShop.span);
}

/** @returns {void} */
function closeRequest() {
  chooseRequest(null);
  byId("crowd").focus();
}

const showSeen = makeSeenChart(byId("seen"), chooseRequest);

/** @param {Scene} scene @param {ChartSpan} span @returns {void} */
export function showShop(scene, span) {
  shownShop = { scene, span };

  // A request that was chosen while it waited gets its newer records.
  if (chosenRequest && !chosenRequest.outcome) {
    const isSame = (/** @type {BuyerRequest} */ request) => chosenRequest !== null && requestKey(request) === requestKey(chosenRequest);
    chosenRequest = scene.requests.findLast(isSame) ?? scene.shop?.buyers.open.find(isSame) ?? chosenRequest;
  }

  // The chart reads its size first, and the wires measure the boxes last. So the browser lays the page out only once.
  const units = unitsOf(scene);
  showSeen(scene, { ...span, chosen: chosenRequest });
  showRequest(chosenRequest, scene.at, closeRequest);
  showBanner(scene);
  showPicture(scene, units);
  showWires(scene, units);

  chooseTravellers(scene);
  showTrail(chosenRequest, scene);
}

// A dot is gone before a click would end.
byId("picture").addEventListener("pointerdown", (event) => {
  const isOnButton = event.target instanceof Element && event.target.closest("button");
  const request = isOnButton ? undefined : requestUnder(event);
  if (request) chooseRequest(request);
});
byId("crowd").addEventListener("click", () => {
  const scene = shownShop?.scene;
  const newest = scene?.requests.findLast((request) => request.step === scene.shop?.buyers.subject && (request.to ?? 0) <= scene.at);
  if (newest) chooseRequest(newest);
});
// The boxes also move when a fold opens or the window changes.
new ResizeObserver(() => requestAnimationFrame(() => shownShop && showShop(shownShop.scene, shownShop.span))).observe(byId("picture"));
