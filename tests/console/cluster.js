// A cluster and a headless Chromium for the tests and the benchmark. PLAIT names the program under test.
import { execFile, execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { chromium, firefox } from "playwright-core";

export const program = resolve(fileURLToPath(new URL("../..", import.meta.url)), process.env.PLAIT ?? "target/release/plait");
export const PATIENCE_MS = 60000;

const isFree = (port) => new Promise((done) => {
  const server = createServer().once("error", () => done(false));
  server.listen(port, "127.0.0.1", () => server.close(() => done(true)));
});

export class Cluster {
  // Starts a cluster in a new directory. Its ports are above those of the tests in tests/it.
  // `base` is the first port to try, and `words` is the command that starts it.
  static async up(base = 28000, words = ["up"]) {
    const cluster = new Cluster();
    cluster.home = mkdtempSync(join(tmpdir(), "plait-console-"));
    cluster.base = base;
    while (!(await isFree(cluster.base + 6))) cluster.base += 200;
    try {
      cluster.address = (await cluster.json(...words)).console;
    } catch (error) {
      // A site whose first page fails stays up.
      await cluster.remove().catch(() => {});
      throw error;
    }
    return cluster;
  }

  get environment() {
    return { ...process.env, PLAIT_HOME: this.home, PLAIT_NAME: "default", PLAIT_PORT_BASE: String(this.base) };
  }

  // Runs a command, which must succeed, and returns its document.
  json(...words) {
    return new Promise((done, fail) => execFile(program, ["--json", ...words], { env: this.environment, maxBuffer: 1 << 28 },
      (error, out, err) => (error ? fail(new Error(`plait ${words.join(" ")}: ${out}${err}`)) : done(JSON.parse(out)))));
  }

  // The address of one of the console's routes, with the token.
  route(name) {
    return this.address.replace("/?", `/api/${name}?`);
  }

  async remove() {
    await this.json("lab", "reset");
    await this.json("down", "--wipe");
    this.forget();
  }

  forget() {
    rmSync(this.home, { recursive: true });
  }
}

export const launch = () => chromium.launch({
  executablePath: execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim(),
  args: ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});

// Debian's Firefox is driven through WebDriver BiDi. All names of hosts lead to this machine.
export const launchFirefox = () => firefox.launch({
  channel: "moz-firefox",
  executablePath: execFileSync("sh", ["-c", "command -v firefox-esr || command -v firefox"], { encoding: "utf8" }).trim(),
  firefoxUserPrefs: { "network.dns.forceResolve": "127.0.0.1" },
});

// Opens a page and waits until it shows the cluster. `page.troubles` collects errors, dialogs, and requests to other hosts.
export async function open(browser, address, options = {}) {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, ...options });
  page.troubles = [];
  page.setDefaultTimeout(PATIENCE_MS);
  page.on("pageerror", (error) => page.troubles.push(error.stack));
  page.on("dialog", (dialog) => [page.troubles.push(`dialog: ${dialog.message()}`), dialog.dismiss()]);
  page.on("console", (line) => line.text().includes("Content Security Policy") && page.troubles.push(line.text()));
  page.on("request", (request) => /^(file:|data:|blob:|http:\/\/127\.0\.0\.1:)/.test(request.url()) || page.troubles.push(request.url()));
  await page.goto(address);
  await page.waitForSelector("html[data-ready]", { state: "attached" }).catch((error) => {
    throw new Error(`${error.message}\n${page.troubles.join("\n")}`);
  });
  return page;
}

// Repeats `look` until it no longer throws.
export async function eventually(look) {
  const deadline = Date.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await look();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await pause(50);
    }
  }
}
