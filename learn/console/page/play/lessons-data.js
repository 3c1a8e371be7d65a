// The lessons on the database, the cache and the files.
import { NODES, listed } from "../dom.js";
import { act, now } from "./run.js";
import { Meter, buyers, cachePrimary, capitalised, carryOut, clearNotes, counted, machine, note, openShop, startBuyers } from "./measuring.js";
import { offerDeed, predict, press, result, say, showWatching, waitUntil, watch } from "./teaching.js";

/** Visits a second at which single ids can be followed. */
const SLOW_RATE = 3;

/** @returns {Promise<void>} */
async function endBuyers() {
  await carryOut("end-load");
  await waitUntil(() => now.whole?.job?.state === "ended");
}

/** Begins again with an empty table and few buyers. @param {string} options @returns {Promise<void>} */
async function reopenShop(options) {
  await endBuyers();
  await startBuyers(`--rate ${SLOW_RATE} ${options}`);
  await waitUntil(() => !now.moment?.shop?.has_ended);
}

/** @param {number[]} ids @returns {boolean} */
const areInStepsOfThree = (ids) => ids.every((id) => id % 3 === ids[0] % 3);

/** @type {Lesson} */
export const THREE_WRITERS = {
  title: "Three writers, unique ids",
  claim: "All three database instances accept reads and writes, and no two rows get the same id.",
  opening: openShop,
  teach: async () => {
    await predict("All three machines take orders at the same time. How do they avoid giving two orders the same id?",
      ["One machine hands out all ids", "Each has its own series of ids", "They retry after a clash"], ".service.database");
    await offerDeed("Open a new shop with few buyers, so that you can follow each order.", "Open a quiet shop", ".service.database");
    showWatching("Each new row shows its id, and the machine that wrote it.", ".service.database");
    await reopenShop("");
    await waitUntil(() => NODES.every((name) => now.moment?.shop?.buyers.own_ids[name]?.length === 3));

    const series = Object.entries(buyers().own_ids);
    await result(series.every(([, ids]) => areInStepsOfThree(ids)) ? 1 : -1,
      `${series.map(([name, ids]) => `${name} gave ${ids.join(", ")}`).join("; ")}. Each counts in steps of three, from its own start.`, ".service.database");

    await predict("To avoid conflicts, Magento's cloud usually sends all SQL to one machine. Which ids do the orders get then?", ["1, 2, 3, 4", "1, 4, 7, 10"]);
    await offerDeed("Open a new shop, in which all web servers use one machine's database.", "Use one writer");
    showWatching("The last buyers leave, and new ones come.", ".service.database");
    await reopenShop("--one-writer");
    const meter = new Meter();
    await waitUntil(() => meter.orders.length >= 5);

    const ids = meter.orders.map((order) => order.order_id ?? 0);
    await result(areInStepsOfThree(ids) ? 1 : 0,
      `${listed(meter.writers)} gave ${ids.join(", ")}. The other series stay unused, so another machine can take over. A gap in the ids is no lost order.`, ".service.database");
  },
};

/** @type {Lesson} */
export const SPLIT = {
  title: "The network splits",
  claim: "Transactional integrity is guaranteed: the copies never contradict each other.",
  opening: openShop,
  teach: async () => {
    await predict("Suppose n3 is cut off from n1 and n2, but runs, and buyers can reach it. Which machines go on selling?",
      ["All three, and they merge later", "Only n1 and n2", "None"], "#machine-n3");
    await press("Cut n3's links to the other machines. That is a network partition.", "Cut n3", "cut n3");
    const meter = new Meter();
    await watch("Compare the rows of n3 with the others.", 6000, ".service.database");

    const { writers } = meter;
    await result(writers.includes("n3") ? 0 : writers.length ? 1 : 2,
      `${listed(writers)} took ${counted(meter.orders.length, "order")}, because they are a majority. n3 alone takes none, so there is no split brain: no second, conflicting history.`, "#machine-n3");

    await press("Repair the network.", "Heal everything", "mend");
    await watch("n3 fetches the orders that it has missed, and then sells again.", 4000, "#machine-n3");

    await predict("Some buyers were waiting when the network split. Is any acknowledged order lost?", ["Yes, a few", "No, none"]);
    await offerDeed("End the visits. Plait then compares each buyer's answer with the data on each machine.", "Check all orders");
    showWatching("The last buyers leave, and the machines are read.");
    await endBuyers();

    const { verdict, steps, sentence = "" } = now.whole?.job?.result ?? {};
    const unknown = steps?.order.unknown ?? 0;
    await result(verdict === "valid" ? 1 : verdict === "invalid" ? 0 : -1,
      `${capitalised(sentence)}.${unknown ? ` ${capitalised(counted(unknown, "buyer"))} got no clear answer, and must check before ordering again.` : ""}`);
  },
};

