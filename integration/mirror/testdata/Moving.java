import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The workload of clients_test.go, until SIGTERM. Arguments: produce BROKERS TOPIC ID FIRST IN_FLIGHT, or
 * consume BROKERS TOPIC GROUP PROTOCOL.
 */
public final class Moving {
    private static volatile boolean stopping;

    public static void main(String[] args) throws Exception {
        var stopped = new Semaphore(0);
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> fail(e));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            stopped.acquireUninterruptibly();
        }));
        if (args[0].equals("produce")) {
            produce(args[1], args[2], args[3], Integer.parseInt(args[4]), new Semaphore(Integer.parseInt(args[5])));
        } else {
            consume(args[1], args[2], args[3], args[4]);
        }
        stopped.release();
    }

    private static void produce(String brokers, String topic, String id, int first, Semaphore inFlight)
            throws InterruptedException {
        Map<String, Object> config = Map.of("bootstrap.servers", brokers);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int n = first; !stopping; n++) {
                String value = id + " " + n;
                inFlight.acquire();
                producer.send(new ProducerRecord<>(topic, id + "-" + n % 10, value), (at, e) -> {
                    if (e != null) {
                        fail(e);
                    }
                    System.out.println(at.partition() + " " + at.offset() + " " + value);
                    inFlight.release();
                });
                Thread.sleep(10);
            }
        }
    }

    private static void consume(String brokers, String topic, String group, String protocol) {
        Map<String, Object> config = Map.of("bootstrap.servers", brokers,
            "group.id", group, "group.protocol", protocol, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (!stopping) {
                for (var r : consumer.poll(Duration.ofMillis(100))) {
                    System.out.println(r.partition() + " " + r.offset() + " " + r.value());
                }
            }
        }
    }

    private static void fail(Throwable e) {
        e.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
