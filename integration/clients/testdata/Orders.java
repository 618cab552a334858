import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * Clients with default settings that use the topic "orders" until they are killed. Arguments: bootstrap servers, and a
 * state directory to run only a Streams application, which copies the topic to "shipped". The program prints
 * "ack CLIENT VALUE", "got CLIENT VALUE" and "error CLIENT CAUSE". A line on standard input stops the producers.
 * With the variable ONLY_CONSUME there are none.
 */
public final class Orders {
    private static final String TOPIC = "orders";
    private static volatile boolean producing = true;
    private static String servers;

    public static void main(String[] args) throws Exception {
        servers = args[0];
        if (args.length > 1) {
            stream(args[1]);
            return;
        }
        if (System.getenv("ONLY_CONSUME") == null) {
            start("java", Orders::produce);
            start("java-transactions", Orders::produceInTransactions);
        }
        start("java-classic", () -> consume("classic"));
        start("java-consumer", () -> consume("consumer"));
        start("queue", Orders::work);
        System.in.read();
        producing = false;
    }

    private static void start(String name, Callable<Void> client) {
        new Thread(() -> {
            try {
                client.call();
                System.out.println("done " + name);
            } catch (Exception e) {
                System.out.println("error " + name + " has stopped: " + e);
            }
        }).start();
    }

    private static Map<String, Object> config(String... pairs) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", servers));
        for (int i = 0; i < pairs.length; i += 2) {
            config.put(pairs[i], pairs[i + 1]);
        }
        return config;
    }

    private static Void produce() throws InterruptedException {
        try (var producer = new KafkaProducer<>(config(), new StringSerializer(), new StringSerializer())) {
            for (int n = 0; producing; n++, Thread.sleep(20)) {
                String value = "java-" + n;
                producer.send(new ProducerRecord<>(TOPIC, "key" + n % 50, value),
                    (stored, e) -> System.out.println(e == null ? "ack java " + value : "error java " + e));
            }
        }
        return null;
    }

    private static Void produceInTransactions() throws InterruptedException {
        var config = config("transactional.id", "orders");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            for (int n = 0; producing; Thread.sleep(50)) {
                List<String> values = new ArrayList<>();
                producer.beginTransaction();
                try {
                    for (; values.size() < 3; n++) {
                        values.add("transaction-" + n);
                        producer.send(new ProducerRecord<>(TOPIC, "key" + n % 50, "transaction-" + n));
                    }
                    commit(producer);
                    values.forEach(value -> System.out.println("ack java-transactions " + value));
                } catch (KafkaException e) {
                    System.out.println("error java-transactions " + e);
                    producer.abortTransaction();
                }
            }
        }
        return null;
    }

    /** The client allows nothing but a repetition after a timeout. */
    private static void commit(KafkaProducer<String, String> producer) {
        try {
            producer.commitTransaction();
        } catch (TimeoutException e) {
            System.out.println("error java-transactions " + e);
            commit(producer);
        }
    }

    private static Void consume(String protocol) {
        String name = "java-" + protocol;
        var config = config("group.id", name, "group.protocol", protocol);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(TOPIC));
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println("got " + name + " " + r.value()));
            }
        }
    }

    private static Void work() {
        var config = config("group.id", "queue");
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(TOPIC));
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println("got queue " + r.value()));
            }
        }
    }

    private static void stream(String stateDirectory) {
        Properties config = new Properties();
        config.putAll(config("application.id", "streams", "state.dir", stateDirectory,
            "processing.guarantee", "exactly_once_v2", "default.key.serde", Serdes.StringSerde.class.getName(),
            "default.value.serde", Serdes.StringSerde.class.getName()));
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(TOPIC).to("shipped");
        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler(e -> {
            System.out.println("error streams has stopped: " + e);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
    }
}
