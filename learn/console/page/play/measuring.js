// What lessons do to the shop, and what they read from the buyers' records. No lesson states a result that it has not read here.
import { NODES } from "../dom.js";
import { known } from "../source.js";
import { showNotes } from "../picture.js";
import { act, hears, inTurn, now, travel } from "./run.js";

/** The first step has this much of the past in its chart. */
const WARM_UP_MS = 12000;

/** A time that stands still goes on until the command has its result. @param {string} text @returns {Promise<Outcome>} */
export const carryOut = (text) => act({ do: "command", text }, true);

/** Starts the buyers. Their command ends only with them. @param {string} options @returns {Promise<void>} */
export async function startBuyers(options = "") {
  act({ do: "command", text: `load buyers ${options}`.trim() }).catch((error) => hears.note(error.message));
  await inTurn(async () => {});
}

/** @param {string[]} commands They prepare the cluster. @returns {Promise<void>} */
export async function openShop(...commands) {
  for (const command of commands) await carryOut(command);
  await startBuyers();
  await travel(() => now.at + WARM_UP_MS * 1e6);
}

/** @returns {Buyers} */
export function buyers() {
  if (!now.moment?.shop) throw new Error("no buyers are here");
  return now.moment.shop.buyers;
}

/** @param {string} name @returns {NodeState | undefined} */
export const machine = (name) => now.whole?.cluster.nodes.find((node) => node.name === name);

/** @returns {string} */
export const cachePrimary = () => NODES.find((name) => machine(name)?.process === "running" && !machine(name)?.cut_off && machine(name)?.cache.is_primary) ?? "";

/** The machines that have the newest order. @param {number} id @returns {string[]} */
export const holdersOf = (id) => NODES.filter((_, at) => buyers().copies[at]?.rows.some((row) => Number(row.id) >= id));

/** Counts what buyers see from now on. */
export class Meter {
  from = buyers().at;
  before = buyers();

  /** @param {string} step @param {keyof OutcomeCounts} outcome @returns {number} */
  count(step, outcome) {
    return buyers().counts[step][outcome] - this.before.counts[step][outcome];
  }

  /** @param {keyof OutcomeCounts} outcome @returns {number} */
  countAll(outcome) {
    return ["page", "cart", "order"].reduce((sum, step) => sum + this.count(step, outcome), 0);
  }

  /** The requests that were refused, or got no clear answer. @returns {number} */
  get failed() {
    return this.countAll("refused") + this.countAll("unknown");
  }

  /** @returns {number} */
  get failedOrders() {
    return this.count("order", "refused") + this.count("order", "unknown");
  }

  /** The longest time without an acknowledged order, in milliseconds. A gap of the usual size is 0. @returns {number} */
  get pause() {
    const { pauses, paused_since: since, at } = buyers();
    const all = [...pauses, ...(since === null ? [] : [{ from: since, to: at }])];
    return Math.max(0, ...all.filter(({ to }) => to > this.from).map(({ from, to }) => to - from));
  }

  /** @returns {boolean} */
  get isSelling() {
    return buyers().paused_since === null && this.count("order", "acknowledged") > 0;
  }

  /** The acknowledged orders that began after the meter did. @returns {BuyerRequest[]} */
  get orders() {
    return known.requests.filter((request) => request.step === "order" && request.outcome === "acknowledged" && request.from > this.from);
  }

  /** The machines that have written those orders. @returns {string[]} */
  get writers() {
    return NODES.filter((name) => this.orders.some((order) => order.writer === name));
  }
}

/** @type {LessonNote[]} */
let notes = [];

/** Writes into a machine's box what a person has done there. @param {string} node @param {string} text @param {string} kind @returns {void} */
export function note(node, text, kind = "") {
  notes = [...notes.filter((other) => other.node !== node), { node, text, kind }];
  showNotes(notes);
}

/** @returns {void} */
export function clearNotes() {
  notes = [];
  showNotes(notes);
}

/** @param {number} n @param {string} noun @returns {string} */
export const counted = (n, noun) => `${n === 0 ? "no" : n} ${noun}${n === 1 || n === 0 ? "" : "s"}`;

/** @param {string} text @returns {string} */
export const capitalised = (text) => text[0].toUpperCase() + text.slice(1);
