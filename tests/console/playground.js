// The two hosts of the playground, for its tests and its benchmark. The static site lies beside the programs.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { extname, join } from "node:path";
import { createInterface } from "node:readline";
import { deflateSync } from "node:zlib";
import { program } from "./cluster.js";

export const SITE = join(program, "../../playground");
const TYPES = { ".html": "text/html", ".css": "text/css", ".js": "text/javascript" };

// A plain web server, which has the site in a subdirectory and does not know WebAssembly.
export async function serveSite() {
  const server = createServer((request, answer) => {
    const name = new URL(request.url, "http://127.0.0.1").pathname.match(/^\/class\/(.*)/)?.[1].replace(/^$/, "index.html") ?? "none";
    readFile(join(SITE, name)).then((bytes) => answer.setHeader("content-type", TYPES[extname(name)] ?? "application/octet-stream").end(bytes), () => answer.writeHead(404).end());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { address: `http://127.0.0.1:${server.address().port}/class/`, close: () => server.close().closeAllConnections() };
}

export async function serveNatively(...files) {
  const child = spawn(program, ["play", "--json", "--port", "0", ...files], { stdio: ["ignore", "pipe", "inherit"] });
  for await (const line of createInterface(child.stdout)) return { address: JSON.parse(line).address, close: () => child.kill() };
  throw new Error("plait play has printed no address");
}

export const linkTo = (place) => `#run=${deflateSync(typeof place === "string" ? place : JSON.stringify(place)).toString("base64url")}`;

// A run of commands, each with its time in seconds.
export const runOf = (setup, ...commands) => ({ setup, actions: commands.map(([s, text]) => [Math.round(s * 1e9), { do: "command", text }]) });

// Asks the host of a page for the frame of a moment.
export const frameAt = (page, run, to) => page.evaluate(async ([run, to]) => {
  const { call } = await import("./play/host.js");
  for (;;) {
    const answer = await call({ do: "go", run, from: to, to, stop: "never", brief: false });
    if (answer.reached === undefined) return answer;
  }
}, [JSON.stringify(run), to]);

// Plays a link on the host of a page. `outcome` is what a later release must show too; times and the fingerprint may change.
export async function outcomeOf(page, link) {
  const { run, at = 0 } = await page.evaluate(async (hash) => (await import("./play/link.js")).decode(hash), link);
  const { whole } = await frameAt(page, run, at);
  const actions = whole.deeds.map(({ result }) => ({
    hasFailed: !result || "failure" in result,
    statements: result?.answers?.map(({ outcome, rows }) => ({ outcome, rows })) ?? [],
    answer: result?.answer ?? null,
  }));
  const outcome = { actions, hasPassedLab: whole.lab?.record?.passed ?? null, violations: whole.violations };
  return { fingerprint: whole.fingerprint, outcome };
}
