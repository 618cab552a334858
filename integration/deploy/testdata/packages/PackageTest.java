import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.ConnectException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.function.Executable;
import ottla.Cluster;
import ottla.Ottla;

/** What the manual's example leaves out: options, errors, and a runner that is killed. */
class PackageTest {
    private static Path extensionsData;

    @Test
    void flagsReachTheNode(@Ottla(flags = "--apply=topics.yaml") Cluster kafka) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", kafka.bootstrapServers()))) {
            assertEquals(Set.of("applied"), admin.listTopics().names().get());
        }
        connect(kafka.http());
        extensionsData = kafka.data();
        assertTrue(Files.exists(extensionsData));
    }

    @AfterAll
    static void extensionHasStoppedItsCluster() {
        assertFalse(Files.exists(extensionsData));
    }

    @Test
    void killRestartAndClose() throws IOException {
        Cluster kafka = new Cluster(1);
        kafka.kill(1);
        assertThrows(ConnectException.class, () -> connect(kafka.bootstrapServers()));
        assertFails("there is no node 2", () -> kafka.kill(2));
        kafka.restart(1);
        connect(kafka.bootstrapServers());
        kafka.close();
        assertFalse(Files.exists(kafka.data()));
        kafka.close();
        assertFails("has stopped", () -> kafka.restart(1));
    }

    @Test
    void failedStartNamesTheCause() {
        assertFails("num.partitions", () -> new Cluster(1, "--set=num.partitions=many"));
    }

    @Test
    void secretsGoThroughTheEnvironment() {
        assertFails("use at least 16", () -> new Cluster(1, "--set=ottla.cluster.secret=short"));
        new Cluster(1, "--set", "ottla.cluster.secret=long-enough-${for}-a-cluster").close();
    }

    @Test
    @EnabledIfEnvironmentVariable(named = "STARTED", matches = ".+")
    void waitsToBeKilled(@Ottla(nodes = 3) Cluster kafka) throws Exception {
        Files.writeString(Path.of(System.getenv("STARTED")), String.valueOf(ProcessHandle.current().pid()));
        Thread.currentThread().join();
    }

    private static void connect(String address) throws IOException {
        String[] parts = address.split(":");
        new Socket(parts[0], Integer.parseInt(parts[1])).close();
    }

    private static void assertFails(String cause, Executable call) {
        String message = assertThrows(IllegalStateException.class, call).getMessage();
        assertTrue(message.contains(cause), message);
    }
}
