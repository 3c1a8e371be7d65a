// Prisma Client applies two migrations, writes and reads.
//
// `prisma migrate` is not tested. Its engine for MySQL is in no package: Prisma downloads it from its own site.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { PrismaMariaDb } from "@prisma/adapter-mariadb";

// These turn off the check for updates and the engine's download. `generate` does not use that engine.
const offline = { CHECKPOINT_DISABLE: "1", PRISMA_SCHEMA_ENGINE_BINARY: "/bin/false" };
execFileSync("../../node_modules/.bin/prisma", ["generate", "--no-hints"], { env: { ...process.env, ...offline } });
const { Prisma, PrismaClient } = await import("./client/client.mts");
console.log("Prisma", Prisma.prismaVersion.client);

const { DB_HOST: host, DB_PORT: port, DB_DATABASE: database, DB_USERNAME: user, DB_PASSWORD: password } = process.env;
const adapter = new PrismaMariaDb({ host, port: Number(port), database, user, password, allowPublicKeyRetrieval: true });
const prisma = new PrismaClient({ adapter });

async function migrate(name) {
  const script = readFileSync(`migrations/${name}/migration.sql`, "utf8");
  for (const statement of script.trim().split(";\n")) await prisma.$executeRawUnsafe(statement);
}

const name = "Zoë 🧵";
const placed = new Date("2024-02-29T23:59:59.123Z");
const details = { gift: true, note: 'it\'s \\ "🎁"', sizes: [1, 2.5, null] };

await migrate("1_create");
const orders = [{ total: 17.765, placed, details }, { total: "0.10" }, { total: "0.20" }];
await prisma.customer.create({ data: { name, orders: { create: orders } } });

const withSize = { details: { path: "$.sizes", array_contains: [2.5] } };
const withNote = { details: { path: "$.note", equals: details.note } };
const order = await prisma.order.findFirstOrThrow({ where: { AND: [withSize, withNote] }, include: { customer: true } });
assert.deepEqual([order.customer.name, `${order.total}`, order.placed, order.details], [name, "17.77", placed, details]);

const summary = await prisma.order.aggregate({ _count: true, _sum: { total: true }, _avg: { total: true } });
assert.deepEqual([summary._count, `${summary._sum.total}`, `${summary._avg.total}`], [3, "18.07", "6.023333"]);

// The duplicate rolls the whole transaction back.
const refused = prisma.$transaction(
  async (transaction) => {
    await transaction.order.delete({ where: { id: order.id } });
    assert.equal(await transaction.order.count(), 2);
    await transaction.customer.create({ data: { name } });
  },
  { timeout: 60_000 },
);
await assert.rejects(refused, { code: "P2002" });
assert.equal(await prisma.order.count(), 3);

await migrate("2_alter");
await prisma.order.update({ where: { id: order.id }, data: { total: "1234567890123473.7701", state: "PAID" } });
const paid = await prisma.order.findFirstOrThrow({ where: { state: "PAID", placed, customer: { name: { contains: "🧵" } } } });
assert.deepEqual([`${paid.total}`, paid.details], ["1234567890123473.7701", details]);

await prisma.customer.delete({ where: { name } });
assert.equal(await prisma.order.count(), 0);
await prisma.$disconnect();
