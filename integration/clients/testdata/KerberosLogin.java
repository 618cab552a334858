import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.serialization.StringSerializer;

/** Takes a keytab and jobs "ADDRESS PRINCIPAL SERVICE TOPIC". Each writes a record, and prints "JOB: RESULT". */
public class KerberosLogin {
    public static void main(String[] args) throws Exception {
        for (int i = 1; i < args.length; i++) {
            System.out.println(args[i] + ": " + write(args[0], args[i].split(" ")));
        }
    }

    static String write(String keytab, String[] job) throws Exception {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", job[0],
            "security.protocol", "SASL_PLAINTEXT",
            "enable.idempotence", "false",
            "sasl.kerberos.service.name", job[2],
            "sasl.jaas.config", "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab=\""
                + keytab + "\" principal=\"" + job[1] + "\";");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(job[3], "java")).get();
            return "written";
        } catch (ExecutionException e) {
            if (e.getCause() instanceof TopicAuthorizationException) {
                return "denied";
            }
            return (e.getCause() instanceof SaslAuthenticationException ? "refused " : "") + e.getCause();
        }
    }
}
