package ottla;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/**
 * Gives a parameter of type {@link Cluster} a new cluster, which ends with the test. A constructor's cluster ends with
 * the test instance, and that of a {@code BeforeAll} method with the class. It needs JUnit 6.
 */
@Target(ElementType.PARAMETER)
@Retention(RetentionPolicy.RUNTIME)
@ExtendWith(Ottla.Extension.class)
public @interface Ottla {
    /** The number of nodes, 1 to 3. */
    int nodes() default 1;

    /** Flags of {@code ottla serve}, such as {@code --set=num.partitions=3} and {@code --apply=topics.yaml}. */
    String[] flags() default {};

    /** Turns on TLS, SCRAM and ACLs. {@link Cluster#clientSettings} logs a client in as a super user. */
    boolean secure() default false;

    /** Node i listens for clients on port+i-1. With 0 the nodes take free ports. */
    int port() default 0;

    /** For a proxy: each node's HOST:PORT, as clients are told it. */
    String[] advertise() default {};

    /**
     * Uses one cluster for all tests of the run that have the same options, and resets it between them. Tests that
     * run at the same time get one cluster each, so that one test's faults and resets never reach another.
     */
    boolean shared() default false;

    /** The JUnit extension, which the annotation registers. */
    final class Extension implements ParameterResolver {
        private static final ExtensionContext.Namespace CLUSTERS = ExtensionContext.Namespace.create(Ottla.class);

        /** Gives a constructor the test's context, whose store is closed after that test. */
        @Override
        public ExtensionContextScope getTestInstantiationExtensionContextScope(ExtensionContext root) {
            return ExtensionContextScope.TEST_METHOD;
        }

        @Override
        public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
            return parameter.isAnnotated(Ottla.class) && parameter.getParameter().getType() == Cluster.class;
        }

        @Override
        public Cluster resolveParameter(ParameterContext parameter, ExtensionContext context) {
            Ottla options = parameter.findAnnotation(Ottla.class).orElseThrow();
            if (options.shared()) {
                return Pool.borrow(options, context);
            }
            Cluster cluster = start(options);
            context.getStore(CLUSTERS).put(cluster, cluster); // JUnit closes it
            return cluster;
        }

        static Cluster start(Ottla options) {
            List<String> flags = new ArrayList<>(List.of(options.flags()));
            if (options.secure()) {
                flags.add("--secure");
            }
            if (options.port() != 0) {
                flags.add("--port=" + options.port());
            }
            if (options.advertise().length > 0) {
                flags.add("--advertise=" + String.join(",", options.advertise()));
            }
            return new Cluster(options.nodes(), flags.toArray(String[]::new));
        }
    }
}
