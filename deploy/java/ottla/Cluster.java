package ottla;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A running throwaway Kafka cluster, which is a process of {@code ottla serve --throwaway}. It ends with
 * {@link #close} or with the JVM. A call that ottla refuses or does not answer throws IllegalStateException.
 */
public final class Cluster implements AutoCloseable {
    /** Limits the start and each later call. */
    private static final long TIMEOUT_SECONDS = Long.getLong("ottla.timeout.seconds", 60);
    private static final int KEPT_WARNING_CHARS = 4000;
    /** Such a value goes through the environment, because the binary refuses a secret among its arguments. */
    private static final Pattern MAY_BE_SECRET = Pattern.compile(
        "^[^=]*(password|passphrase|secret|token|credentials?|key|jaas\\.config|users)=|://.*[@?]");

    private final BlockingQueue<String> answers = new LinkedBlockingQueue<>(); // an empty one is the end
    private final Process process;
    private final PrintStream commands;
    private final Thread warningReader;
    private final String ready;
    private volatile String warnings = "";

    /**
     * Starts the nodes, whose ids count from 1, and waits until they serve clients. The flags are those of
     * {@code ottla serve}, such as {@code --set=num.partitions=3} and {@code --apply=topics.yaml}.
     */
    public Cluster(int nodes, String... flags) {
        try {
            List<String> command = new ArrayList<>(
                List.of(Binary.path().toString(), "serve", "--throwaway", "--nodes=" + nodes));
            ProcessBuilder builder = new ProcessBuilder(command);
            for (String flag : flags) {
                String setting = flag.replaceFirst("^--set=", "");
                if (!setting.startsWith("-") && setting.contains("=") && !setting.contains("${")
                        && MAY_BE_SECRET.matcher(setting).find()) {
                    String value = setting.split("=", 2)[1], variable = "SECRET_SETTING_" + command.size();
                    builder.environment().put(variable, value);
                    flag = flag.substring(0, flag.length() - value.length()) + "${env:" + variable + "}";
                }
                command.add(flag);
            }
            process = builder.command(command).start();
        } catch (IOException e) {
            throw new UncheckedIOException("ottla: start: " + e.getMessage(), e);
        }
        commands = new PrintStream(process.getOutputStream(), true, UTF_8);
        readLines(process.inputReader(UTF_8), answers::add, () -> answers.add(""));
        warningReader = readLines(process.errorReader(UTF_8), this::warn, () -> { });
        ready = answer("start");
    }

    /** Returns the nodes' Kafka addresses, in the order of their ids and separated by commas. */
    public String bootstrapServers() {
        return field(ready, "bootstrap_servers");
    }

    /** Returns HOST:PORT of the first node's console, REST API and schema registry. */
    public String http() {
        return field(ready, "http");
    }

    /** Returns the temporary directory. */
    public Path data() {
        return Path.of(field(ready, "data"));
    }

    /** Ends a node as a crash would. Its data stays. */
    public void kill(int id) {
        command("kill " + id);
    }

    /** Starts a node again on its old ports. If a majority runs, it waits until the node is in sync. */
    public void restart(int id) {
        command("restart " + id);
    }

    /** Stops the nodes and removes their data. Further calls do nothing. */
    @Override
    public void close() {
        process.toHandle().destroy(); // Process.destroy would also close the pipes, and lose the last warnings
        try {
            if (!process.waitFor(TIMEOUT_SECONDS, SECONDS)) {
                process.destroyForcibly();
                throw new IllegalStateException("ottla did not stop in " + TIMEOUT_SECONDS + " s, and was killed");
            }
            SECONDS.timedJoin(warningReader, TIMEOUT_SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // ottla has the signal, and cleans up by itself
        }
    }

    private synchronized void command(String line) {
        if (!process.isAlive()) {
            throw new IllegalStateException("ottla: " + line + ": the cluster has stopped");
        }
        commands.println(line); // if that fails, answer reports how the process ended
        String answer = answer(line);
        if (answer.contains("\"error\":")) {
            throw new IllegalStateException("ottla: " + line + ": " + field(answer, "error"));
        }
    }

    /** Returns the next answer. Without one it stops the cluster: a late answer would go to the next command. */
    private String answer(String action) {
        String line;
        try {
            line = answers.poll(TIMEOUT_SECONDS, SECONDS);
        } catch (InterruptedException e) {
            close();
            Thread.currentThread().interrupt();
            throw new IllegalStateException("ottla: " + action + ": interrupted", e);
        }
        if (line != null && !line.isEmpty()) {
            return line;
        }
        close();
        String cause = line == null ? "no answer in " + TIMEOUT_SECONDS + " s" : "exit status " + process.exitValue();
        throw new IllegalStateException(("ottla: " + action + ": " + cause + "\n" + warnings).strip());
    }

    private void warn(String line) {
        String all = warnings + line + "\n";
        warnings = all.substring(Math.max(0, all.length() - KEPT_WARNING_CHARS));
        System.err.println(line);
    }

    private Thread readLines(BufferedReader reader, Consumer<String> each, Runnable atEnd) {
        return Thread.ofPlatform().name("ottla-output").daemon().start(() -> {
            try (reader) {
                reader.lines().forEach(each);
            } catch (IOException | UncheckedIOException e) {
                warn("cannot read ottla's output: " + e.getMessage());
            }
            atEnd.run();
        });
    }

    /** Returns the first string with that name in a line of ottla's JSON. The JDK has no parser. */
    private static String field(String json, String name) {
        Matcher found = Pattern.compile("\"" + name + "\":\"((?:[^\"\\\\]++|\\\\.)*+)\"").matcher(json);
        if (!found.find()) {
            throw new IllegalStateException("ottla's answer has no " + name + ": " + json);
        }
        return Pattern.compile("\\\\(?:u(\\p{XDigit}{4})|([\"\\\\]))").matcher(found.group(1)).replaceAll(escape ->
            Matcher.quoteReplacement(
                escape.group(1) == null ? escape.group(2) : Character.toString(Integer.parseInt(escape.group(1), 16))));
    }
}
