import java.nio.file.Path;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.RichFlatMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.Collector;

/** FlinkCopy BROKER CHECKPOINT_DIR copies the topic "input" to "output", exactly once. */
public class FlinkCopy {
    public static void main(String[] args) throws Exception {
        Configuration config = new Configuration();
        for (String key : new String[] {"rest.address", "rest.bind-address", "jobmanager.rpc.address",
                "jobmanager.bind-host", "taskmanager.host", "taskmanager.bind-host"}) {
            config.setString(key, "127.0.0.1");
        }
        config.setString("rest.bind-port", "0");
        config.setString("execution.checkpointing.interval", "300ms");
        config.setString("execution.checkpointing.dir", Path.of(args[1]).toUri().toString());
        config.setString("restart-strategy.type", "fixed-delay");
        config.setString("restart-strategy.fixed-delay.attempts", "1"); // a second failure ends the job
        config.setString("restart-strategy.fixed-delay.delay", "100ms");
        config.setString("heartbeat.timeout", "5min");
        config.setString("pekko.ask.timeout", "5min");

        KafkaSource<String> source = KafkaSource.<String>builder()
            .setBootstrapServers(args[0])
            .setTopics("input")
            .setGroupId("flink")
            .setStartingOffsets(OffsetsInitializer.earliest())
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        KafkaSink<String> sink = KafkaSink.<String>builder()
            .setBootstrapServers(args[0])
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("flink")
            // Flink's default of an hour exceeds the broker's default transaction.max.timeout.ms.
            .setProperty("transaction.timeout.ms", "900000")
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                .setTopic("output")
                .setKeySerializationSchema(new SimpleStringSchema())
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .build();

        StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(1, config);
        env.fromSource(source, WatermarkStrategy.noWatermarks(), "input").flatMap(new FailOnce()).sinkTo(sink);
        var job = env.executeAsync();
        System.out.println("job submitted");
        job.getJobExecutionResult().get();
    }

    /**
     * In the first attempt, passes the record "fail" on, waits for the end of standard input, and throws. The wait
     * blocks checkpoints, so that record stays in an open transaction.
     */
    public static class FailOnce extends RichFlatMapFunction<String, String> {
        @Override
        public void flatMap(String value, Collector<String> out) throws Exception {
            out.collect(value);
            if (value.equals("fail") && getRuntimeContext().getTaskInfo().getAttemptNumber() == 0) {
                System.in.readAllBytes();
                throw new IllegalStateException("forced failure");
            }
        }
    }
}
