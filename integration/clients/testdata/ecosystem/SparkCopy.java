import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/**
 * SparkCopy BROKER CHECKPOINT_DIR starts a new streaming query for each line of standard input. The query copies what
 * is new since the checkpoint from the topic "input" to "output", with the line as a prefix, and ends.
 */
public class SparkCopy {
    public static void main(String[] args) throws Exception {
        SparkSession spark = SparkSession.builder()
            .master("local[1]")
            .config("spark.ui.enabled", "false")
            .config("spark.driver.host", "127.0.0.1")
            .config("spark.driver.bindAddress", "127.0.0.1")
            .getOrCreate();
        System.out.println("session started");
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String prefix; (prefix = in.readLine()) != null; ) {
            spark.readStream().format("kafka")
                .option("kafka.bootstrap.servers", args[0])
                .option("subscribe", "input")
                .option("startingOffsets", "earliest")
                .load()
                .selectExpr("value AS key", "concat('" + prefix + "', CAST(value AS STRING)) AS value")
                .writeStream().format("kafka")
                .option("kafka.bootstrap.servers", args[0])
                .option("topic", "output")
                .option("checkpointLocation", args[1])
                .trigger(Trigger.AvailableNow())
                .start()
                .awaitTermination();
            System.out.println("query ended");
        }
        spark.stop();
    }
}
