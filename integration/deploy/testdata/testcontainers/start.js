// Starts the image with the Kafka module, prints its address, and stops it after some input.
const { once } = require("node:events");
const { KafkaContainer } = require("@testcontainers/kafka");

async function main() {
  const [image, confluentTag] = process.argv.slice(2);
  for (const container of [new KafkaContainer(image), new KafkaContainer(confluentTag).withKraft()]) {
    const kafka = await container.start();
    console.log(`address ${kafka.getHost()}:${kafka.getMappedPort(9093)}`);
    await once(process.stdin, "data");
    await kafka.stop();
  }
  process.exit(0);
}

main();
