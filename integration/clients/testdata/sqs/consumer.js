// @aws-sdk/client-sqs and sqs-consumer as a job client; see sqs_jobs_test.go. The SDK checks each body's MD5.
const { setTimeout: sleep } = require("node:timers/promises");
const { SQS } = require("@aws-sdk/client-sqs");
const { Consumer } = require("sqs-consumer");

const sqs = new SQS({ endpoint: process.env.AWS_ENDPOINT_URL });

function fail(error) {
  console.error(error);
  process.exit(1);
}

const commands = {
  send: (QueueUrl, ...jobs) => Promise.all(jobs.map((MessageBody) => sqs.sendMessage({ QueueUrl, MessageBody }))),

  work(queueUrl, timeout) {
    const consumer = Consumer.create({
      sqs,
      queueUrl,
      visibilityTimeout: Number(timeout),
      heartbeatInterval: timeout / 4,
      async handleMessage(message) {
        console.log("started", message.Body);
        await sleep(1000 * message.Body.split(":")[1]);
        return message;
      },
    });
    consumer.on("message_processed", () => console.log("finished"));
    consumer.on("error", fail);
    consumer.on("processing_error", fail);
    consumer.start();
    console.log("ready");
  },
};

const [command, QueueName, ...args] = process.argv.slice(2);
sqs.getQueueUrl({ QueueName }).then(({ QueueUrl }) => commands[command](QueueUrl, ...args)).catch(fail);
