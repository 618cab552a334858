import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Prints what Kafka's share consumer is told in one scenario. The arguments are the bootstrap address
 * and the scenario. The group and its topic are named "java-SCENARIO", and the test has prepared them.
 */
public final class ShareConsuming {
    private static final Map<String, Object> EXPLICIT = Map.of("share.acknowledgement.mode", "explicit");

    private final String bootstrap;
    private final String name;

    private ShareConsuming(String bootstrap, String name) {
        this.bootstrap = bootstrap;
        this.name = name;
    }

    public static void main(String[] args) throws Exception {
        ShareConsuming s = new ShareConsuming(args[0], "java-" + args[1]);
        switch (args[1]) {
            case "implicit" -> s.implicit();
            case "explicit" -> s.explicit();
            case "limit" -> s.recordLimit();
            case "expiry" -> s.expiry();
            case "renew" -> s.renew();
            case "committed" -> s.committed();
            default -> throw new IllegalArgumentException(args[1]);
        }
    }

    /** A commit accepts what was polled, so the next consumer starts after it. */
    private void implicit() {
        try (var c = consumer(Map.of())) {
            read(c, 6, null);
            System.out.println("lock " + c.acquisitionLockTimeoutMs());
        }
        try (var p = producer(Map.of("compression.type", "zstd")); var c = consumer(Map.of())) {
            p.send(new ProducerRecord<>(name, "late"));
            read(c, 1, null);
        }
    }

    /** Offset 1 is rejected, offset 2 is released until the delivery limit, and offset 3 once. */
    private void explicit() {
        try (var c = consumer(EXPLICIT)) {
            read(c, 9, r -> r.offset() == 1 ? AcknowledgeType.REJECT
                : r.offset() == 2 || r.offset() == 3 && r.deliveryCount().get() == 1 ? AcknowledgeType.RELEASE
                : AcknowledgeType.ACCEPT);
        }
    }

    private void recordLimit() {
        try (var c = consumer(Map.of("share.acquire.mode", "record_limit", "max.poll.records", 2))) {
            for (int i = 0; i < 3; i++) {
                System.out.println("poll: " + poll(c).stream().map(ConsumerRecord::offset).toList());
            }
            System.out.println("commit: " + c.commitSync().values());
        }
    }

    /** A consumer that outlasts its locks loses the records to another. */
    private void expiry() {
        try (var slow = consumer(EXPLICIT)) {
            var held = poll(slow);
            try (var other = consumer(Map.of())) {
                // The slow client may have a fetch under way, which takes the records once more. So the
                // delivery count is 2 or 3.
                for (int left = held.size(); left > 0; other.commitSync()) {
                    for (var r : poll(other)) {
                        left--;
                        System.out.println(r.offset() + " delivered again: " + (r.deliveryCount().get() > 1));
                    }
                }
            }
            held.forEach(slow::acknowledge);
            slow.commitSync().values().forEach(e -> System.out.println("late commit: " + e));
        }
    }

    /** A renewed record returns with the same delivery count. */
    private void renew() {
        try (var c = consumer(EXPLICIT)) {
            read(c, 6, r -> AcknowledgeType.RENEW);
            read(c, 6, r -> AcknowledgeType.ACCEPT);
        }
    }

    private void committed() {
        try (var p = producer(Map.of("transactional.id", name, "compression.type", "lz4"))) {
            p.initTransactions();
            for (String value : List.of("kept", "aborted", "kept too")) {
                p.beginTransaction();
                p.send(new ProducerRecord<>(name, value));
                p.flush();
                if (value.equals("aborted")) {
                    p.abortTransaction();
                } else {
                    p.commitTransaction();
                }
            }
        }
        try (var c = consumer(Map.of())) {
            read(c, 8, null);
        }
    }

    /** Takes so many deliveries, and prints them in an order that does not depend on the polls. */
    private static void read(KafkaShareConsumer<String, String> c, int count,
            Function<ConsumerRecord<String, String>, AcknowledgeType> verdict) {
        List<ConsumerRecord<String, String>> all = new ArrayList<>();
        while (all.size() < count) {
            for (var r : poll(c)) {
                all.add(r);
                if (verdict != null) {
                    c.acknowledge(r, verdict.apply(r));
                }
            }
            c.commitSync().values().forEach(e -> e.ifPresent(failure -> System.out.println("commit: " + failure)));
        }
        all.sort(Comparator.comparingLong(ConsumerRecord::offset));
        for (var r : all) {
            System.out.println(r.offset() + " " + r.key() + "=" + r.value() + " delivery " + r.deliveryCount().get());
        }
    }

    private static List<ConsumerRecord<String, String>> poll(KafkaShareConsumer<String, String> c) {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        for (int i = 0; records.isEmpty(); i++) {
            if (i == 200) {
                throw new IllegalStateException("no records after 20 s");
            }
            c.poll(Duration.ofMillis(100)).forEach(records::add);
        }
        return records;
    }

    private KafkaShareConsumer<String, String> consumer(Map<String, Object> more) {
        Map<String, Object> config = new HashMap<>(more);
        config.putAll(Map.of("bootstrap.servers", bootstrap, "group.id", name, "fetch.max.wait.ms", 100));
        var c = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        c.subscribe(List.of(name));
        return c;
    }

    private KafkaProducer<String, String> producer(Map<String, Object> more) {
        Map<String, Object> config = new HashMap<>(more);
        config.put("bootstrap.servers", bootstrap);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }
}
