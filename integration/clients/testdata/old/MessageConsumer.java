import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** MessageConsumer BROKER TOPIC: with Kafka 0.10, writes a record and reads it. */
public class MessageConsumer {
    public static void main(String[] args) throws Exception {
        Map<String, Object> p = Map.of("bootstrap.servers", args[0], "group.id", args[1], "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
            System.out.println("offset " + producer.send(new ProducerRecord<>(args[1], "value")).get().offset());
        }
        try (var consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            var records = consumer.poll(100);
            while (records.isEmpty()) records = consumer.poll(100);
            System.out.println("read " + records.iterator().next().value());
        }
    }
}
