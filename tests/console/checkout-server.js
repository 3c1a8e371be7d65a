// A server for the tests of `plait sweep`, with a pool of mysql2 and with ioredis: /node/KEYED/ORDER places an order.
import { createServer } from "node:http";
import Redis from "ioredis";
import { createPool } from "mysql2/promise";

const pool = createPool(process.env.DATABASE_URL);
const cache = new Redis(process.env.REDIS_URL);
cache.on("error", () => {});
cache.defineCommand("forget", { numberOfKeys: 1, lua: "return redis.call('DEL', KEYS[1])" });

async function store(order, isKeyed) {
  const db = await pool.getConnection();
  try {
    await db.beginTransaction();
    await db.execute("INSERT INTO orders (name) VALUES (?)", [order]);
    if (isKeyed) await db.execute("INSERT INTO order_keys VALUES (?)", [order]);
    await db.commit();
    db.release();
  } catch (error) {
    db.destroy();
    throw error;
  }
}

async function place(order, isKeyed) {
  await cache.pipeline().get("visits").incr("visits").exec();
  await cache.multi().set(`cart:${order}`, 1).expire(`cart:${order}`, 60).exec();
  await cache.forget(`cart:${order}`);
  await store(order, isKeyed).catch(() => store(order, isKeyed));
}

createServer((request, response) => {
  const [, , keyed, order] = request.url.split("/");
  place(order, keyed === "keyed").then(
    () => response.end(),
    (error) => response.writeHead(500).end(String(error)),
  );
}).listen(Number(process.argv[2]), "127.0.0.1");