const STOCK = "CREATE TABLE stock (id INT PRIMARY KEY, pieces INT, buyer VARCHAR(20)); INSERT INTO stock VALUES (1, 1, NULL)";
const RIVALS = [{ name: "Eva", node: "n1" }, { name: "Bob", node: "n3" }];

/**
 * Both read the stock, and then each buys in turn. A restart ends their sessions, so each round has its own.
 * @param {number} round @returns {Promise<string[]>} those who were told that they have the lamp
 */
async function raceForLamp(round) {
  clearNotes();
  await carryOut('sql n1 -e "UPDATE stock SET pieces = 1, buyer = NULL"');
  await watch("One lamp is in stock.", 800);

  for (const { name, node } of RIVALS) {
    const { answers } = await act({ do: "sql", session: name + round, node, sql: "BEGIN; SELECT pieces FROM stock WHERE id = 1" });
    note(node, `${name} sees ${answers?.at(-1)?.rows[0]?.[0]} lamp`);
  }
  await watch("Eva and Bob each begin a transaction, and read the stock.", 2200, ".notes p");

  const winners = [];
  for (const { name, node } of RIVALS) {
    const { answers = [] } = await act({ do: "sql", session: name + round, node, sql: `UPDATE stock SET pieces = 0, buyer = '${name}' WHERE id = 1; COMMIT` });
    const refusal = answers.find((answer) => answer.code !== null);
    if (refusal) note(node, `✕ ${name}: error ${refusal.code}`, "bad");
    else note(node, `✓ ${name} has the lamp`, "good");
    if (!refusal) winners.push(name);
    await watch(`${name} buys it, and commits.`, 1600, ".notes p");
  }
  return winners;
}

/** @type {Lesson} */
export const LAST_LAMP = {
  title: "The last lamp",
  claim: "Transactional integrity is guaranteed, also when two machines change the same row.",
  opening: () => openShop(`sql n1 -e "${STOCK}"`),
  teach: async () => {
    const answers = ["Neither", "One of them", "Both"];
    await predict("One lamp is left. Eva on n1 and Bob on n3 both see it, and both buy it. Who is told \"it is yours\"?", answers);
    await offerDeed("Let them race. Both read the stock first. Then Eva sets it to 0 and commits, and a moment later Bob does.", "Let both buy");
    const winners = await raceForLamp(1);
    await result(winners.length, `${listed(winners)} has it. The other is refused with error 1213, at COMMIT at the latest, because the row has changed. The shop must retry, and then finds no stock.`, ".notes p");

    await predict("That was Plait's database. Magento's cloud runs MariaDB Galera, whose rules Plait can imitate. Who is told \"it is yours\" then?", answers);
    await offerDeed("Restart the machines with Galera's rules, and repeat the race.", "Use Galera's rules");
    clearNotes();
    showWatching("The machines restart in turn.");
    await carryOut("up --set galera_compat=on");
    await watch("All three machines serve again.", 1500);
    const underGalera = await raceForLamp(2);
    await result(underGalera.length, `${listed(underGalera)} now own the same lamp: a lost update. Bob wrote after Eva's commit, so Galera saw no conflict. It does not check what he had read earlier.`, ".notes p");
    await say("The copies agree, and the shop is still wrong. So let the UPDATE itself test the stock, and check that it has changed a row.",
      { code: "UPDATE stock SET pieces = pieces - 1\nWHERE id = 1 AND pieces > 0" });
  },
};

