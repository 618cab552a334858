import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ottla.Option.clientId;
import static ottla.Option.count;
import static ottla.Option.group;
import static ottla.Option.node;
import static ottla.Option.other;
import static ottla.Option.partition;
import static ottla.Option.request;
import static ottla.Option.timeout;
import static ottla.Option.times;
import static ottla.Option.to;
import static ottla.Option.topic;
import static ottla.Option.transactionalId;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.NetworkException;
import org.apache.kafka.common.errors.NotEnoughReplicasException;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import ottla.Cluster;
import ottla.Ottla;

/** How Kafka's Java client reacts to each fault, and the other verbs. All tests share one cluster. */
@Timeout(60)
class FaultsTest {
    private static final Map<String, Object> NOT_IDEMPOTENT = Map.of("enable.idempotence", false);
    private static final Map<String, Object> ONE_TRY = Map.of("enable.idempotence", false, "retries", 0);
    private static final Map<String, Object> ONE_SHORT_TRY =
        Map.of("enable.idempotence", false, "retries", 0, "request.timeout.ms", 1000);
    private static final Duration POLL = Duration.ofMillis(20);

    private final Cluster kafka;

    FaultsTest(@Ottla(nodes = 3, shared = true, flags = "--apply=topics.yaml") Cluster kafka) {
        this.kafka = kafka;
    }

    @Test
    void failIsRetried() throws Exception {
        try (var producer = producer(Map.of("client.id", "shop"));
             var fault = kafka.fail("Produce", "NOT_ENOUGH_REPLICAS",
                 topic("applied"), partition(0), clientId("shop"), times(3))) {
            send(producer, "a");
            assertEquals(3, fault.strikes());
        }
        assertEquals(List.of("a"), values());
    }

    @Test
    void failWritesNothingAndEndsWithItsBlock() throws Exception {
        try (var producer = producer(ONE_TRY)) {
            try (var _ = kafka.fail("Produce", "NOT_ENOUGH_REPLICAS")) {
                assertInstanceOf(NotEnoughReplicasException.class, failureOf(producer));
            }
            send(producer, "a");
        }
        assertEquals(List.of("a"), values());
    }

    @Test
    void delayTimesOutAlthoughTheRecordIsWritten() {
        try (var producer = producer(ONE_SHORT_TRY); var _ = kafka.delay(Duration.ofSeconds(20), request("Produce"))) {
            assertInstanceOf(TimeoutException.class, failureOf(producer));
        }
        assertEquals(1, kafka.records("applied", count(1)).size());
    }

    @Test
    void lostResponseDoublesARecordOnlyWithoutIdempotence() throws Exception {
        try (var plain = producer(NOT_IDEMPOTENT); var idempotent = producer(Map.of())) {
            var first = kafka.loseResponse("Produce", times(1));
            send(plain, "twice");
            var second = kafka.loseResponse("Produce", times(1));
            send(idempotent, "once");
            assertEquals(List.of(1, 1), List.of(first.end(), second.end()));
        }
        assertEquals(List.of("twice", "twice", "once"), values());
    }

    @Test
    void disconnectWritesNothing() {
        try (var producer = producer(ONE_TRY); var _ = kafka.disconnect(request("Produce"))) {
            assertInstanceOf(NetworkException.class, failureOf(producer));
        }
        assertEquals(List.of(), values());
    }

    @Test
    void pausedLeaderTimesOutAndComesBack() throws Exception {
        kafka.moveLeader("applied", 0, to(2));
        try (var hasty = producer(ONE_SHORT_TRY); var patient = producer(Map.of())) {
            send(hasty, "before");
            try (var _ = kafka.pause(2)) {
                assertInstanceOf(TimeoutException.class, failureOf(hasty));
            }
            send(patient, "after");
        }
        assertTrue(values().containsAll(List.of("before", "after")));
    }

    @Test
    void cutLeaderIsReplaced() throws Exception {
        kafka.moveLeader("applied", 0, to(2));
        try (var producer = producer(Map.of("request.timeout.ms", 1000))) {
            send(producer, "before");
            try (var _ = kafka.cut(2, other(1)); var _ = kafka.cut(2, other(3))) {
                send(producer, "during");
                assertNotEquals(2, leaderKnownTo(producer));
            }
        }
        assertEquals(List.of("before", "during"), values());
    }

    @Test
    void producerFollowsTheLeader() throws Exception {
        try (var producer = producer(Map.of())) {
            send(producer, "a");
            int old = leaderKnownTo(producer);
            int moved = kafka.moveLeader("applied", 0);
            assertNotEquals(old, moved);
            send(producer, "b");
            assertEquals(moved, leaderKnownTo(producer));
        }
        assertEquals(List.of("a", "b"), values());
    }

    @Test
    void consumerFollowsTheCoordinator() throws Exception {
        try (var producer = producer(Map.of()); var consumer = consumer()) {
            send(producer, "a");
            consumer.subscribe(List.of("applied"));
            awaitRecord(consumer);
            assertFails("lag", () -> kafka.awaitCaughtUp("billing", timeout(Duration.ofSeconds(1))));
            int moved = kafka.moveCoordinator(group("billing"));
            try (var watch = kafka.delay(Duration.ofMillis(1), request("OffsetCommit"), node(moved))) {
                consumer.commitSync();
                assertTrue(watch.strikes() > 0);
            }
            kafka.awaitCaughtUp("billing");
        }
    }

