// Records a kill on real processes, for the lesson on the real servers and for README's animation.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { Cluster } from "./cluster.js";

const PORT_BASE = 30300;
// The first buyers have ordered after this time.
const WARM_UP_MS = 2500;

// Starts a cluster with the words `up`, lets buyers come, and kills the machine with the cache's primary.
// Returns the console's recording as a page and as its data, the time of the kill, and the commands.
export async function recordKill(up, beforeMs, afterMs) {
  const cluster = await Cluster.up(PORT_BASE, up);
  try {
    const file = join(cluster.home, "kill.html");
    const { leader, real } = await cluster.json("status");
    const primary = Object.entries(real?.[1]?.nodes ?? {}).find(([, redis]) => redis.text.startsWith("primary"))?.[0] ?? leader;
    const load = ["load", "buyers", "--detach"];
    await cluster.json(...load);
    const recorded = cluster.json("console", "--record", file, "--for", `${WARM_UP_MS + beforeMs + afterMs + 1000}ms`);

    await pause(WARM_UP_MS + beforeMs);
    const kill = ["kill", primary];
    await cluster.json(...kill);
    await recorded;

    const page = readFileSync(file, "utf8");
    const data = JSON.parse(page.match(/id="recording">(.*)<\/script>/s)[1]);
    const commands = [up, load, kill].map((words) => `plait ${words.join(" ")}`);
    return { page, data, killedAt: data.stories.at(-1).from_us / 1000, commands };
  } finally {
    await cluster.remove();
  }
}