/** Cuts the primary off while Eva fills her cart there. @param {string} item @returns {Promise<{ isAcknowledged: boolean, isKept: boolean, heir: string }>} */
async function fillCartInFailover(item) {
  const primary = cachePrimary();
  note(primary, `Eva adds ${item}…`);
  showWatching(`${primary} is cut off, just as Eva puts ${item} into her cart there.`, `#machine-${primary}`);

  // Both are sent at once, so that no time passes between them.
  const [cut, added] = [carryOut(`cut ${primary}`), carryOut(`cache --via ${primary} SET cart ${item}`).then(({ done }) => done === "OK", () => false)];
  await cut;
  const isAcknowledged = await added;
  note(primary, isAcknowledged ? `✓ Eva added ${item}` : "✕ Eva: an error", isAcknowledged ? "good" : "bad");

  await waitUntil(() => cachePrimary() && cachePrimary() !== primary);
  const heir = cachePrimary();
  await watch(`${heir} has become the primary. Eva's next request goes there.`, 3000, `#machine-${heir} .service.cache`);
  const { done = "" } = await carryOut(`cache --via ${heir} GET cart`);
  const isKept = done.includes(item);
  note(heir, isKept ? `Her cart has ${item}` : "Her cart is empty", isAcknowledged && !isKept ? "bad" : "");
  return { isAcknowledged, isKept, heir };
}

/** @type {Lesson} */
export const CART = {
  title: "One primary for the carts",
  claim: "The cache, Redis, has one active primary and two replicas that can take over.",
  opening: () => openShop("up --set cache.classic=on"),
  teach: async () => {
    const answers = ["She is told OK, and the cart is kept", "She is told OK, and the cart is lost", "She gets an error"];
    const seen = (/** @type {{ isAcknowledged: boolean, isKept: boolean }} */ { isAcknowledged, isKept }) => (isAcknowledged ? Number(!isKept) : 2);

    await say("Unlike the database, the cache has one writer: the primary. Under Redis's rules it answers at once, and copies to the replicas afterwards.", { marks: ".service.cache" });
    await predict("The primary is cut off from its replicas, just as Eva puts jam into her cart there. What happens to her?", answers, ".cache-role.primary");
    await offerDeed("Cut the primary off, and let Eva add jam.", "Cut the primary");
    const first = await fillCartInFailover("jam");
    await result(seen(first), `The old primary still thinks that it is one. The new primary, ${first.heir}, ${first.isKept ? "had got" : "never got"} the jam. Asynchronous replication can lose the last acknowledged writes.`, ".notes p");

    await predict("Now the primary answers only when a replica has the write too. That is Plait's own rule. What happens to Eva?", answers);
    await offerDeed("Repair the network, change the rule, and cut the primary off again.", "Try it again");
    clearNotes();
    showWatching("The machines restart in turn.");
    await carryOut("mend");
    await carryOut("up --set cache.classic=off");
    await watch("All three machines serve again.", 3000);
    const second = await fillCartInFailover("tea");
    await result(seen(second), `The old primary ${second.isAcknowledged ? "has said OK" : "could reach no replica, so it did not say OK"}. Eva knows to try again. The price is that each write waits for a second machine.`, ".notes p");
  },
};

/** @param {string} node @returns {Promise<boolean>} */
async function readsPhoto(node) {
  const isThere = await carryOut(`files --node ${node} cat pub/media/lamp.jpg`).then(({ text }) => text === "photo", () => false);
  note(node, isThere ? "✓ reads lamp.jpg" : "✕ has no lamp.jpg", isThere ? "good" : "bad");
  return isThere;
}

/** @type {Lesson} */
export const FILES = {
  title: "Four shared directories",
  claim: "All machines share var, pub/media, pub/static and app/etc, on a replicated file system.",
  opening: openShop,
  teach: async () => {
    await say("Each machine has its own read-only copy of the code. What the shop writes, such as invoices and uploads, goes to four shared directories.", { marks: ".service.files" });
    await predict("The owner uploads a photo to pub/media on n1. Right after that, n1 dies. What does a buyer on n3 see?", ["The photo", "No photo until n1 is back", "No photo, ever"]);
    await offerDeed("Upload the photo on n1.", "Upload lamp.jpg");
    await carryOut("files --node n1 write pub/media/lamp.jpg photo");
    note("n1", "✓ saved lamp.jpg", "good");

    await press("n1 has acknowledged the upload. Now kill it.", "Kill n1", "kill n1");
    await watch("The other machines look for the photo.", 2500, ".service.files");
    await waitUntil(() => machine("n3")?.files.works);
    const readers = [];
    for (const node of ["n2", "n3"]) if (await readsPhoto(node)) readers.push(node);
    await result(readers.includes("n3") ? 0 : -1, `${listed(readers) || "No machine"} can read it: the file was copied before n1 said "saved". A file outside those directories would be on n1 alone.`, ".notes p");
  },
};
