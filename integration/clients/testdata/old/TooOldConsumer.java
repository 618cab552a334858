import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** TooOldConsumer BROKER TOPIC: with Kafka 0.10, writes a record and polls until the consumer fails. */
public class TooOldConsumer {
    public static void main(String[] args) throws Exception {
        Map<String, Object> p = Map.of("bootstrap.servers", args[0], "client.id", args[1], "group.id", args[1]);
        try (var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
            System.out.println("offset " + producer.send(new ProducerRecord<>(args[1], "value")).get().offset());
        }
        try (var consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            while (true) consumer.poll(100);
        } catch (RuntimeException e) {
            System.out.println(e.getMessage());
        }
    }
}
