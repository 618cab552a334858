package ottla;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/**
 * Gives a parameter of type {@link Cluster} a new cluster, which ends with the test. A parameter of a
 * {@code BeforeAll} method gets one that ends with the class. It needs JUnit 6.
 */
@Target(ElementType.PARAMETER)
@Retention(RetentionPolicy.RUNTIME)
@ExtendWith(Ottla.Extension.class)
public @interface Ottla {
    /** The number of nodes, 1 to 3. */
    int nodes() default 1;

    /** Flags of {@code ottla serve}, such as {@code --set=num.partitions=3} and {@code --apply=topics.yaml}. */
    String[] flags() default {};

    /** The JUnit extension, which the annotation registers. */
    final class Extension implements ParameterResolver {
        @Override
        public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
            return parameter.isAnnotated(Ottla.class) && parameter.getParameter().getType() == Cluster.class;
        }

        @Override
        public Cluster resolveParameter(ParameterContext parameter, ExtensionContext context) {
            Ottla options = parameter.findAnnotation(Ottla.class).orElseThrow();
            Cluster cluster = new Cluster(options.nodes(), options.flags());
            context.getStore(ExtensionContext.Namespace.create(Ottla.class)).put(cluster, cluster); // JUnit closes it
            return cluster;
        }
    }
}
