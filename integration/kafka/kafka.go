// Package kafka fetches Apache Kafka from Maven Central, starts one node or several of it and runs its command-line tools: what ottla is compared with.
// Java 17 and Maven must be installed, for Compile the whole JDK. The jars stay in the user's cache folder.
package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// Version is the one that answers count against.
const Version = "4.4.0"

// pom names what Maven fetches: the broker, its tools, Kafka Streams, and a logger that keeps quiet.
const pom = `<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>peer</groupId><artifactId>peer</artifactId><version>1</version><packaging>pom</packaging><dependencies>
<dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>` + Version + `</version></dependency>
<dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>` + Version + `</version></dependency>
<dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-streams</artifactId><version>` + Version + `</version></dependency>
<dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-slf4j-impl</artifactId><version>2.25.4</version></dependency>
</dependencies></project>
`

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

// Fetch gets the jars unless they are there.
func Fetch(ctx context.Context) (Libs, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	libs := filepath.Join(cache, "ottla-clients", "kafka-"+Version)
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
		return "", fmt.Errorf("fetch Apache Kafka: %w\n%s", err, out)
	}
	return Libs(libs), os.WriteFile(done, []byte(pom), 0o644)
}

// Tool is a command that runs one of Kafka's classes, started quickly: little heap ("256m"), one collector, no second compiler.
func (l Libs) Tool(ctx context.Context, heap, class string, args ...string) *exec.Cmd {
	return java(ctx, l.jars(), l.quick(heap), class, args)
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
	return java(ctx, l.jars()+":"+classes, l.quick("256m"), class, args)
}

func java(ctx context.Context, classpath string, options []string, class string, args []string) *exec.Cmd {
	return exec.CommandContext(ctx, "java", slices.Concat(options, []string{"-cp", classpath, class}, args)...)
}
