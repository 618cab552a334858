import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs one share consumer for each line "QUEUE COUNT MODE" of standard input, side by side. Each takes
 * COUNT records from the topic and group QUEUE, and prints one line: the queue, and then
 * "POLL,VALUE,DELIVERY_COUNT,TIME" for each record. It releases a value that starts with "release".
 */
public class QueueFeatures {
    public static void main(String[] args) throws Exception {
        var in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ");
            new Thread(() -> {
                String result;
                try {
                    result = consume(args[0], words[0], Integer.parseInt(words[1]), words[2]);
                } catch (RuntimeException e) {
                    e.printStackTrace();
                    result = " failed";
                }
                System.out.println(words[0] + result);
            }).start();
        }
    }

    static String consume(String address, String queue, int count, String mode) {
        var config = new Properties();
        config.put("bootstrap.servers", address);
        config.put("group.id", queue);
        config.put("share.acknowledgement.mode", "explicit");
        config.put("share.acquire.mode", mode);
        config.put("max.poll.records", mode.equals("record_limit") ? "1" : "500");
        var result = new StringBuilder();
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(queue));
            long deadline = System.nanoTime() + Duration.ofMinutes(1).toNanos();
            for (int poll = 0; count > 0 && System.nanoTime() < deadline; ) {
                var records = consumer.poll(Duration.ofSeconds(1));
                long now = System.currentTimeMillis();
                poll += records.isEmpty() ? 0 : 1;
                for (var record : records) {
                    String value = record.value().strip();
                    result.append(" " + poll + "," + value + "," + record.deliveryCount().orElseThrow() + "," + now);
                    consumer.acknowledge(record, value.startsWith("release") ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
                    count--;
                }
                consumer.commitSync().values().forEach(failure -> failure.ifPresent(e -> { throw e; }));
            }
        }
        return result.toString();
    }
}