    @Test
    void transactionFollowsTheCoordinator() throws Exception {
        try (var producer = inTransaction()) {
            int moved = kafka.moveCoordinator(transactionalId("shop"));
            try (var watch = kafka.delay(Duration.ofMillis(1), request("EndTxn"), node(moved))) {
                producer.commitTransaction();
                assertTrue(watch.strikes() > 0);
            }
        }
        assertEquals(1, kafka.records("applied", count(1)).size());
    }

    @Test
    void rebalanceTakesThePartitionsAndUncommittedRecordsComeAgain() throws Exception {
        List<String> events = new ArrayList<>();
        try (var producer = producer(Map.of()); var consumer = consumer()) {
            send(producer, "a");
            consumer.subscribe(List.of("applied"), new ConsumerRebalanceListener() {
                @Override
                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                    events.add("assigned");
                }

                @Override
                public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                    events.add("taken");
                }
            });
            awaitRecord(consumer);
            kafka.rebalance("billing");
            awaitRecord(consumer);
            assertEquals(List.of("assigned", "taken", "assigned"), events);
        }
    }

    @Test
    void fencedProducerCannotCommit() throws Exception {
        try (var producer = inTransaction()) {
            kafka.fence("shop");
            assertThrows(ProducerFencedException.class, producer::commitTransaction);
        }
        assertEquals(List.of(), values());
    }

    @Test
    void recordsHaveEveryField() throws Exception {
        String large = "é".repeat(200_000);
        String awkward = "\"\\u0041 <\n\t\u0001 😀 $1";
        var tombstone = new ProducerRecord<String, String>("applied", 0, 1234L, "key", null);
        tombstone.headers().add(awkward, new byte[] {0, -1}).add("none", null);
        try (var producer = producer(Map.of())) {
            send(producer, large);
            producer.send(tombstone);
            var records = kafka.records("applied", count(2));
            assertEquals(large, records.getFirst().text());
            assertNull(records.getFirst().key());
            var last = records.getLast();
            assertEquals(List.of(0, 1L, 1234L), List.of(last.partition(), last.offset(), last.timestamp()));
            assertArrayEquals("key".getBytes(UTF_8), last.key());
            assertNull(last.text());
            assertEquals(awkward, last.headers().getFirst().key());
            assertArrayEquals(new byte[] {0, -1}, last.headers().getFirst().value());
            assertNull(last.headers().getLast().value());
        }
    }

    @Test
    void refusalsNameTheCause() {
        assertFails("NOT_ENOUGH_REPLICAS", () -> kafka.fail("Produce", "REBALANCE_IN_PROGRESS"));
        assertFails("\"a\\\"\\n\\\\é\"", () -> kafka.loseResponse("a\"\n\\é"));
    }

    @Test
    void resetRemovesWhatATestLeft() throws Exception {
        var subjects = HttpRequest.newBuilder(URI.create(kafka.registryUrl() + "/subjects")).build();
        var register = HttpRequest.newBuilder(URI.create(kafka.registryUrl() + "/subjects/orders-value/versions"))
            .header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofString("{\"schema\":\"\\\"string\\\"\"}")).build();
        try (var http = HttpClient.newHttpClient()) {
            assertEquals(200, http.send(register, BodyHandlers.discarding()).statusCode());
            try (var producer = producer(Map.of()); var consumer = consumer()) {
                send(producer, "old");
                producer.send(new ProducerRecord<>("extra", "old")).get();
                consumer.subscribe(List.of("applied"));
                awaitRecord(consumer);
                consumer.commitSync();
            }
            kafka.disconnect();
            kafka.kill(3);
            kafka.reset();
            assertEquals("[]", http.send(subjects, BodyHandlers.ofString()).body().strip());
        }
        try (var admin = Admin.create(kafka.clientSettings())) {
            assertEquals(Set.of("applied"), admin.listTopics().names().get());
            assertEquals(0, admin.listGroups().all().get().size());
            assertEquals(3, admin.describeCluster().nodes().get().size());
        }
        assertEquals(List.of(), values());
    }

    private KafkaProducer<String, String> producer(Map<String, Object> more) {
        var settings = kafka.clientSettings();
        settings.putAll(more);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    private KafkaProducer<String, String> inTransaction() throws Exception {
        var producer = producer(Map.of("transactional.id", "shop"));
        producer.initTransactions();
        producer.beginTransaction();
        send(producer, "a");
        return producer;
    }

    private KafkaConsumer<String, String> consumer() {
        var settings = kafka.clientSettings();
        settings.putAll(Map.of("group.id", "billing", "auto.offset.reset", "earliest", "enable.auto.commit", false,
            "heartbeat.interval.ms", 100));
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    private List<String> values() {
        return kafka.records("applied").stream().map(Cluster.StoredRecord::text).toList();
    }

    private static void awaitRecord(KafkaConsumer<String, String> consumer) {
        while (consumer.poll(POLL).isEmpty()) {
            continue;
        }
    }

    private static void send(KafkaProducer<String, String> producer, String value) throws Exception {
        producer.send(new ProducerRecord<>("applied", value)).get();
    }

    private static Throwable failureOf(KafkaProducer<String, String> producer) {
        return assertThrows(ExecutionException.class, () -> send(producer, "failed")).getCause();
    }

    private static int leaderKnownTo(KafkaProducer<String, String> producer) {
        return producer.partitionsFor("applied").getFirst().leader().id();
    }

    private static void assertFails(String cause, Executable call) {
        String message = assertThrows(IllegalStateException.class, call).getMessage();
        assertTrue(message.contains(cause), message);
    }
}
