import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;

/** OldClient BROKER TOPIC: administration, transactions and a group, with the API of Kafka 0.11. */
public class OldClient {
    public static void main(String[] args) throws Exception {
        String topic = args[1], serde = "org.apache.kafka.common.serialization.String";
        Properties p = new Properties();
        p.putAll(Map.of("bootstrap.servers", args[0], "transactional.id", topic, "group.id", topic,
            "auto.offset.reset", "earliest", "isolation.level", "read_committed", "enable.auto.commit", "false"));
        for (String part : List.of("key", "value")) {
            p.put(part + ".serializer", serde + "Serializer");
            p.put(part + ".deserializer", serde + "Deserializer");
        }
        try (AdminClient admin = AdminClient.create(p); Producer<String, String> producer = new KafkaProducer<>(p);
             Consumer<String, String> consumer = new KafkaConsumer<>(p)) {
            NewTopic created = new NewTopic(topic, 1, (short) 1).configs(Map.of("retention.ms", "9000000"));
            admin.createTopics(List.of(created)).all().get();
            ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
            Config config = admin.describeConfigs(List.of(resource)).all().get().get(resource);
            System.out.println("retention " + config.get("retention.ms").value());

            producer.initTransactions();
            for (String value : List.of("first", "aborted", "last")) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(topic, value)).get();
                if (value.equals("aborted")) producer.abortTransaction();
                else producer.commitTransaction();
            }

            consumer.subscribe(List.of(topic));
            List<String> read = new ArrayList<>();
            while (!read.contains("last")) consumer.poll(100).forEach(r -> read.add(r.value()));
            TopicPartition partition = new TopicPartition(topic, 0);
            consumer.commitSync(Map.of(partition, new OffsetAndMetadata(5)));
            System.out.println("read " + read + ", committed " + consumer.committed(partition).offset());

            admin.deleteTopics(List.of(topic)).all().get();
        }
    }
}
