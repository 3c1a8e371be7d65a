// Keeps the nodes off the page's thread.
import { Module } from "./module.js";

/** @type {Promise<Module> | null} */
let loaded = null;

/** @param {string} address @returns {Promise<Module>} */
async function load(address) {
  const answer = await fetch(address);
  if (!answer.ok) throw new Error(`the web server answers ${answer.status}`);

  // Not every web server knows the type of WebAssembly, so the module is not compiled as a stream.
  const isPacked = address.startsWith("data:application/gzip");
  const bytes = await new Response(isPacked ? answer.body?.pipeThrough(new DecompressionStream("gzip")) : answer.body).arrayBuffer();
  return new Module(await WebAssembly.compile(bytes));
}

// The first message is the address of the module, and each later one is a request.
addEventListener("message", async ({ data, ports }) => {
  if (!loaded) return void (loaded = load(data));

  const failure = (/** @type {unknown} */ error) => ({ failure: { what: "plait.wasm can't be run", why: String(error), next: ["reload the page"] } });
  ports[0].postMessage(await loaded.then((module) => module.answer(data)).catch(failure));
});
