// The page's views. The shop comes first, and the log and the SQL sessions are one click deeper.
import { button, byId } from "./dom.js";

const VIEWS = [["shop", "Shop"], ["inside", "Inside: the log"], ["sql", "SQL sessions"]];

/** @returns {string} */
export const currentView = () => document.body.dataset.view ?? "shop";

/** Shows the parts whose `data-views` name this view. @param {string} view @returns {void} */
export function chooseView(view) {
  document.body.dataset.view = VIEWS.some(([name]) => name === view) ? view : "shop";
  VIEWS.forEach(([name], at) => (byId("views").children[at].ariaCurrent = name === currentView() ? "page" : null));
  // A part that was hidden has no size, so it is drawn again.
  dispatchEvent(new Event("resize"));
}

byId("views").append(...VIEWS.map(([name, text]) => button(text, () => chooseView(name), { "data-view": name })));
chooseView("shop");
