import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import ottla.Cluster;
import ottla.Ottla;

/** Each test leaves a record and a fault behind, which no other may see. */
@Execution(ExecutionMode.CONCURRENT)
class ManyTest {
    private static final Set<Path> CLUSTERS = ConcurrentHashMap.newKeySet();

    @RepeatedTest(200)
    void seesOnlyItsOwn(@Ottla(shared = true) Cluster kafka, TestInfo test) throws Exception {
        CLUSTERS.add(kafka.data());
        String own = test.getDisplayName();
        try (var producer = new KafkaProducer<>(kafka.clientSettings(), new StringSerializer(),
                new StringSerializer())) {
            producer.send(new ProducerRecord<>("orders", own)).get();
        }
        assertEquals(List.of(own), kafka.records("orders").stream().map(Cluster.StoredRecord::text).toList());
        kafka.fail("Produce", "TOPIC_AUTHORIZATION_FAILED");
    }

    @AfterAll
    static void eachWorkerHadOneCluster() {
        assertTrue(CLUSTERS.size() > 1 && CLUSTERS.size() <= 8, CLUSTERS.toString());
    }
}
