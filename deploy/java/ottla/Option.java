package ottla;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;

/** An optional argument of a verb of {@link Cluster}. */
public final class Option {
    private final String name;
    private final Object value;

    Option(String name, Object value) {
        this.name = name;
        this.value = Objects.requireNonNull(value, name); // a null would widen a fault's scope
    }

    /** Limits a delay or a disconnect to requests with Kafka's name, such as "Produce". */
    public static Option request(String name) { return new Option("request", name); }

    /** Limits a fault to requests that name the topic. */
    public static Option topic(String name) { return new Option("topic", name); }

    /** Limits a fault to one partition of its {@link #topic}. */
    public static Option partition(int index) { return new Option("partition", index); }

    /** Limits a fault to the clients with that client.id. */
    public static Option clientId(String id) { return new Option("client_id", id); }

    /** Limits a fault to requests that reach that node. */
    public static Option node(int id) { return new Option("node", id); }

    /** Ends a fault after so many strikes. */
    public static Option times(int n) { return new Option("times", n); }

    /** Limits a cut to the link with that node. */
    public static Option other(int node) { return new Option("other", node); }

    /** Chooses the node that a leader or a coordinator moves to. */
    public static Option to(int node) { return new Option("to", node); }

    /** Names the group whose coordinator moves. */
    public static Option group(String id) { return new Option("group", id); }

    /** Names the transactional producer whose coordinator moves. */
    public static Option transactionalId(String id) { return new Option("transactional_id", id); }

    /** Makes {@link Cluster#records} wait for at least so many. */
    public static Option count(int n) { return new Option("count", n); }

    /** Limits the wait of {@link Cluster#records} or {@link Cluster#awaitCaughtUp}. The default is 30 s. */
    public static Option timeout(Duration limit) { return new Option("timeout_ms", limit.toMillis()); }

    void addTo(Map<String, Object> fields) {
        fields.put(name, value);
    }
}
