package ottla;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.extension.ExtensionConfigurationException;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.StoreScope;

/** The shared clusters with the same options that no test is using. JUnit closes it when the run ends. */
record Pool(Ottla options, Queue<Cluster> idle) implements AutoCloseable {
    /** Returns the test's cluster, which is the same for its constructor, its BeforeEach methods and itself. */
    static Cluster borrow(Ottla options, ExtensionContext test) {
        if (test.getTestMethod().isEmpty()) {
            throw new ExtensionConfigurationException("a shared cluster is reset for each test, so a class cannot "
                + "keep it: remove shared = true, or move the parameter to the test or a @BeforeEach method");
        }
        Pool pool = test.getStore(StoreScope.LAUNCHER_SESSION, Namespace.create(Pool.class))
            .computeIfAbsent(options, _ -> new Pool(options, new ConcurrentLinkedQueue<>()), Pool.class);
        return test.getStore(Namespace.create(Loan.class))
            .computeIfAbsent(options, _ -> new Loan(pool, pool.take()), Loan.class).cluster();
    }

    private Cluster take() {
        Cluster cluster = idle.poll();
        if (cluster == null) {
            return Ottla.Extension.start(options);
        }
        try {
            cluster.reset();
            return cluster;
        } catch (IllegalStateException e) {
            cluster.close();
            throw e;
        }
    }

    @Override
    public void close() {
        idle.forEach(Cluster::close);
    }

    /** JUnit closes it when the test ends. */
    private record Loan(Pool pool, Cluster cluster) implements AutoCloseable {
        @Override
        public void close() {
            if (cluster.isAlive()) {
                pool.idle.add(cluster);
            }
        }
    }
}
