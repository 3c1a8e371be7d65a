// The lessons in which machines and the boxes before them fail.
import { NODES, listed, seconds, took } from "../dom.js";
import { known } from "../source.js";
import { chooseRequest } from "../shop.js";
import { Meter, buyers, cachePrimary, capitalised, carryOut, counted, holdersOf, machine, openShop } from "./measuring.js";
import { offerDeed, predict, press, result, say, showWatching, waitUntil, watch } from "./teaching.js";

/** @type {Lesson} */
export const SHOP = {
  title: "A shop on three machines",
  claim: "In Magento's Pro architecture, each of three machines runs the whole shop.",
  opening: openShop,
  teach: async () => {
    await say("Plait is a testbed for this architecture, and runs here in your browser. Each dot is a buyer's request: a page, a cart or an order.", { marks: "#crowd" });
    await say("The CDN keeps copies of pages, and answers most page requests itself. Carts and orders can't be cached, so they go on.", { marks: "#cdns .unit" });
    await say("A load balancer sends each request to one machine. It keeps checking their health, and leaves out a machine that fails.", { marks: "#balancers .unit" });
    await say("Each machine has a web server, a cache for carts, a database for orders, and files for invoices. All three work at once.", { marks: "#machine-n2" });

    await predict("One machine takes an order. How many machines have it a moment later?", ["Only that one", "Two: it and a backup", "All three"]);
    await offerDeed("Follow one order on its way. You can do that for any request, with a click on its dot.", "Follow an order");
    const order = known.requests.findLast((request) => request.order_id !== undefined);
    if (!order?.order_id) throw new Error("no order has been acknowledged");
    chooseRequest(order);
    await watch("The grey line is its way, and its card has the time of each hop.", 3000, "#request");

    const holders = holdersOf(order.order_id);
    await result(holders.length - 1,
      `${order.writer} wrote order ${order.order_id} in ${took((order.to ?? 0) - order.from)}. Now ${listed(holders)} have it. Each copy shows its newest orders, in their writer's colour.`, ".service.database");
    chooseRequest(null);
    await say("The chart shows each order's outcome. Acknowledged: it is stored. Refused: it is not. Unknown: no clear answer came, so it may be stored.", { marks: "#seen-card" });
  },
};

/** @type {Lesson} */
export const INTEGRATION = {
  title: "Integration has one server",
  claim: "Integration, where developers test, is not built like Production.",
  setup: { single: true },
  opening: openShop,
  teach: async () => {
    await say("This is an Integration environment. It has one server, and no CDN or balancer. Only Staging and Production have three machines.", { marks: "#machine-n1" });
    await predict("The only server is killed. What do buyers see?", ["A short pause", "Pages work, and orders fail", "Everything fails"]);
    await press("Kill the server, as a crash would.", "Kill n1", "kill n1");
    const outage = new Meter();
    await watch("Each cross is a refused request.", 5000);

    const seen = outage.isSelling ? 0 : outage.count("page", "acknowledged") > outage.count("page", "refused") ? 1 : 2;
    await result(seen, `${capitalised(counted(outage.failed, "request"))} failed in ${seconds(buyers().at - outage.from)}. No other machine can take over, so the shop is down until someone starts it.`);

    await press("Start the server again.", "Start n1", "start n1");
    const recovery = new Meter();
    showWatching("The server reads its data from its disk.");
    await waitUntil(() => recovery.count("order", "acknowledged") >= 15);
    await result(-1, `Orders stopped for ${seconds(outage.pause)}. Integration can't show a failover or a conflict between machines, so test those on Staging.`, "#seen-card");
  },
};

/** Lets the student kill a box of the front, and counts what buyers see then. @param {string} text @param {string} unit @returns {Promise<Meter>} */
async function killInFront(text, unit) {
  await press(text, `Kill ${unit}`, `kill ${unit}`);
  const meter = new Meter();
  await watch("The requests take the other way.", 3500, `[data-unit="${unit}"]`);
  return meter;
}

