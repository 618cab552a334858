package ottla;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.UUID;

/** The ottla binary, unpacked from the jar once for each JVM. */
final class Binary {
    private static final String REMOVE_AT_END_OF_INPUT = "echo; read -r line; rm -rf \"$0\"";

    private static Path path;
    /** Removes the binary when the JVM's end closes its input. A shutdown hook would not run after kill -9. */
    private static Process remover;

    private Binary() { }

    static synchronized Path path() throws IOException {
        if (path == null) {
            path = unpack();
        }
        return path;
    }

    private static Path unpack() throws IOException {
        String os = System.getProperty("os.name").replace("Linux", "linux").replace("Mac OS X", "darwin");
        String arch = System.getProperty("os.arch").replace("x86_64", "amd64").replace("aarch64", "arm64");
        try (InputStream packed = Binary.class.getResourceAsStream("ottla-" + os + "-" + arch)) {
            if (packed == null) {
                throw new IOException("this jar is for another platform than " + os + "_" + arch);
            }
            Path directory = Path.of(System.getProperty("java.io.tmpdir"), "ottla-jar-" + UUID.randomUUID());
            // The remover gets its own process group, so that it survives a signal to the JVM's. macOS has no setsid.
            ProcessBuilder command = "linux".equals(os)
                ? new ProcessBuilder("setsid", "sh", "-c", REMOVE_AT_END_OF_INPUT, directory.toString())
                : new ProcessBuilder("sh", "-c", "set -m; (" + REMOVE_AT_END_OF_INPUT + ") <&0 & wait",
                    directory.toString());
            remover = command.start();
            if (remover.getInputStream().read() < 0) {
                throw new IOException("cannot start the shell that removes " + directory);
            }
            Files.createDirectory(directory,
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            Path file = directory.resolve("ottla").toAbsolutePath();
            Files.copy(packed, file);
            if (!file.toFile().setExecutable(true) || !Files.isExecutable(file)) {
                throw new IOException("cannot run " + file + ": set java.io.tmpdir to a directory without noexec");
            }
            return file;
        }
    }
}
