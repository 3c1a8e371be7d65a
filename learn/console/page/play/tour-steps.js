// The steps of the tour: what each does to the cluster, and what it says. tests/console/tour.js checks each claim.
import { NODES } from "../dom.js";
import { act, inTurn, now, step, travel } from "./run.js";

const MS = 1e6;
/** Most messages that a step waits for. */
const MESSAGES_MAX = 200;

const TABLES = `CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, item VARCHAR(20));
CREATE TABLE stock (id INT PRIMARY KEY, item VARCHAR(20), pieces INT, buyer VARCHAR(20));
INSERT INTO stock VALUES (1, 'lamp', 1, NULL)`;
const COUNT_ORDERS = "SELECT CONCAT(COUNT(*), IF(COUNT(*) = 1, ' order', ' orders')) FROM orders";
const COUNT_LAMPS = "SELECT CONCAT(pieces, ' left') FROM stock WHERE id = 1";

/** @param {string} item @returns {string} */
const order = (item) => `INSERT INTO orders (item) VALUES ('${item}'); SELECT CONCAT('id ', LAST_INSERT_ID())`;
/** @param {string} buyer @returns {string} */
const takeLamp = (buyer) => `BEGIN; ${COUNT_LAMPS}; UPDATE stock SET pieces = 0, buyer = '${buyer}' WHERE id = 1`;

/** @param {string} text @returns {Action} */
const command = (text) => ({ do: "command", text });
/** @param {string} node @param {string} sql @returns {Action} */
const statements = (node, sql) => command(`sql ${node} -e "${sql}"`);
/** @param {string} name @param {string} node @param {string} sql @returns {Action} */
const session = (name, node, sql) => ({ do: "sql", session: name, node, sql });

/** @param {string} text @returns {Promise<Outcome>} */
const carryOut = (text) => act(command(text), true);
/** @param {number} ms @returns {Promise<unknown>} */
const pass = (ms) => travel(() => now.at + ms * MS);

/** @param {string} name @returns {Inside | undefined} */
const inside = (name) => now.moment?.insides[NODES.indexOf(name)];
/** @returns {string} */
const leader = () => NODES.find((name) => inside(name)?.role === "leader") ?? "";
/** @param {string[]} names @returns {string} */
const otherThan = (...names) => NODES.find((name) => !names.includes(name)) ?? "";
/** @param {string} name @returns {number} */
const lastIndex = (name) => inside(name)?.entries.at(-1)?.[0] ?? 0;

/** Goes on from message to message. @param {() => unknown} holds @returns {Promise<void>} */
async function until(holds) {
  for (let messages = 0; !holds(); messages++) {
    if (messages === MESSAGES_MAX) throw new Error("the cluster has not done what this step shows");
    await step({ message: [] });
  }
}

/** Sends a request of the shop. A refusal is an answer like any other. @param {string} node @param {string} label @param {Action} action @param {boolean} waits @returns {Promise<ShopRequest>} */
async function ask(node, label, action, waits = true) {
  const answered = act(action, waits).catch(() => {});
  await (waits ? answered : inTurn(async () => {}));
  return { node, label, at: now.run.actions.at(-1)?.[0] ?? 0 };
}

/** Chance decides the elections, so the later steps learn here who has which part. */
const cast = { winner: "", voter: "", heir: "" };

const NEWEST = "#entries tr:last-child .entry";
/** @param {string} name @returns {string} */
const newestOn = (name) => `#entries tr:last-child .${name} .entry`;

