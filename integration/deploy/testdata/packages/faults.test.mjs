// KafkaJS's reaction to each fault, and the other verbs, on one shared cluster of three nodes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { after, afterEach, beforeEach, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { Kafka, logLevel } from "kafkajs";
import { start } from "ottla";

const cluster = await start({ nodes: 3, apply: "topics.yaml" });
/** @type {{disconnect(): Promise<void>}[]} */
const clients = [];
const disconnectAll = () => Promise.all(clients.splice(0).map((client) => client.disconnect()));
beforeEach(cluster.reset);
afterEach(disconnectAll);
after(cluster.stop);

const retry = { initialRetryTime: 50, maxRetryTime: 500, retries: 100 };
const impatient = { requestTimeout: 1000, enforceRequestTimeout: true };

/** @param {Partial<import("kafkajs").KafkaConfig>} settings */
const kafka = (settings = {}) =>
  new Kafka({ ...cluster.clientSettings.kafkajs, logLevel: logLevel.NOTHING, retry, ...settings });

/**
 * @template {{connect(): Promise<void>, disconnect(): Promise<void>}} T
 * @param {T} client
 */
async function connected(client) {
  clients.push(client);
  await client.connect();
  return client;
}

/**
 * @param {Pick<import("kafkajs").Producer, "send">} producer
 * @param {string} value
 */
const send = (producer, value) => producer.send({ topic: "orders", messages: [{ value }] });

/** Returns the producer after it has written "first", and so knows the leader. */
async function warm(producer = kafka().producer()) {
  await send(await connected(producer), "first");
  return producer;
}

const values = async (count = 0) => (await cluster.records("orders", { count })).map((record) => `${record.value}`);

async function leader() {
  const admin = await connected(kafka().admin());
  return (await admin.fetchTopicMetadata({ topics: ["orders"] })).topics[0].partitions[0].leader;
}

/** Returns a consumer that has read "first", and has not committed it. */
async function billing() {
  await warm();
  const consumer = await connected(
    kafka().consumer({ groupId: "billing", heartbeatInterval: 100, maxWaitTimeInMs: 50 }),
  );
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await new Promise((resolve) => consumer.run({ autoCommit: false, eachMessage: async () => resolve(undefined) }));
  return consumer;
}

test("a retriable error is retried", async () => {
  const fault = await cluster.fail("Produce", { topic: "orders", error: "NOT_ENOUGH_REPLICAS", times: 3 });
  await warm();
  assert.equal(await fault.end(), 3);
  assert.deepEqual(await values(), ["first"]);
});

test("a final error reaches only its client", async () => {
  const chosen = await warm(kafka({ clientId: "chosen" }).producer());
  {
    await using _ = await cluster.fail("Produce", { clientId: "chosen", error: "MESSAGE_TOO_LARGE" });
    await assert.rejects(send(chosen, "refused"), { type: "MESSAGE_TOO_LARGE" });
    await warm();
  }
  await send(chosen, "later");
  assert.deepEqual(await values(), ["first", "first", "later"]);
});

test("impossible faults are refused", async () => {
  await assert.rejects(cluster.fail("Produce", { error: "REBALANCE_IN_PROGRESS" }), /NOT_ENOUGH_REPLICAS/);
  // @ts-expect-error
  await assert.rejects(cluster.disconnect(null, { topik: "orders" }), /topik/);
});

test("a delay times out a write that succeeded", async () => {
  await warm();
  const producer = await connected(kafka(impatient).producer({ retry: { retries: 0 } }));
  await using _ = await cluster.delay("Produce", { ms: 60_000 });
  await assert.rejects(send(producer, "late"), /timed out/);
  assert.deepEqual(await values(2), ["first", "late"]);
});

for (const idempotent of [false, true]) {
  test(`a lost response ${idempotent ? "doubles nothing with" : "doubles a record without"} idempotence`, async () => {
    const producer = await warm(kafka().producer({ idempotent, retry }));
    await using fault = await cluster.loseResponse("Produce", { times: 1 });
    await send(producer, "again");
    assert.equal(await fault.strikes(), 1);
    assert.deepEqual(await values(), idempotent ? ["first", "again"] : ["first", "again", "again"]);
  });
}

test("a disconnect doubles nothing", async () => {
  const producer = await warm();
  const fault = await cluster.disconnect("Produce", { times: 2 });
  await send(producer, "once");
  assert.equal(await fault.end(), 2);
  assert.deepEqual(await values(), ["first", "once"]);
});

for (const verb of /** @type {const} */ (["pause", "cut"])) {
  test(`a leader under ${verb} acknowledges nothing`, async () => {
    await warm();
    const producer = await connected(kafka(impatient).producer({ retry: { retries: 0 } }));
    await send(producer, "second");
    {
      await using _ = await cluster[verb](await leader());
      await assert.rejects(send(producer, "unknown"), /timed out|timeout|not the leader/);
    }
    await warm();
    const acknowledged = (await values()).filter((value) => value !== "unknown");
    assert.deepEqual(acknowledged, ["first", "second", "first"]);
  });
}

