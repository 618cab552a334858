// Package kafka fetches Apache Kafka from Maven Central, starts one node or several of it and runs its command-line tools: what ottla is compared with.
// Java 25 and Maven must be installed, for Compile the whole JDK. The jars stay in the user's cache folder.
package kafka

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Version is the one that answers count against.
const Version = "4.4.0"

// ReferenceOfOldVersions is the Kafka that answers count against in the request versions that Version has removed.
const ReferenceOfOldVersions = "3.9.1"

// Logger is the artifact that sends SLF4J 1 to Log4j 2, which the commands of Libs keep quiet.
const Logger = "org.apache.logging.log4j:log4j-slf4j-impl:2.26.1"

const log4j = `appender.out.type=Console
appender.out.name=out
appender.out.layout.type=PatternLayout
appender.out.layout.pattern=[%d] %p %m (%c)%n
appender.out.target=SYSTEM_ERR
rootLogger.level=ERROR
rootLogger.appenderRef.out.ref=out
`

// Libs is the folder with the jars.
type Libs string

// Fetch gets the jars of the broker, its tools and Kafka Streams, unless they are in the cache.
func Fetch(ctx context.Context) (Libs, error) {
	return FetchArtifacts(ctx, "kafka-"+Version, "org.apache.kafka:kafka_2.13:"+Version,
		"org.apache.kafka:kafka-tools:"+Version, "org.apache.kafka:kafka-streams:"+Version, Logger)
}

// FetchArtifacts gets Maven artifacts (GROUP:ARTIFACT:VERSION) and their dependencies into a cache
// directory whose name starts with name, unless they are there. Each list of artifacts has its own
// directory, so that a class path never has two versions of a jar.
func FetchArtifacts(ctx context.Context, name string, artifacts ...string) (Libs, error) {
	pom, err := pomOf(artifacts)
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	libs := filepath.Join(cache, "ottla-clients", fmt.Sprintf("%s-%.4x", name, sha256.Sum256([]byte(pom))))
	done := filepath.Join(libs, ".done") // holds the pom of the last complete fetch
	if fetched, err := os.ReadFile(done); err == nil && string(fetched) == pom {
		return Libs(libs), nil
	}
	work, err := os.MkdirTemp("", "ottla-maven")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(work)
	for _, f := range []struct{ name, text string }{{filepath.Join(work, "pom.xml"), pom}, {filepath.Join(libs, "log4j2.properties"), log4j}} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(f.name), 0o755), os.WriteFile(f.name, []byte(f.text), 0o644)); err != nil {
			return "", err
		}
	}
	cmd := exec.CommandContext(ctx, "mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory="+libs)
	cmd.Dir = work
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("fetch %s: %w\n%s", name, err, out)
	}
	return Libs(libs), os.WriteFile(done, []byte(pom), 0o644)
}

func pomOf(artifacts []string) (string, error) {
	var pom strings.Builder
	pom.WriteString(`<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>peer</groupId><artifactId>peer</artifactId><version>1</version><packaging>pom</packaging><dependencies>
`)
	const dependency = "<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version></dependency>\n"
	for _, artifact := range artifacts {
		parts := strings.Split(artifact, ":")
		if len(parts) != 3 {
			return "", fmt.Errorf("artifact %q is not GROUP:ARTIFACT:VERSION", artifact)
		}
		fmt.Fprintf(&pom, dependency, parts[0], parts[1], parts[2])
	}
	return pom.String() + "</dependencies></project>\n", nil
}

// Tool is a command that runs one of Kafka's classes, started quickly: little heap ("256m"), one collector, no second compiler.
func (l Libs) Tool(ctx context.Context, heap, class string, args ...string) *exec.Cmd {
	return java(ctx, l.jars(), l.quick(heap), class, args)
}

// Server is a command that runs one of Kafka's classes with the JVM options of Kafka's own start scripts.
func (l Libs) Server(ctx context.Context, heap, class string, args ...string) *exec.Cmd {
	return java(ctx, l.jars(), l.lasting(heap), class, args)
}

func (l Libs) lasting(heap string) []string {
	return []string{
		"-Xms256m", "-Xmx" + heap, "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
		l.logging(),
	}
}

func (l Libs) jars() string { return filepath.Join(string(l), "*") }

func (l Libs) logging() string {
	return "-Dlog4j2.configurationFile=" + filepath.Join(string(l), "log4j2.properties")
}

func (l Libs) quick(heap string) []string {
	return []string{"-Xmx" + heap, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", l.logging()}
}

// Compile makes classes of Java sources that use the jars, in the folder classes. It needs a JDK.
func (l Libs) Compile(ctx context.Context, classes string, sources ...string) error {
	args := append([]string{"-nowarn", "-cp", l.jars(), "-d", classes}, sources...)
	if out, err := exec.CommandContext(ctx, "javac", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("compile: %w\n%s", err, out)
	}
	return nil
}

// Program is Tool for a class that Compile has put into the folder classes.
func (l Libs) Program(ctx context.Context, classes, class string, args ...string) *exec.Cmd {
	return l.ProgramWith(ctx, nil, classes, class, args...)
}

// ProgramWith is Program with more options for the JVM, which override the defaults.
func (l Libs) ProgramWith(ctx context.Context, options []string, classes, class string, args ...string) *exec.Cmd {
	return java(ctx, l.jars()+":"+classes, append(l.quick("256m"), options...), class, args)
}

// cleanOutput keeps the JVM's own warnings out of the standard output, which the suites parse. JVMs that start at the
// same moment can also lock each other's file of performance data, and warn about that. The last two options
// allow what Kafka and its codecs do, so that no warning enters a transcript that includes standard error.
var cleanOutput = []string{
	"-Xlog:disable", "-Xlog:all=warning:stderr", "-XX:-UsePerfData",
	"--sun-misc-unsafe-memory-access=allow", "--enable-native-access=ALL-UNNAMED",
}

func java(ctx context.Context, classpath string, options []string, class string, args []string) *exec.Cmd {
	words := slices.Concat(cleanOutput, options, []string{"-cp", classpath, class}, args)
	return exec.CommandContext(ctx, "java", words...)
}
