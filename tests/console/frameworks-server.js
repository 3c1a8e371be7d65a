// Applications on Sequelize and BullMQ, for the nightly sweeps: `frameworks-server.js NAME PACKAGE PORT`. /ORDER places an order.
import { createServer } from "node:http";
import { createRequire } from "node:module";

const require = createRequire(`${process.env.PLAIT_FRAMEWORKS}/`);
const [application, library, port] = process.argv.slice(2);
const Library = require(library);
process.on("unhandledRejection", console.error);

function sequelize(options, alsoInTransaction) {
  const db = new Library(process.env.DATABASE_URL, { logging: false, ...options });
  const insert = (table, name, transaction) => db.query(`INSERT INTO ${table} (name) VALUES (?)`, { replacements: [name], transaction });
  return (order) => db.transaction(async (transaction) => {
    await insert("orders", order, transaction);
    alsoInTransaction?.(transaction, () => insert("order_keys", order));
  });
}

function bullmq(timing) {
  const connection = { host: "127.0.0.1", port: Number(new URL(process.env.REDIS_URL).port), password: "plait" };
  const pool = require("mysql2/promise").createPool(process.env.DATABASE_URL);
  const store = async ({ name }) => void (await pool.query("INSERT IGNORE INTO order_keys VALUES (?)", [name]));

  const queue = new Library.Queue("orders", { connection });
  const worker = new Library.Worker("orders", store, { connection, ...timing });
  const scheduler = Library.QueueScheduler && new Library.QueueScheduler("orders", { connection, ...timing });
  [queue, worker, scheduler].forEach((part) => part?.on("error", console.error));
  return (order) => queue.add(order, {}, { jobId: order, attempts: 1000, backoff: scheduler ? 0 : 300 });
}

const place = {
  retry: () => sequelize({ retry: { max: 2, match: [/deadlock/i] } }),
  hook: () => sequelize({}, (transaction, notify) => transaction.afterCommit(notify)),
  pool: () => sequelize({ pool: { max: 5, acquire: 1000 } }),
  queue: () => bullmq({ lockDuration: 2000, stalledInterval: 1000, runRetryDelay: 200 }),
}[application]();

createServer((request, response) => {
  place(request.url.slice(1)).then(() => response.end(), () => response.writeHead(500).end());
}).listen(Number(port), "127.0.0.1");
