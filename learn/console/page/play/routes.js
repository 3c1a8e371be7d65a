// Answers the console's routes with actions, so that its buttons, sessions and labs work here as they are.
import { known, standIn } from "../source.js";
import { act, leaveFor, now } from "./run.js";
import { encode } from "./link.js";

/** @type {LabState["labs"]} */
let labs = [];

/** @returns {LabState} */
export const labState = () => ({ labs, here: now.whole?.lab ?? undefined });

/** @param {Action & { id?: string, is_pressed?: boolean }} body @returns {Promise<unknown>} */
async function lab({ id = "", is_pressed: isPressed, ...action }) {
  const { setup } = now.run;
  if (action.do === "start") return leaveFor(setup.files && id === setup.lab ? await encode({ run: { setup, actions: [] } }) : `#lab=${encodeURIComponent(id)}`);
  if (action.do === "reset") return leaveFor("#seed=0");
  // Each of a lab's actions ends with its checks, so only the button adds another.
  const result = action.do !== "check" || isPressed ? await act(action, true) : null;
  return action.do === "step" ? result : action.do === "check" ? now.whole?.lab?.record : labState();
}

/** @param {Lessons} lessons @returns {void} */
export function standInForConsole(lessons) {
  labs = lessons.labs;
  // Here the name of a button is its command.
  const buttons = new Proxy({}, { get: (_, name) => (name === "heal" ? "heal ID" : name) });
  known.hello = { name: "playground", is_lab: false, buttons, points: [] };
  standIn.answer = async (route, body) => {
    if (route === "press") return act({ do: "command", text: body.button });
    if (route === "sql") return act({ do: "sql", ...body });
    if (route === "write") return (await act({ do: "command", text: `write ${body.node}` })).write;
    return lab(body);
  };
}