/** @type {Lesson} */
export const EVERY_LEVEL = {
  title: "Redundant at every level",
  claim: "The shop is redundant at every level, so it survives any single failure.",
  opening: openShop,
  teach: async () => {
    const victim = cachePrimary();
    await predict(`${victim} takes a third of the requests, and has the cache's primary. It is killed. What do buyers see?`,
      ["Nothing at all", "A short pause", `No orders until ${victim} is back`], `#machine-${victim}`);
    await press("Kill the machine, as a crash would.", `Kill ${victim}`, `kill ${victim}`);
    const meter = new Meter();
    await watch("Look at the dots, at the cache's primary, and at the chart.", 5000);

    await result(!meter.isSelling ? 2 : meter.pause ? 1 : 0,
      `Orders stopped for ${seconds(meter.pause)}, and ${counted(meter.failedOrders, "order")} failed. The balancers now use ${listed(meter.writers)}, and ${cachePrimary()} is the cache's new primary. That is a failover.`, "#seen-card");
    await say("A balancer retries a page elsewhere, because reading twice is harmless. It never repeats an order that may have arrived: the buyer could pay twice.", { marks: "#balancers .unit" });

    await predict("Now a load balancer dies too. What happens to the orders?", ["They go on", "Half of them fail from now on", "They stop"], '[data-unit="lb1"]');
    const balancer = await killInFront("Kill the balancer lb1.", "lb1");
    const [sold, lost] = [balancer.count("order", "acknowledged"), balancer.failed];
    await result(!balancer.isSelling ? 2 : lost > sold / 2 ? 1 : 0, `${capitalised(counted(sold, "order"))} went through lb2, and ${counted(lost, "request")} failed. A balancer stores nothing, so its twin can take over at once.`);

    const cdn = await killInFront("One level is left. Kill a server of the CDN.", "cdn1");
    await result(-1, `${capitalised(counted(cdn.count("order", "acknowledged"), "order"))} went through cdn2, and ${counted(cdn.failed, "request")} failed. Three boxes are dead, one at each level, and the shop ${cdn.isSelling ? "still sells" : "has stopped"}.`);
  },
};

/** @type {Lesson} */
export const TWO_MACHINES = {
  title: "Two machines fail",
  claim: "Three machines survive the loss of one. Nobody promises more.",
  opening: async () => {
    await openShop();
    await carryOut("kill n3");
  },
  teach: async () => {
    await predict("n3 is dead already. Now n2 dies too, and n1 has a full copy of all data. What can buyers still do?",
      ["Everything, on n1", "Only look at pages", "Nothing"], "#machine-n2");
    await press("Kill the second machine.", "Kill n2", "kill n2");
    const outage = new Meter();
    await watch("Look at how far the dots get.", 6000);

    const pages = outage.count("page", "acknowledged");
    await result(outage.isSelling ? 0 : pages > outage.count("page", "refused") ? 1 : 2,
      `The CDN served ${counted(pages, "page")} from its copies, so the shop looks healthy. But ${outage.isSelling ? "orders go on too" : "carts and orders fail"}.`, "#cdns .unit");
    await say("A write needs a quorum: two of three machines. n1 can't tell whether the others are dead, or cut off and still selling. So it refuses.", { marks: "#machine-n1" });

    await press("Bring one machine back.", "Start n2", "start n2");
    const recovery = new Meter();
    showWatching("n2 starts, and catches up with n1.");
    await waitUntil(() => recovery.count("order", "acknowledged") >= 20);
    await result(-1, `Two machines are a quorum again, and ${listed(recovery.writers)} sell. The shop gave up ${seconds(outage.pause)} of orders, to keep its data right.`, "#seen-card");
  },
};

/** Drains a machine, stops it, and brings it back. @param {string} name @returns {Promise<void>} */
async function restart(name) {
  const marks = `#machine-${name}`;
  await carryOut(`stop ${name}/php`);
  await watch(`The balancers take ${name} out, and its last requests finish.`, 1200, marks);

  await carryOut(`stop ${name}`);
  await watch(`${name} is stopped. The platform would now give it more CPUs and memory.`, 1500, marks);

  await carryOut(`start ${name}`);
  showWatching(`${name} starts, and catches up with the others.`, marks);
  await waitUntil(() => machine(name)?.database.works && buyers().rates[`${name}/web`] > 3);
}

/** @type {Lesson} */
export const UPSCALING = {
  title: "Bigger machines, no downtime",
  claim: "The machines can be made bigger while the shop stays open.",
  opening: openShop,
  teach: async () => {
    await say("A machine must restart to get more CPUs. So the platform restarts one after the other, and waits until each serves again: a rolling restart.");
    await predict("All three machines are restarted in turn. What do buyers see?", ["No failed request", "A few failed requests", "An outage"]);
    await offerDeed("Begin the rolling restart. Unlike a crash, it tells the balancers first.", "Restart them in turn");
    const meter = new Meter();
    for (const name of NODES) await restart(name);

    const gap = meter.pause ? `The longest pause took ${seconds(meter.pause)}` : "Orders never paused";
    await result(meter.pause > 2000 ? 2 : meter.failed ? 1 : 0,
      `During the restarts, ${counted(meter.count("order", "acknowledged"), "order")} were acknowledged, and ${counted(meter.failed, "request")} failed. ${gap}. While one machine is down, a second failure would stop the shop.`, "#seen-card");
  },
};