/** @type {TourStep[]} */
const ONE_ORDER = [
  {
    title: "A shop on three nodes",
    word: "node",
    meaning: "A node is one server with a full copy of the shop's data.",
    text: () => "Your shop keeps its database, its cache and its files on n1, n2 and n3. Buyers may use any of them. This page runs the nodes' real code, and stops the time at each step.",
    real: "In Magento's cloud, each of three servers runs MariaDB Galera, Redis and GlusterFS.",
    marks: () => "#logs thead th",
    run: async () => {
      await act(session("C", "n1", TABLES), true);
      await act(session("C", "n2", "BEGIN; INSERT INTO orders (item) VALUES ('tea')"), true);
      await pass(100);

      const requests = [];
      for (const node of NODES) requests.push(await ask(node, "A buyer asks for lamps", statements(node, COUNT_LAMPS)));
      return requests;
    },
  },
  {
    title: "One list of changes",
    word: "log",
    meaning: "The log is a numbered list of all changes. Each item is an entry.",
    text: () => "Each column is one node's log. After Plait's own first entries, the shop has made the tables orders and stock, put one lamp in stock, and reserved numbers for orders. All nodes make the same changes in the same order, so their copies stay equal.",
    real: "Galera orders its changes too, but Redis and GlusterFS each go their own way.",
    reveals: ["entries"],
    marks: () => "#entries",
    run: async () => [],
  },
  {
    title: "An order sets out",
    word: "leader",
    meaning: "The leader is the one node that adds entries to the log. The others follow it.",
    text: () => "Eva orders tea, and her request reaches n2. But n1 leads, so n2 sends the order to n1. Eva waits.",
    real: "Galera has no leader: each node sends its changes to all, and they agree on the order together.",
    reveals: ["office"],
    message: { kind: "write", caption: "Put this order into the log." },
    marks: () => "#flight td:last-child, #log-n1 .office",
    run: async () => {
      const request = await ask("n2", "Eva orders tea", session("C", "n2", "COMMIT"), false);
      await step({ message: ["write"] });
      return [request];
    },
  },
  {
    title: "The first disk",
    word: "sync",
    meaning: "To sync is to write to the disk, so that a power cut does not lose the entry.",
    text: () => "n1 has added the order to its log, synced it, and sent it on. One disk is not enough, because that disk could break. Eva still waits.",
    real: "Galera waits until the other nodes have received a change, not until their disks have it.",
    reveals: ["state"],
    message: { kind: "entries", caption: "Store this entry." },
    marks: () => newestOn("n1"),
    run: async (requests) => {
      await step({ message: ["entries"] });
      await pass(2);
      return requests;
    },
  },
  {
    title: "The second disk",
    word: "committed",
    meaning: "A leader's own entry is committed when two disks have it, and so are all before it (Raft paper, 5.4.2).",
    text: () => "A second node has synced the order, and has told n1. So n1 moves its commit index to this entry. From now on, the loss of any one node can't lose the order.",
    real: "In Galera, each node's own settings decide when its disk gets the order.",
    reveals: ["commit-index"],
    marks: () => `${newestOn("n1")}, #log-n1 .commit-index`,
    run: async (requests) => {
      await until(() => inside("n1")?.committed === lastIndex("n1"));
      return requests;
    },
  },
  {
    title: "The answer comes back",
    word: "apply",
    meaning: "To apply a committed entry is to make its change in the node's own copy.",
    text: () => "All three nodes have applied the order, and only then has Eva got her answer. So her next page shows the order, even if n3 serves it.",
    real: "Galera answers before the other nodes have applied the order, so her next page can miss it.",
    marks: () => ".request",
    run: async (requests) => {
      await step("done");
      return [...requests, await ask("n3", "Eva looks", statements("n3", COUNT_ORDERS))];
    },
  },
];

