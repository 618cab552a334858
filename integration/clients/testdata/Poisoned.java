import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * Consumers of the topic "orders" that fail on the value "poison". Arguments: bootstrap servers, a state directory, and
 * groups with names of the form CLIENT-PROTOCOL-STYLE. The program prints "got GROUP VALUE" and "error GROUP CAUSE".
 */
public final class Poisoned {
    private static String servers;

    public static void main(String[] args) {
        servers = args[0];
        for (String group : List.of(args).subList(2, args.length)) {
            String[] name = group.split("-");
            if (name[0].equals("streams")) {
                stream(group, name[1], args[1]);
            } else {
                new Thread(() -> consumeForever(group, name[1], name[2])).start();
            }
        }
    }

    private static boolean process(String group, String value) {
        System.out.println("got " + group + " " + value);
        if (!value.equals("poison")) {
            return true;
        }
        try {
            Thread.sleep(1000);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return false;
    }

    private static void consumeForever(String group, String protocol, String style) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", servers, "group.id", group,
            "group.protocol", protocol, "auto.offset.reset", "earliest", "enable.auto.commit", !style.equals("crash")));
        if (style.equals("static")) {
            config.put("group.instance.id", "only");
            if (protocol.equals("classic")) {
                config.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
            }
        }
        while (true) {
            try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                consume(consumer, group, style.equals("crash"));
            } catch (RuntimeException e) {
                System.out.println("error " + group + " " + e);
                if (!style.equals("crash")) {
                    return; // only a consumer that crashes is restarted
                }
            }
        }
    }

    /** A consumer that crashes commits after each poll. The others commit automatically, and seek back. */
    private static void consume(KafkaConsumer<String, String> consumer, String group, boolean crashes) {
        consumer.subscribe(List.of("orders"));
        while (true) {
            var records = consumer.poll(Duration.ofSeconds(1));
            for (var record : records) {
                if (process(group, record.value())) {
                    continue;
                }
                if (crashes) {
                    return;
                }
                try {
                    consumer.seek(new TopicPartition(record.topic(), record.partition()), record.offset());
                } catch (IllegalStateException e) { // with KIP-848 it can lose a partition between two polls
                    System.out.println("error " + group + " " + e);
                }
                break;
            }
            if (crashes && !records.isEmpty()) {
                consumer.commitSync();
            }
        }
    }

    private static void stream(String group, String protocol, String stateDirectory) {
        Properties config = new Properties();
        config.putAll(Map.of("bootstrap.servers", servers, "application.id", group, "group.protocol", protocol,
            "state.dir", stateDirectory, "processing.guarantee", "exactly_once_v2",
            "default.key.serde", Serdes.StringSerde.class.getName(),
            "default.value.serde", Serdes.StringSerde.class.getName()));
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("orders").foreach((key, value) -> {
            if (!process(group, value)) {
                throw new IllegalArgumentException(value);
            }
        });
        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler(e -> StreamThreadExceptionResponse.REPLACE_THREAD);
        streams.start();
    }
}
