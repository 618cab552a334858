import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The traffic of traffic_test.go.
 * Usage: Traffic BROKERS CLIENT_ID (write | read TOPIC ISOLATION | take QUEUE COUNT).
 */
public final class Traffic {
    private static final Duration POLL = Duration.ofMillis(100);
    private static final StringSerializer OUT = new StringSerializer();
    private static final StringDeserializer IN = new StringDeserializer();

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0], "client.id", args[1]));
        switch (args[2]) {
            case "write" -> write(config);
            case "read" -> read(config, args[3], args[4]);
            case "take" -> take(config, args[3], Integer.parseInt(args[4]));
            default -> throw new IllegalArgumentException(args[2]);
        }
    }

    /** Writes rounds until the standard input ends, and prints a line for each. */
    private static void write(Map<String, Object> config) throws Exception {
        Thread input = new Thread(() -> new java.util.Scanner(System.in).hasNext());
        input.setDaemon(true);
        input.start();
        Map<String, Object> withId = new HashMap<>(config);
        withId.put("transactional.id", "java");
        try (var idempotent = new KafkaProducer<>(config, OUT, OUT);
                var transactional = new KafkaProducer<>(withId, OUT, OUT)) {
            transactional.initTransactions();
            for (int round = 0; input.isAlive(); round++) {
                String value = "java-" + round;
                transactional.beginTransaction();
                Future<?>[] orders = new Future<?>[3];
                for (int p = 0; p < orders.length; p++) {
                    orders[p] = transactional.send(new ProducerRecord<>("orders", p, null, value));
                }
                for (Future<?> order : orders) {
                    order.get();
                }
                if (round % 3 == 2) {
                    transactional.abortTransaction();
                } else {
                    transactional.commitTransaction();
                }
                idempotent.send(new ProducerRecord<>("state", "java-" + round % 10, "" + round)).get();
                idempotent.send(new ProducerRecord<>("jobs", value)).get();
                System.out.println(round);
                input.join(20);
            }
            for (int key = 0; key < 3; key++) {
                idempotent.send(new ProducerRecord<>("state", "java-" + key, null)).get();
            }
        }
    }

    private static void read(Map<String, Object> config, String topic, String isolation) {
        config.putAll(Map.of("isolation.level", isolation, "auto.offset.reset", "none", "fetch.max.wait.ms", 100));
        try (var consumer = new KafkaConsumer<>(config, IN, IN)) {
            int count = consumer.partitionsFor(topic).size();
            for (int p = 0; p < count; p++) {
                TopicPartition partition = new TopicPartition(topic, p);
                consumer.assign(List.of(partition));
                consumer.seek(partition, 0);
                long end = consumer.endOffsets(List.of(partition)).get(partition);
                while (consumer.position(partition) < end) {
                    consumer.poll(POLL).forEach(Traffic::print);
                }
            }
        }
    }

    private static void take(Map<String, Object> config, String queue, int count) {
        config.put("group.id", queue);
        try (var consumer = new KafkaShareConsumer<>(config, IN, IN)) {
            consumer.subscribe(List.of("jobs"));
            while (count > 0) {
                for (var record : consumer.poll(POLL)) {
                    print(record);
                    count--;
                }
                consumer.commitSync().values().forEach(failure -> failure.ifPresent(e -> {
                    throw e;
                }));
            }
        }
    }

    private static void print(ConsumerRecord<String, String> r) {
        System.out.println(r.partition() + " " + r.offset() + " " + Objects.toString(r.key(), "-") + " "
                + Objects.toString(r.value(), "-"));
    }
}