/** @type {TourStep[]} */
const MANY_BUYERS = [
  {
    title: "Ids in steps of three",
    word: "id",
    meaning: "An id is the number that the database gives a new row.",
    text: () => "Each node gives only every third id, so no two give the same. n1 counts 1, 4, 7, n2 counts 2, 5, 8, and n3 counts 3, 6, 9. To repeat none after a crash, a node first reserves its ids in the log, above the highest one so far. That was 11, so n3 skips to 12 and 15.",
    real: "Galera steps by three and skips too, but it reserves nothing.",
    marks: () => ".request",
    run: async () => {
      const requests = [];
      for (const node of NODES) {
        for (const item of ["cup", "pot"]) requests.push(await ask(node, `A ${item}`, statements(node, order(item))));
      }
      return requests;
    },
  },
  {
    title: "Two buyers, one lamp",
    word: "transaction",
    meaning: "A transaction is a group of changes that count together or not at all.",
    text: () => "Ada on n1 and Ben on n2 each begin a transaction, see one lamp left, and take it. Neither has finished. So the log has nothing new, and neither node knows of the other buyer.",
    real: "It is the same in Galera, where a lock on a row holds only on its own node.",
    marks: () => ".request",
    run: async () => [
      await ask("n1", "Ada takes the lamp", session("A", "n1", takeLamp("Ada"))),
      await ask("n2", "Ben takes the lamp", session("B", "n2", takeLamp("Ben"))),
    ],
  },
  {
    title: "The first one wins",
    word: "certification",
    meaning: "Certification refuses a transaction if one of its rows has changed since it was read.",
    text: () => "Both finish, and Ada's entry comes first in the log. Each node sees that Ben read the lamp's row before Ada changed it, and refuses his entry. Ben gets error 1213, and must begin again.",
    real: "Galera refuses him too, but before MariaDB 11.6 it sells the lamp twice if Ada pays between Ben's read and his update.",
    offers: ["sql", "conflict"],
    invitation: "Below, you can now type SQL as Ada and Ben.",
    marks: () => `${NEWEST}, #requests .n2 .request`,
    run: async () => {
      const ada = await ask("n1", "Ada pays", session("A", "n1", "COMMIT"), false);
      const ben = await ask("n2", "Ben pays", session("B", "n2", "COMMIT"));
      await pass(100);
      return [ada, ben, await ask("n3", "The lamp's buyer", statements("n3", "SELECT buyer FROM stock"))];
    },
  },
];

/** @type {TourStep[]} */
const FAILURES = [
  {
    title: "The leader dies",
    word: "timer",
    meaning: "A node's timer counts down while it hears no leader. At zero, the node tries to lead.",
    text: () => `n1 is killed, and no order can be acknowledged. The others have seen its connections close, so they have cut their timers short. After a silent failure they would wait longer. The timer of ${cast.winner} ends first.`,
    real: "Galera needs no election, but its other nodes also stop until they agree that n1 is gone.",
    reveals: ["timer"],
    marks: () => "#log-n2 .timer, #log-n3 .timer",
    run: async () => {
      await carryOut("kill n1");
      await pass(5);
      const left = (/** @type {string} */ name) => inside(name)?.timer?.[0] ?? Infinity;
      cast.winner = left("n2") <= left("n3") ? "n2" : "n3";
      cast.voter = otherThan("n1", cast.winner);
      return [];
    },
  },
  {
    title: "An election",
    word: "term",
    meaning: "A term is a numbered period with at most one leader. A node has one vote in each term.",
    text: () => `${cast.winner} has made sure that it could win. Now it begins term 2, votes for itself, and asks ${cast.voter} for its vote. Each entry shows the term in which it was made, as t1.`,
    real: "Galera numbers its lists of members in a similar way, and calls them views.",
    reveals: ["term"],
    offers: ["controls"],
    invitation: "You can now move the time yourself, and read each message.",
    message: { kind: "vote-request", caption: "Vote for me in term 2." },
    marks: () => `#log-${cast.winner} .ballot, #flight td:last-child`,
    run: async () => {
      await step({ message: ["vote-request"] });
      return [];
    },
  },
  {
    title: "Two are enough",
    word: "majority",
    meaning: "A majority is two of the three nodes. There can never be two separate majorities.",
    text: () => `${cast.winner} has two votes, and leads term 2. Less than a second after the kill, the shop takes orders again, and has lost none. The new entries have another colour, and the disk of n1 lacks them.`,
    real: "Galera also goes on with two of three nodes, and calls them the primary component.",
    marks: () => `#log-n2 .ballot, #log-n3 .ballot, ${NEWEST}`,
    run: async () => {
      await until(leader);
      return [
        await ask(cast.winner, "Eva orders a spoon", statements(cast.winner, order("spoon"))),
        await ask(cast.voter, "Eva looks", statements(cast.voter, COUNT_ORDERS)),
      ];
    },
  },
  {
    title: "The node comes back",
    word: "catch up",
    meaning: "To catch up is to fetch the entries that a node has missed.",
    text: () => `n1 is started again. It follows ${cast.winner}, has caught up, and serves the same orders as the others.`,
    real: "A Galera node gets the missing changes, or else a whole copy, from a node called its donor.",
    offers: ["cluster"],
    invitation: "Below, you can now kill and isolate nodes yourself.",
    marks: () => `#log-n1 .office, ${newestOn("n1")}`,
    run: async () => {
      await carryOut("mend");
      await pass(100);
      return [await ask("n1", "Eva looks", statements("n1", COUNT_ORDERS))];
    },
  },
  {
    title: "A network partition",
    word: "lease",
    meaning: "A lease is the leader's permission to answer reads, for 300 ms at a time.",
    text: () => `A partition isolates ${cast.voter}. Its lease has ended, and the two others take a new order without it. ${cast.voter} still runs, but its copy is old. So it refuses, instead of giving a wrong answer.`,
    real: "A Galera node refuses too, but only after some seconds, and until then its answers can be old.",
    reveals: ["lease"],
    marks: () => `#log-${cast.voter} .lease, #requests .${cast.voter} .request`,
    run: async () => {
      await carryOut(`cut ${cast.voter}`);
      await pass(1500);
      return [
        await ask(cast.winner, "Eva orders honey", statements(cast.winner, order("honey"))),
        await ask(cast.voter, "Eva looks", statements(cast.voter, COUNT_ORDERS)),
      ];
    },
  },
];

