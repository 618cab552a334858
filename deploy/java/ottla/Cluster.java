package ottla;

import static java.nio.charset.StandardCharsets.UTF_8;
import static ottla.Option.group;
import static ottla.Option.node;
import static ottla.Option.request;
import static ottla.Option.topic;

import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A running throwaway Kafka cluster, which is a process of {@code ottla serve --throwaway}. It ends with
 * {@link #close} or with the JVM. A call that ottla refuses or does not answer throws IllegalStateException.
 */
public final class Cluster implements AutoCloseable {
    private static final Option DEFAULT_WAIT = Option.timeout(Duration.ofSeconds(30));

    private final Child child;

    /**
     * Starts the nodes, whose ids count from 1, and waits until they serve clients. The flags are those of
     * {@code ottla serve}, such as {@code --secure}, {@code --set=num.partitions=3} and {@code --apply=topics.yaml}.
     */
    public Cluster(int nodes, String... flags) {
        child = new Child(nodes, flags);
    }

    /** Returns the nodes' Kafka addresses, in the order of their ids and separated by commas. */
    public String bootstrapServers() {
        return child.ready().text("bootstrap_servers");
    }

    /** Returns HOST:PORT of the first node's console, REST API and schema registry. */
    public String http() {
        return child.ready().text("http");
    }

    /** Returns the value for schema.registry.url. */
    public String registryUrl() {
        return child.ready().text("registry_url");
    }

    /** Returns the temporary directory. */
    public Path data() {
        return Path.of(child.ready().text("data"));
    }

    /** Returns a new, modifiable map with the addresses and the login, for Kafka's Java clients. */
    public Map<String, Object> clientSettings() {
        return new HashMap<>(child.ready().object("client_settings").object("java").fields());
    }

    /** Returns the certificate authority and the super user, if the cluster is secured. */
    public Optional<Security> security() {
        return Optional.ofNullable(child.ready().object("security")).map(s ->
            new Security(Path.of(s.text("ca_file")), s.text("mechanism"), s.text("username"), s.text("password")));
    }

    /** Ends a node as a crash would. Its data stays. */
    public void kill(int id) {
        child.command("kill", List.of(node(id)));
    }

    /** Starts a node again on its old ports. If a majority runs, it waits until the node is in sync. */
    public void restart(int id) {
        child.command("restart", List.of(node(id)));
    }

    /** Answers a request, such as "Produce", with an error, such as "NOT_ENOUGH_REPLICAS". */
    public Fault fail(String request, String error, Option... scope) {
        return new Fault("fail", List.of(request(request), new Option("error", error)), scope);
    }

    /** Makes responses come that much later. */
    public Fault delay(Duration by, Option... scope) {
        return new Fault("delay", List.of(new Option("ms", by.toMillis())), scope);
    }

    /** Does a request's work, and then closes the connection without a response. */
    public Fault loseResponse(String request, Option... scope) {
        return new Fault("lose_response", List.of(request(request)), scope);
    }

    /** Closes the connection when a request arrives, without doing its work. */
    public Fault disconnect(Option... scope) {
        return new Fault("disconnect", List.of(), scope);
    }

    /** Freezes a node, as a long pause for garbage collection would. */
    public Fault pause(int id) {
        return new Fault("pause", List.of(node(id)));
    }

    /** Separates a node from all others, or from one {@link Option#other}. Clients still reach it. */
    public Fault cut(int id, Option... options) {
        return new Fault("cut", List.of(node(id)), options);
    }

    /** Gives a partition another leader, and returns that node. */
    public int moveLeader(String topic, int partition, Option... options) {
        return (int) child.command("move_leader", List.of(topic(topic), Option.partition(partition)), options)
            .number("node");
    }

    /** Gives an {@link Option#group} or {@link Option#transactionalId} another coordinator, and returns that node. */
    public int moveCoordinator(Option of, Option... options) {
        return (int) child.command("move_coordinator", List.of(of), options).number("node");
    }

    /** Makes a group's members lose their partitions and rejoin, at their next heartbeat. */
    public void rebalance(String group) {
        child.command("rebalance", List.of(group(group)));
    }

    /** Fences a transactional producer, and aborts its open transaction. */
    public void fence(String transactionalId) {
        child.command("fence", List.of(Option.transactionalId(transactionalId)));
    }

    /** Returns a topic's committed records, by partition and offset. It takes a count and a timeout. */
    public List<StoredRecord> records(String topic, Option... options) {
        return child.command("records", List.of(topic(topic), DEFAULT_WAIT), options).objects("records").stream()
            .map(r -> new StoredRecord((int) r.number("partition"), r.number("offset"), r.number("timestamp"),
                r.bytes("key"), r.bytes("value"),
                r.objects("headers").stream().map(h -> new Header(h.text("key"), h.bytes("value"))).toList()))
            .toList();
    }

    /** Waits until a group or queue has committed all that its topics have. It takes a timeout. */
    public void awaitCaughtUp(String group, Option... options) {
        child.command("await_caught_up", List.of(group(group), DEFAULT_WAIT), options);
    }

    /**
     * Ends all faults, restarts killed nodes, and deletes topics, groups and schemas. What {@code --apply} made is
     * there again, empty.
     */
    public void reset() {
        child.command("reset", List.of());
    }

    /** Stops the nodes and removes their data. Further calls do nothing. */
    @Override
    public void close() {
        child.close();
    }

    boolean isAlive() {
        return child.isAlive();
    }

    /** A fault that is in force until it is closed, or for its {@link Option#times}. */
    public final class Fault implements AutoCloseable {
        private final List<Option> id;

        private Fault(String verb, List<Option> arguments, Option... options) {
            id = List.of(new Option("id", child.command(verb, arguments, options).number("id")));
        }

        /** Returns how often the fault has struck, also after its end. */
        public int strikes() {
            return (int) child.command("strikes", id).number("strikes");
        }

        /** Ends the fault, and returns its strikes. It may be repeated. */
        public int end() {
            return (int) child.command("end", id).number("strikes");
        }

        @Override
        public void close() {
            end();
        }
    }

    /** The certificate authority, as a PEM file, and the super user of a secured cluster. */
    public record Security(Path caFile, String mechanism, String username, String password) { }

    /** A committed record. The timestamp is in Unix milliseconds. The key and the value may be null. */
    public record StoredRecord(int partition, long offset, long timestamp, byte[] key, byte[] value,
            List<Header> headers) {
        /** Returns the value as UTF-8 text, or null. */
        public String text() {
            return value == null ? null : new String(value, UTF_8);
        }
    }

    /** A header of a record. The value may be null. */
    public record Header(String key, byte[] value) { }
}
