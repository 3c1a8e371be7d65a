// Keeps the nodes off the page's thread.
import { Module } from "./module.js";

// Not every web server knows the type of WebAssembly, so the module is not compiled as a stream.
const loaded = fetch("../plait.wasm").then(async (answer) => {
  if (!answer.ok) throw new Error(`the web server answers ${answer.status}`);
  return new Module(await WebAssembly.compile(await answer.arrayBuffer()));
});

addEventListener("message", async ({ data, ports }) => {
  const failure = (/** @type {unknown} */ error) => ({ failure: { what: "plait.wasm can't be run", why: String(error), next: ["reload the page"] } });
  ports[0].postMessage(await loaded.then((module) => module.answer(data)).catch(failure));
});
