import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/**
 * One instance of an application that counts the values of the topic "words" exactly once, and writes
 * every new count to "counts". Arguments: bootstrap servers, a state directory, a port to advertise
 * for interactive queries, and optionally a client id.
 */
public final class StreamsCounting {
    public static void main(String[] args) throws Exception {
        Properties config = new Properties();
        config.put("application.id", "counting");
        config.put("bootstrap.servers", args[0]);
        config.put("state.dir", args[1]);
        config.put("application.server", "localhost:" + args[2]);
        if (args.length > 3) {
            config.put("client.id", args[3]);
        }
        config.put("group.protocol", "streams");
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("statestore.cache.max.bytes", "0");
        config.put("default.key.serde", Serdes.StringSerde.class.getName());
        config.put("default.value.serde", Serdes.StringSerde.class.getName());

        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("words")
            .groupBy((key, word) -> word)
            .count(Materialized.as(Stores.inMemoryKeyValueStore("totals")))
            .toStream()
            .mapValues(count -> count.toString())
            .to("counts");

        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        for (String last = ""; ; Thread.sleep(100)) {
            if (streams.state() != KafkaStreams.State.RUNNING) {
                continue;
            }
            int active = 0, standby = 0;
            for (var thread : streams.metadataForLocalThreads()) {
                active += thread.activeTasks().size();
                standby += thread.standbyTasks().size();
            }
            int hosts = streams.metadataForAllStreamsClients().size();
            String now = "running " + active + " active and " + standby + " standby tasks, " + hosts + " hosts";
            if (!now.equals(last)) {
                System.out.println(last = now);
            }
        }
    }
}
