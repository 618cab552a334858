package ottla;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A process of {@code ottla serve --throwaway}, and the exchange of lines with it. */
final class Child {
    /** Limits the start and each later call. */
    private static final long TIMEOUT_SECONDS = Long.getLong("ottla.timeout.seconds", 60);
    private static final int KEPT_WARNING_CHARS = 4000;
    /** Such a value goes through the environment, because the binary refuses a secret among its arguments. */
    private static final Pattern MAY_BE_SECRET = Pattern.compile(
        "^[^=]*(password|passphrase|secret|token|credentials?|key|jaas\\.config|users)=|://.*[@?]");
    /** The binary resolves a reference such as ${env:NAME} in an argument, but not within a variable's value. */
    private static final Pattern REFERENCE = Pattern.compile("\\$\\{[^}:]*:[^}]*}");

    private final BlockingQueue<String> answers = new LinkedBlockingQueue<>(); // an empty one is the end
    private final Process process;
    private final PrintStream commands;
    private final Thread warningReader;
    private final Json ready;
    private volatile String warnings = "";
    private volatile boolean closed;

    Child(int nodes, String... flags) {
        try {
            List<String> command = new ArrayList<>(
                List.of(Binary.path().toString(), "serve", "--throwaway", "--nodes=" + nodes));
            ProcessBuilder builder = new ProcessBuilder(command);
            for (String flag : flags) {
                String setting = flag.replaceFirst("^--set=", "");
                if (!setting.startsWith("-") && setting.contains("=") && !REFERENCE.matcher(setting).find()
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
        ready = answer("start", TIMEOUT_SECONDS);
    }

    /** Returns the first line of output, which has the addresses. */
    Json ready() {
        return ready;
    }

    boolean isAlive() {
        return !closed && process.isAlive();
    }

    /** Waits for the end of the process, also in a thread that was interrupted before, as by JUnit's timeout. */
    void close() {
        closed = true;
        boolean interrupted = Thread.interrupted();
        process.toHandle().destroy(); // Process.destroy would also close the pipes, and lose the last warnings
        try {
            if (!process.waitFor(TIMEOUT_SECONDS, SECONDS)) {
                process.destroyForcibly();
                throw new IllegalStateException("ottla did not stop in " + TIMEOUT_SECONDS + " s, and was killed");
            }
            SECONDS.timedJoin(warningReader, TIMEOUT_SECONDS);
        } catch (InterruptedException e) {
            interrupted = true; // ottla has the signal, and cleans up by itself
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** Sends a command, and returns its answer. An option replaces an argument with the same name. */
    synchronized Json command(String verb, List<Option> arguments, Option... options) {
        if (!isAlive()) {
            throw new IllegalStateException("ottla: " + verb + ": the cluster has stopped");
        }
        Map<String, Object> fields = new HashMap<>(Map.of("do", verb));
        Stream.concat(arguments.stream(), Stream.of(options)).forEach(option -> option.addTo(fields));
        commands.println(Json.write(fields)); // if that fails, answer reports how the process ended
        Json answer = answer(verb, TIMEOUT_SECONDS + Math.ceilDiv((long) fields.getOrDefault("timeout_ms", 0L), 1000));
        if (answer.text("error") != null) {
            throw new IllegalStateException("ottla: " + verb + ": " + answer.text("error"));
        }
        return answer;
    }

    /** Returns the next answer. Without one it stops the cluster: a late answer would go to the next command. */
    private Json answer(String action, long timeoutSeconds) {
        String line;
        try {
            line = answers.poll(timeoutSeconds, SECONDS);
        } catch (InterruptedException e) {
            close();
            Thread.currentThread().interrupt();
            throw new IllegalStateException("ottla: " + action + ": interrupted", e);
        }
        if (line != null && !line.isEmpty()) {
            return Json.parse(line);
        }
        close();
        String cause = line == null ? "no answer in " + timeoutSeconds + " s" : "exit status " + process.exitValue();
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
}
