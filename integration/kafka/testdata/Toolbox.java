import java.io.BufferedOutputStream;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Apache Kafka's command-line tools one after the other in this JVM, each as if it were a process of its own. Standard input brings an invocation: how many words it has, the words (class first), and what
 * is on its standard input. Standard output takes its exit code and all that it printed.
 */
public final class Toolbox {
    /** Unwinds a tool that has exited: its process would be gone. */
    private static final class Exited extends Error {
        Exited() {
            super(null, null, false, false);
        }
    }

    /** What one tool prints, until it has exited. */
    private static final class Said extends OutputStream {
        private ByteArrayOutputStream kept;

        @Override
        public synchronized void write(int b) {
            if (kept != null) {
                kept.write(b);
            }
        }

        @Override
        public synchronized void write(byte[] b, int from, int count) {
            if (kept != null) {
                kept.write(b, from, count);
            }
        }

        synchronized void begin() {
            kept = new ByteArrayOutputStream();
        }

        synchronized byte[] end() {
            byte[] all = kept.toByteArray();
            kept = null;
            return all;
        }
    }

    private static final Said SAID = new Said();

    private final List<Runnable> hooks = new ArrayList<>();
    private byte[] said;
    private int code;

    public static void main(String[] args) throws Exception {
        DataInputStream in = new DataInputStream(System.in);
        DataOutputStream out = new DataOutputStream(new BufferedOutputStream(new FileOutputStream(FileDescriptor.out)));
        PrintStream both = new PrintStream(SAID, true); // before anything logs: loggers keep the stream that they find
        System.setOut(both);
        System.setErr(both);
        while (true) {
            String[] words;
            try {
                words = new String[in.readInt()];
            } catch (EOFException e) {
                System.exit(0); // tools may have left threads behind
                return;
            }
            for (int i = 0; i < words.length; i++) {
                words[i] = in.readUTF();
            }
            System.setIn(new ByteArrayInputStream(in.readNBytes(in.readInt())));
            Toolbox tool = new Toolbox();
            tool.run(words[0], Arrays.copyOfRange(words, 1, words.length));
            out.writeInt(tool.code);
            out.writeInt(tool.said.length);
            out.write(tool.said);
            out.flush();
        }
    }

    private void run(String tool, String[] args) throws Exception {
        Exit.setExitProcedure((status, message) -> exit(status));
        Exit.setHaltProcedure((status, message) -> exit(status));
        Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
        SAID.begin();
        Thread main = new Thread(() -> {
            try {
                Class.forName(tool).getMethod("main", String[].class).invoke(null, (Object) args);
                exit(0);
            } catch (Exited e) {
                return;
            } catch (InvocationTargetException e) {
                fail(e.getCause());
            } catch (ReflectiveOperationException e) {
                fail(e);
            }
        }, "main");
        main.start();
        main.join();
    }

    /** Does what the JVM does with an error that nobody catches. */
    private void fail(Throwable e) {
        if (e instanceof Exited) {
            return;
        }
        System.err.print("Exception in thread \"main\" ");
        e.printStackTrace();
        try {
            exit(1);
        } catch (Exited done) {
            return;
        }
    }

    /** Ends the tool for those who watch it: what it says while it is unwound would never have been said. */
    private void exit(int status) {
        synchronized (this) {
            if (said == null) {
                hooks.forEach(Runnable::run);
                code = status;
                said = SAID.end();
            }
        }
        throw new Exited();
    }
}
