import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;

/**
 * Runs consumers on command; consumer_protocol_test.go describes the commands and the output.
 * Usage: ConsumerHost HOST:PORT
 */
final class ConsumerHost extends Thread implements ConsumerRebalanceListener {
    private final String member;
    private final String subscription;
    private final Properties settings = new Properties();
    private volatile boolean stopping;

    private ConsumerHost(String broker, String[] command) {
        member = command[1];
        subscription = command[2];
        settings.put("bootstrap.servers", broker);
        settings.put("key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
        settings.put("value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
        for (String setting : List.of(command).subList(3, command.length)) {
            settings.put(setting.split("=")[0], setting.split("=")[1]);
        }
    }

    public static void main(String[] args) throws Exception {
        Map<String, ConsumerHost> members = new HashMap<>();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] command = line.split(" ");
            if (command[0].equals("start")) {
                members.put(command[1], new ConsumerHost(args[0], command));
                members.get(command[1]).start();
            } else {
                members.get(command[1]).stopping = true;
            }
        }
        System.exit(0);
    }

    @Override
    public void run() {
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings)) {
            if (subscription.startsWith("^")) {
                consumer.subscribe(new SubscriptionPattern(subscription), this);
            } else {
                consumer.subscribe(List.of(subscription), this);
            }
            while (!stopping) {
                consumer.poll(Duration.ofMillis(50));
            }
            consumer.commitSync();
        } catch (RuntimeException e) {
            System.out.println("failed " + member + " " + e.getClass().getSimpleName());
        }
        System.out.println("stopped " + member);
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        partitions.forEach(p -> System.out.println("assigned " + member + " " + p));
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        partitions.forEach(p -> System.out.println("revoked " + member + " " + p));
    }
}
