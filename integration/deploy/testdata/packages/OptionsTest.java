import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import ottla.Cluster;
import ottla.Option;
import ottla.Ottla;

/** The annotation's options, and how long its clusters live. The suite replaces 19092 with a free port. */
class OptionsTest {
    @Test
    void secured(@Ottla(nodes = 3, secure = true) Cluster kafka) throws Exception {
        var settings = kafka.clientSettings();
        assertEquals("SASL_SSL", settings.get("security.protocol"));
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
             var fault = kafka.loseResponse("Produce", Option.times(1))) {
            producer.send(new ProducerRecord<>("orders", "a")).get();
            assertEquals(1, fault.strikes());
        }
        assertEquals(1, kafka.records("orders").size());

        var security = kafka.security().orElseThrow();
        assertTrue(Files.readString(security.caFile()).contains("CERTIFICATE"));
        settings.compute("sasl.jaas.config", (_, login) -> login.toString().replace(security.password(), "wrong"));
        try (var admin = Admin.create(settings)) {
            assertInstanceOf(SaslAuthenticationException.class,
                assertThrows(ExecutionException.class, () -> admin.listTopics().names().get()).getCause());
        }
    }

    @Test
    void portAndAdvertise(@Ottla(port = 19092, advertise = "localhost:19092") Cluster kafka) throws Exception {
        assertTrue(kafka.security().isEmpty());
        try (var admin = Admin.create(kafka.clientSettings())) {
            var node = admin.describeCluster().nodes().get().iterator().next();
            assertEquals("localhost:19092", node.host() + ":" + node.port());
        }
    }

    @Test
    void anInterruptedThreadStillWaitsForTheEnd() {
        Cluster kafka = new Cluster(1);
        Thread.currentThread().interrupt();
        kafka.close();
        assertTrue(Thread.interrupted());
        assertFalse(Files.exists(kafka.data()));
    }

    /** A constructor's cluster ends with its instance, also if the test is skipped. */
    @Nested
    class InstanceForEachTest {
        private static final List<Path> DIRECTORIES = new ArrayList<>();

        InstanceForEachTest(@Ottla Cluster kafka) {
            DIRECTORIES.add(kafka.data());
        }

        @RepeatedTest(3)
        void onlyItsOwnRuns() {
            assertEquals(List.of(DIRECTORIES.getLast()), DIRECTORIES.stream().filter(Files::exists).toList());
        }

        @Test
        @Disabled("JUnit makes an instance all the same")
        void skipped() { }

        @AfterAll
        static void noneRuns() {
            assertFalse(DIRECTORIES.stream().anyMatch(Files::exists));
        }
    }

    /** One instance keeps its cluster for all its tests. */
    @Nested
    @TestInstance(TestInstance.Lifecycle.PER_CLASS)
    class OneInstance {
        private final Cluster kafka;

        OneInstance(@Ottla Cluster kafka) {
            this.kafka = kafka;
        }

        @RepeatedTest(2)
        void stillRuns() {
            assertTrue(Files.exists(kafka.data()));
        }
    }

    /** A test that closes the shared cluster does not fail the next one. */
    @Nested
    class SharedAndClosed {
        private Cluster before;

        @BeforeEach
        void prepare(@Ottla(shared = true) Cluster kafka) {
            before = kafka;
        }

        @RepeatedTest(2)
        void isTheSameWithinATest(@Ottla(shared = true) Cluster kafka) {
            assertSame(before, kafka);
            kafka.reset();
            kafka.close();
        }
    }
}
