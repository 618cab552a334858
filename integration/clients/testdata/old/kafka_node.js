// kafka_node.js BROKER TOPIC COUNT: joins the group TOPIC, prints COUNT records, commits and leaves.
const { ConsumerGroup } = require("kafka-node");

const [kafkaHost, topic, count] = process.argv.slice(2);
const group = new ConsumerGroup({ kafkaHost, groupId: topic, fromOffset: "earliest" }, topic);
const fail = (error) => {
  console.error(error);
  process.exit(1);
};
let left = Number(count);
group.on("error", fail);
group.on("message", (m) => {
  console.log(m.offset, m.value);
  if (--left === 0) {
    // The group notes its offsets after the last message of a response.
    group.once("done", () => group.close(true, (error) => (error ? fail(error) : process.exit(0))));
  }
});
