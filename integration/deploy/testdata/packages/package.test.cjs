// What the manual's example leaves out: CommonJS, options, errors, and a runner that is killed.
const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { once } = require("node:events");
const { existsSync, writeFileSync } = require("node:fs");
const { createConnection } = require("node:net");
const { test } = require("node:test");
const { start } = require("ottla");

/** @param {string} address */
async function connect(address) {
  const [host, port] = address.split(":");
  const socket = createConnection(Number(port), host);
  await once(socket, "connect");
  socket.destroy();
}

test("options reach the node, which needs no stop", async () => {
  const cluster = await start({ settings: { "num.partitions": 7 }, apply: "topics.yaml" });
  /** @param {string[]} args */
  const ottla = (...args) => `${execFileSync("node_modules/.bin/ottla", [...args, "-b", cluster.bootstrapServers])}`;
  ottla("topic", "create", "wide");
  assert.match(ottla("topic", "list"), /applied .*\nwide +7 /);
  await connect(cluster.http);
});

test("kill, restart and stop", async () => {
  const cluster = await start();
  assert.ok(existsSync(cluster.data));
  await cluster.kill(1);
  await assert.rejects(connect(cluster.nodes[0].kafka), /ECONNREFUSED/);
  await Promise.all([assert.rejects(cluster.kill(2), /there is no node 2/), cluster.restart(1)]);
  await connect(cluster.nodes[0].kafka);
  await cluster.stop();
  assert.ok(!existsSync(cluster.data));
  await cluster.stop();
  await assert.rejects(cluster.restart(1), /has stopped/);
});

test("await using stops the cluster", async () => {
  let data;
  {
    await using cluster = await start();
    data = cluster.data;
    assert.ok(existsSync(data));
  }
  assert.ok(!existsSync(data));
});

test("a failed start names the cause", async () => {
  await assert.rejects(start({ settings: { "num.partitions": "many" } }), /exit status 1.*num\.partitions/s);
});

test("waits to be killed", { skip: !process.env.STARTED }, async () => {
  await start({ nodes: 3 });
  writeFileSync(`${process.env.STARTED}`, `${process.pid}`);
  await new Promise(() => setInterval(() => {}, 1000));
});
