import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Usage: Secured work|stay FILE... Runs a job for each client properties file, all at once, and prints
 * "NAME: REPORT" for each. The file's name is the job's topic, group and transactional id.
 */
public final class Secured {
    private final Path file;
    private final String name;
    private final Properties login = new Properties();

    private Secured(Path file) throws Exception {
        this.file = file;
        name = file.getFileName().toString();
        try (Reader in = Files.newBufferedReader(file)) {
            login.load(in);
        }
        String endpoint = login.getProperty("sasl.oauthbearer.token.endpoint.url");
        if (endpoint != null) {
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", endpoint);
        }
    }

    public static void main(String[] args) throws Exception {
        List<Thread> threads = new ArrayList<>();
        for (String file : List.of(args).subList(1, args.length)) {
            Secured job = new Secured(Path.of(file));
            threads.add(new Thread(() -> System.out.println(job.name + ": " + job.report(args[0]))));
        }
        threads.forEach(Thread::start);
        for (Thread thread : threads) {
            thread.join();
        }
    }

    private String report(String mode) {
        try {
            return mode.equals("stay") ? stay() : work();
        } catch (Throwable e) {
            while (e.getCause() != null) {
                e = e.getCause();
            }
            return e.getClass().getSimpleName() + " " + e.getMessage();
        }
    }

    /** Does what jobDone in secured_test.go describes. */
    private String work() throws Exception {
        try (var writer = producer(Map.of())) {
            send(writer, "a", "b");
            String report = transact();
            try {
                writer.send(new ProducerRecord<>("forbidden", "x")).get();
            } catch (ExecutionException e) {
                if (e.getCause() instanceof TopicAuthorizationException) {
                    return report + ", forbidden topic denied";
                }
                throw e;
            }
            return report;
        }
    }

    private String transact() throws Exception {
        Properties group = with(Map.of("group.id", name, "auto.offset.reset", "earliest",
                "enable.auto.commit", "false", "isolation.level", "read_committed"));
        TopicPartition partition = new TopicPartition(name, 0);
        try (var reader = new KafkaConsumer<>(group, new StringDeserializer(), new StringDeserializer());
                var writer = producer(Map.of("transactional.id", name))) {
            reader.subscribe(List.of(name));
            String before = read(reader, 2);
            writer.initTransactions();
            writer.beginTransaction();
            send(writer, "c");
            writer.abortTransaction();
            writer.beginTransaction();
            send(writer, "d");
            writer.sendOffsetsToTransaction(
                    Map.of(partition, new OffsetAndMetadata(reader.position(partition))), reader.groupMetadata());
            writer.commitTransaction();
            String after = read(reader, 1);
            return "read " + before + ", then " + after
                    + ", offset " + reader.committed(Set.of(partition)).get(partition).offset();
        }
    }

    /** Sends three records, and stays connected until the file is removed. */
    private String stay() throws Exception {
        try (var writer = producer(Map.of("client.id", name))) {
            send(writer, "a", "b", "c");
            while (Files.exists(file)) {
                Thread.sleep(50);
            }
        }
        return "stayed";
    }

    private Properties with(Map<String, String> more) {
        Properties all = new Properties();
        all.putAll(login);
        all.putAll(more);
        return all;
    }

    private KafkaProducer<String, String> producer(Map<String, String> more) {
        return new KafkaProducer<>(with(more), new StringSerializer(), new StringSerializer());
    }

    private void send(KafkaProducer<String, String> writer, String... values) throws Exception {
        for (String value : values) {
            writer.send(new ProducerRecord<>(name, value)).get();
        }
    }

    private static String read(KafkaConsumer<String, String> reader, int count) {
        List<String> values = new ArrayList<>();
        while (values.size() < count) {
            reader.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
        }
        return String.join(" ", values);
    }
}
