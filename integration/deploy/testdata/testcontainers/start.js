// Starts each image with the Kafka module, prints its address, and stops it after some input.
const { once } = require("node:events");
const { KafkaContainer } = require("@testcontainers/kafka");

async function main() {
  for (const image of process.argv.slice(2)) {
    const kafka = await new KafkaContainer(image).start();
    console.log(`address ${kafka.getHost()}:${kafka.getMappedPort(9093)}`);
    await once(process.stdin, "data");
    await kafka.stop();
  }
  process.exit(0);
}

main();
