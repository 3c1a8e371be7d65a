// Runs the WebAssembly module. To go back, the module alone would play the run again from its beginning. So this keeps
// copies of its memory, and puts the nearest one back first.

const SLICE_MS = 50;
/** Copies are at least this far apart, and further the older they are, in nanoseconds. */
const APART_NS = 7e9;
/** Up to this age, copies stay close together. */
const RECENT_NS = 70e9;
const COPIES_BYTES_MAX = 256 << 20;
/** A copy shares each block that has not changed with the copy before it. */
const BLOCK_BYTES = 1 << 12;
const PAGE_BYTES = 1 << 16;

/** @param {Run} run @param {number} at @returns {string} */
const pastOf = (run, at) => JSON.stringify([run.setup, run.actions.filter(([time]) => time <= at)]);

/** @param {Int32Array} a @param {Int32Array} b @returns {boolean} */
function isEqual(a, b) {
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

export class Module {
  /** @type {Exports | null} */ exports = null;
  /** Oldest first. @type {Snapshot[]} */ copies = [];
  /** The run and the moment that the memory is at. */
  run = "";
  at = 0;
  deadline = 0;

  /** @param {WebAssembly.Module} code */
  constructor(code) {
    this.code = code;
  }

  /** Memory never shrinks, so going back takes a new instance. @param {Snapshot} [copy] @returns {Promise<Exports>} */
  async begin(copy) {
    const instance = await WebAssembly.instantiate(this.code, { page: { is_late: () => performance.now() > this.deadline } });
    const exports = /** @type {Exports} */ (/** @type {unknown} */ (instance.exports));
    if (copy) exports.memory.grow((copy.blocks.length * BLOCK_BYTES - exports.memory.buffer.byteLength) / PAGE_BYTES);
    copy?.blocks.forEach((block, at) => new Int32Array(exports.memory.buffer, at * BLOCK_BYTES).set(block));
    [this.exports, this.at] = [exports, copy?.at ?? 0];
    return exports;
  }

  /** The bytes of all copies. @returns {number} */
  get copied() {
    const own = this.copies.map((copy, n) => copy.blocks.filter((block, at) => block !== this.copies[n - 1]?.blocks[at]).length);
    return own.reduce((a, b) => a + b, 0) * BLOCK_BYTES;
  }

  /** Copies the memory if that is due. @param {ArrayBuffer} memory @param {number} goal @returns {void} */
  copy(memory, goal) {
    const apart = (/** @type {number} */ at) => Math.max(APART_NS, 4 * (Math.abs(goal - at) - RECENT_NS));
    const last = this.copies.findLastIndex((copy) => copy.at <= this.at);
    const before = this.copies[last];
    if (this.at - (before?.at ?? 0) < apart(this.at)) return;
    const blocks = Array.from({ length: memory.byteLength / BLOCK_BYTES }, (_, at) => {
      const [block, old] = [new Int32Array(memory, at * BLOCK_BYTES, BLOCK_BYTES / 4), before?.blocks[at]];
      return old && isEqual(block, old) ? old : block.slice();
    });
    this.copies.splice(last + 1, 0, { at: this.at, past: pastOf(JSON.parse(this.run), this.at), blocks });
    const all = this.copies;
    // The copy that is missed least goes first: the one whose gap would be the smallest for its age.
    while (all.length) {
      const gaps = all.map((copy, n) => ((all[n + 1]?.at ?? copy.at + RECENT_NS) - (all[n - 1]?.at ?? 0)) / apart(all[n + 1]?.at ?? copy.at));
      if (Math.min(...gaps) >= 1 && this.copied <= COPIES_BYTES_MAX) break;
      all.splice(gaps.indexOf(Math.min(...gaps)), 1);
    }
  }

  /** @param {PlayRequest} request @returns {Promise<PlayAnswer>} */
  async answer(request) {
    const goal = request.do !== "go" ? this.at : request.stop === "never" ? request.to : request.from;
    if (request.do === "go") {
      const run = request.run !== this.run && JSON.parse(request.run);
      if (run) this.copies = this.copies.filter((copy) => copy.past === pastOf(run, copy.at));
      this.run = request.run;
      const nearest = this.copies.findLast((copy) => copy.at <= goal);
      if (goal < this.at || (nearest?.at ?? 0) > this.at + APART_NS) await this.begin(nearest);
    }
    const exports = this.exports ?? (await this.begin());
    const buffer = (/** @type {number} */ length) => {
      const address = exports.buffer(length) >>> 0;
      return new Uint8Array(exports.memory.buffer, address, length);
    };
    const read = (/** @type {number} */ length) => new TextDecoder().decode(buffer(length));
    try {
      const bytes = new TextEncoder().encode(JSON.stringify(request));
      buffer(bytes.length).set(bytes);
      this.deadline = performance.now() + SLICE_MS;
      /** @type {PlayAnswer} */
      const answer = JSON.parse(read(exports.answer()));
      this.at = answer.at ?? answer.reached ?? this.at;
      if (request.do === "go" && !answer.failure) this.copy(exports.memory.buffer, Math.max(goal, this.at));
      return answer;
    } catch (error) {
      [this.exports, this.at] = [null, 0];
      try {
        return { panic: read(exports.last_panic()) || String(error) };
      } catch {
        return { panic: String(error) };
      }
    }
  }
}
