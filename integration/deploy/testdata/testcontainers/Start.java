import java.util.function.Supplier;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

// Starts the image with each Kafka module, prints its address, and stops it after a byte of input.
public class Start {
    @SuppressWarnings("deprecation")
    public static void main(String[] args) throws Exception {
        var image = DockerImageName.parse(args[0]);
        var apache = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"));
        serve(apache, apache::getBootstrapServers);
        var asConfluent = image.asCompatibleSubstituteFor("confluentinc/cp-kafka");
        var confluent = new ConfluentKafkaContainer(asConfluent);
        serve(confluent, confluent::getBootstrapServers);
        var deprecated = new org.testcontainers.containers.KafkaContainer(asConfluent);
        serve(deprecated, deprecated::getBootstrapServers);
    }

    static void serve(GenericContainer<?> container, Supplier<String> address) throws Exception {
        try (container) {
            container.start();
            System.out.println("address " + address.get());
            System.in.read();
        }
    }
}