/** @type {TourStep[]} */
const CACHE_AND_FILES = [
  {
    title: "A cart in the cache",
    word: "primary",
    meaning: "The primary is the one node that changes the cache. In Plait, that is the leader.",
    text: () => `The network is healed. Eva puts jam into her cart, which the shop keeps in the cache. ${cast.winner} is the primary, and the change goes through the same log as the orders.`,
    real: "Redis acknowledges a change at once, and copies it to the other nodes afterwards.",
    marks: () => NEWEST,
    run: async () => {
      await carryOut("mend");
      await pass(500);
      const request = await ask(cast.winner, "Eva fills her cart", command(`cache --via ${cast.winner} SET cart jam`));
      await pass(100);
      return [request];
    },
  },
  {
    title: "The cache fails over",
    word: "failover",
    meaning: "In a failover, another node becomes the primary.",
    text: () => `${cast.winner} is killed. ${cast.heir} wins the next election, and so becomes the primary too. The cart was committed, so Eva still finds her jam.`,
    real: "Redis's Sentinels need seconds to choose a new primary, which can lack the last changes.",
    offers: ["cache"],
    invitation: "Below, you can now send commands to the cache.",
    marks: () => `#log-${cast.heir} .office, .request`,
    run: async () => {
      await carryOut(`kill ${cast.winner}`);
      await until(leader);
      cast.heir = leader();
      await pass(500);
      return [await ask(cast.heir, "Eva's cart", command(`cache --via ${cast.heir} GET cart`))];
    },
  },
  {
    title: "A file on all nodes",
    word: "shared directory",
    meaning: "A shared directory has the same files on all nodes.",
    text: () => "All nodes run again. The owner saves an offer in pub/media on n1. That goes through the log too. As soon as n1 has answered, n2 and n3 read the new file.",
    real: "GlusterFS writes to each copy by itself, so copies can differ and must then be healed.",
    offers: ["files"],
    invitation: "Below, you can now save and read files.",
    marks: () => ".request",
    run: async () => {
      await carryOut("mend");
      await pass(500);
      const read = (/** @type {string} */ node) => ask(node, "Read offer.txt", command(`files --node ${node} cat pub/media/offer.txt`));
      return [await ask("n1", "Save offer.txt", command("files --node n1 write pub/media/offer.txt 'Free tea'")), await read("n2"), await read("n3")];
    },
  },
  {
    title: "Your turn",
    word: "fault",
    meaning: "A fault is something that you break on purpose: a process, a link, a disk or a clock.",
    text: () => "One log has kept the orders, the cart and the file equal on three nodes. Its algorithm is called Raft. Now make your own faults, and go back in time with the slider. Or try the Labs and Find the bug.",
    real: "On Linux, plait up --real runs the real Galera and Redis for you to break.",
    offers: ["controls", "cluster", "sql", "cache", "files", "others"],
    marks: () => "#entries",
    run: async () => {
      await pass(100);
      return [];
    },
  },
];

export const STEPS = [...ONE_ORDER, ...MANY_BUYERS, ...FAILURES, ...CACHE_AND_FILES];