test("a producer follows the leader", async () => {
  const producer = await warm();
  const old = await leader();
  const node = await cluster.moveLeader("orders");
  assert.notEqual(node, old);
  await using atNewLeader = await cluster.delay("Produce", { ms: 1, node });
  await send(producer, "moved");
  assert.ok((await atNewLeader.strikes()) > 0);
  assert.equal(await cluster.moveLeader("orders", { partition: 0, to: old }), old);
  assert.deepEqual(await values(), ["first", "moved"]);
});

test("a consumer follows the coordinator", async () => {
  await billing();
  const node = await cluster.moveCoordinator({ group: "billing" });
  await using atNewCoordinator = await cluster.delay("Heartbeat", { ms: 1, node });
  while ((await atNewCoordinator.strikes()) === 0) await setTimeout(50);
});

test("a rebalance makes a consumer join again", async () => {
  const consumer = await billing();
  const joined = new Promise((resolve) => consumer.on(consumer.events.GROUP_JOIN, resolve));
  await cluster.rebalance("billing");
  assert.deepEqual((await joined).payload.memberAssignment, { orders: [0] });
});

test("a fenced producer cannot commit", async () => {
  const producer = await connected(kafka().producer({ transactionalId: "payments", idempotent: true, retry }));
  const transaction = await producer.transaction();
  await send(transaction, "aborted");
  await cluster.fence("payments");
  await assert.rejects(transaction.commit(), { type: "INVALID_PRODUCER_EPOCH" });
  assert.deepEqual(await values(), []);
});

test("records keep bytes and nulls", async () => {
  const bytes = Buffer.from([255, 0]);
  const messages = [
    { key: bytes, value: null, timestamp: "4000", headers: { a: bytes } },
    { value: "", timestamp: "5000" },
  ];
  await (await connected(kafka().producer())).send({ topic: "orders", messages });
  assert.deepEqual(await cluster.records("orders", { count: 2 }), [
    { partition: 0, offset: 0, timestamp: 4000, key: bytes, value: null, headers: [{ key: "a", value: bytes }] },
    { partition: 0, offset: 1, timestamp: 5000, key: null, value: Buffer.alloc(0), headers: [] },
  ]);
  await assert.rejects(cluster.records("orders", { count: 3, timeoutMs: 200 }), /records/);
});

test("awaitCaughtUp needs a commit", async () => {
  const consumer = await billing();
  await assert.rejects(cluster.awaitCaughtUp("billing", { timeoutMs: 200 }), /billing/);
  await consumer.commitOffsets([{ topic: "orders", partition: 0, offset: "1" }]);
  await cluster.awaitCaughtUp("billing");
});

test("reset leaves only what was applied", async () => {
  const subjects = async () => (await fetch(`${cluster.registryUrl}/subjects`)).json();
  await fetch(`${cluster.registryUrl}/subjects/orders-value/versions`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ schema: '"string"' }),
  });
  assert.deepEqual(await subjects(), ["orders-value"]);
  await (await warm()).send({ topic: "applied", messages: [{ value: "old" }] });
  await disconnectAll();
  await cluster.fail("Produce", { error: "MESSAGE_TOO_LARGE" });
  await cluster.kill(3);
  await cluster.reset();
  assert.deepEqual(await subjects(), []);
  assert.deepEqual(await cluster.records("applied"), []);
  await warm();
  assert.deepEqual(await values(), ["first"]);
  assert.equal((await (await connected(kafka().admin())).describeCluster()).brokers.length, 3);
});

test("a secured cluster needs its settings", async () => {
  const settings = { "ottla.cluster.secret": `long-enough-\${for}-a-cluster` };
  await using secured = await start({ nodes: 3, secure: true, settings });
  const { kafkajs, librdkafka } = secured.clientSettings;
  assert.ok(kafkajs.sasl && secured.security);
  assert.equal(librdkafka["ssl.ca.location"], secured.security.caFile);
  await warm(kafka(kafkajs).producer());
  assert.equal((await secured.records("orders")).length, 1);
  const stranger = kafka({ ...kafkajs, sasl: { ...kafkajs.sasl, password: "wrong" } }).producer();
  await assert.rejects(connected(stranger), /authentication failed/i);
});

test("a port and an advertised address", async () => {
  const free = createServer().listen(0, "127.0.0.1");
  await once(free, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (free.address());
  await once(free.close(), "close");
  await using _ = await start({ port, advertise: [`localhost:${port}`] });
  const admin = await connected(kafka({ brokers: [`127.0.0.1:${port}`] }).admin());
  assert.deepEqual((await admin.describeCluster()).brokers, [{ nodeId: 1, host: "localhost", port }]);
});

test("options that would be dropped are refused", async () => {
  // @ts-expect-error
  await assert.rejects(start({ secured: true }), /unknown option secured/);
  // @ts-expect-error
  await assert.rejects(cluster.moveLeader("orders", 2), /options are an object/);
  // @ts-expect-error
  await assert.rejects(cluster.awaitCaughtUp("billing", { timeout: 1 }), /unknown field/);
  await assert.rejects(cluster.disconnect("Produce", { topic: "" }), /is empty/);
});
