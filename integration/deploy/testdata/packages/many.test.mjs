// 25 tests with the same topic on one cluster. Each leaves a fault behind. Eight workers run a copy each.
import assert from "node:assert/strict";
import { after, beforeEach, test } from "node:test";
import { Kafka, logLevel } from "kafkajs";
import { start } from "ottla";

const cluster = await start();
beforeEach(cluster.reset);
after(cluster.stop);

for (let number = 0; number < 25; number++) {
  test(`${number} sees only its own record`, async () => {
    const fault = await cluster.fail("Produce", { topic: "orders", error: "NOT_ENOUGH_REPLICAS", times: 1 });
    const settings = { logLevel: logLevel.NOTHING, retry: { initialRetryTime: 10, retries: 10 } };
    const producer = new Kafka({ ...cluster.clientSettings.kafkajs, ...settings }).producer();
    await producer.connect();
    await producer.send({ topic: "orders", messages: [{ value: `${number}` }] }).finally(producer.disconnect);
    assert.equal(await fault.strikes(), 1);
    const values = (await cluster.records("orders")).map((record) => `${record.value}`);
    assert.deepEqual(values, [`${number}`]);
    await cluster.disconnect();
  });
}
