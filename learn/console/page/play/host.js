// Sends requests to the nodes' host: the WebAssembly module, or `plait play`.

const hosts = (document.documentElement.dataset.hosts ?? "").split(" ");
const tab = Math.random().toString(36).slice(2);

/** plait.html holds the files that the site has beside its page. @param {string} name @returns {string} the file's address */
export const addressOf = (name) => document.getElementById(`file:${name}`)?.textContent ?? new URL(name, location.href).href;

/** @returns {Worker} */
function startWorker() {
  // A page that comes from a file can start a worker only from a blob, and not as a module.
  const script = document.getElementById("file:play/worker.js")?.textContent;
  const started = script ? new Worker(URL.createObjectURL(new Blob([script]))) : new Worker(addressOf("play/worker.js"), { type: "module" });
  started.postMessage(addressOf("plait.wasm"));
  return started;
}

let worker = hosts.includes("native") ? null : startWorker();

/** In a container, `plait play` prints a token. It leaves the address here, so that a shared link lacks it. @returns {string} */
function takeToken() {
  const given = new URLSearchParams(location.search).get("token");
  if (given) history.replaceState(null, "", location.pathname + location.hash);
  try {
    if (given) localStorage.setItem("plait-play-token", given);
    return given ?? localStorage.getItem("plait-play-token") ?? "";
  } catch {
    return given ?? "";
  }
}

const token = worker ? "" : takeToken();

export const hasModule = hosts.includes("module");

/** A defect of Plait, which the same run brings about again. */
export class Panic extends Error {}

/** @param {Failure} failure @returns {Error} */
export const errorOf = ({ what, why, next }) => new Error(`${what}: ${why}${next.length ? `. Next: ${next.join("; ")}` : ""}`);

/** @param {PlayRequest} request @returns {Promise<PlayAnswer>} */
function send(request) {
  return new Promise((done, fail) => {
    const gone = () => fail(new Error(worker ? "the page's worker can't be run. Reload the page." : "plait play does not answer. Start it again, and open the address that it prints."));
    if (!worker) return void fetch(`api/play?tab=${tab}&token=${encodeURIComponent(token)}`, { method: "POST", body: JSON.stringify(request) }).then((answer) => answer.json()).then(done, gone);
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data }) => [port1.close(), done(data)];
    worker.onerror = gone;
    worker.postMessage(request, [port2]);
  });
}

/** A refusal or a panic is thrown. @template T @param {PlayRequest} request @returns {Promise<T>} */
export async function call(request) {
  const answer = await send(request);
  if (answer.panic !== undefined) throw new Panic(answer.panic);
  // Only the module is sure to have all planted bugs.
  if (!worker && hasModule && answer.failure?.what.startsWith("this build lacks the bug")) {
    worker = startWorker();
    return call(request);
  }
  if (answer.failure) throw errorOf(answer.failure);
  return /** @type {T} */ (answer);
}
