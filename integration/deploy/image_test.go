//go:build deploy && linux

package deploy

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// readyPhrase is what most of Testcontainers' modules wait for.
const readyPhrase = "Transitioning from RECOVERY to RUNNING"

// testImageWithVolume is the manual's `docker run`, with a memory limit that the records exceed.
func testImageWithVolume(t *testing.T, archive string) {
	e := newEngine(t, archive)
	flags := []string{
		"-p", "127.0.0.1:9092:9092", "-p", "127.0.0.1:9080:9080", "-v", "data:/var/lib/kafka/data", "--memory", "128m",
		imageName,
	}
	c := e.start("first", flags...)
	c.awaitHealthy(imageCheck)
	wantText(t, c.log(), "memory_limit=134217728")
	noError(t, fetchOK(e.dial, "http://localhost:9080/metrics"))
	if fetchOK(e.dial, "http://localhost:9080/console/topics") == nil {
		t.Error("the console is open without security and without being turned on")
	}
	client := newTopic(t, "kept", 1, kgo.SeedBrokers("localhost:9092"), kgo.Dialer(e.dial),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	values := slices.Repeat([]string{strings.Repeat("x", 800_000)}, 200)
	for _, value := range values {
		noError(t, produceToEach(t.Context(), client, 1, value))
	}
	c.stop()

	c = e.start("second", append(flags, "serve", "--log-level", "warn")...) // other arguments, the same data
	c.awaitHealthy(imageCheck)
	wantInEach(t, client, "kept", 1, values...)
	wantText(t, e.podman("run", "--rm", "--network", "container:second", imageName, "topic", "list"), "kept")
	c.stop()
	wantText(t, c.log(), readyPhrase)
}

// testImageWithBindMount keeps the data in a directory of the machine, at this image's path and at Bitnami's.
func testImageWithBindMount(t *testing.T, archive string) {
	e := newEngine(t, archive)
	dir := e.dir + "/mounted"
	noError(t, os.Mkdir(dir, 0o755))
	_, err := outputOf(e.command("podman", "run", "--rm", "-v", dir+":/var/lib/kafka/data", imageName))
	wantText(t, fmt.Sprint(err), "permission denied")

	noError(t, os.Chown(dir, 1000, 1000))
	c := e.start("bitnami", "-v", dir+":/bitnami/kafka", imageName)
	c.awaitHealthy(imageCheck)
	c.mustExec("sh", "-c", "echo hello | ottla produce kept")
	e.podman("rm", "--force", "--volumes", "--time", "0", c.name) // SIGKILL
	wantText(t, mustRun(t, "stat", "-c", "uid %u", dir+"/data/meta.properties"), "uid 1000")

	c = e.start("apache", "--read-only", "-v", dir+"/data:/var/lib/kafka/data", imageName)
	c.awaitHealthy(imageCheck)
	wantText(t, c.mustExec("ottla", "consume", "kept", "--exit-at-end"), "hello")
}

// testImageWithApachesVolumes mounts a new named volume where Apache's image keeps its data by default.
func testImageWithApachesVolumes(t *testing.T, archive string) {
	e := newEngine(t, archive)
	c := e.start("first", "-v", "data:/tmp/kraft-combined-logs", imageName)
	c.awaitHealthy(imageCheck)
	c.mustExec("sh", "-c", "for i in $(seq 2); do echo hello $i; done | ottla produce kept")
	e.podman("rm", "--force", "--volumes", "--time", "0", c.name)

	c = e.start("second", "-v", "data:/tmp/kafka-logs", imageName, "sh", "-c", "/etc/kafka/docker/run & wait")
	c.awaitHealthy(imageCheck)
	wantText(t, c.mustExec("ottla", "consume", "kept", "--exit-at-end"), "hello 2")
	_, err := c.exec("sh", "-c", "kafka-topics --alter --topic kept -b localhost:9092; echo done")
	wantText(t, fmt.Sprint(err), "kafka-topics did nothing")
	c.podman("stop", "--time", "120", c.name)
	wantText(t, c.log(), "msg=stopped") // the shell has waited for the node

	const above = "above:/var/lib/kafka"
	_, err = outputOf(e.command("podman", "run", "--rm", "--pull", "never", "-v", above, imageName))
	wantText(t, fmt.Sprint(err), "not on the volume at /var/lib/kafka,")
	c = e.start("third", "-v", above, "-e", "KAFKA_LOG_DIRS=/var/lib/kafka/logs", imageName, "sh", "-ec",
		`ulimit -n 2048; trap 'kill $node; wait $node; exit 0' TERM; /etc/kafka/docker/run & node=$!; tail -f /dev/null`)
	c.awaitHealthy(imageCheck)
	c.stop()
	wantText(t, c.log(), "msg=stopped")
}

// healthChecks are the common forms in Compose files for Apache's, Confluent's and Bitnami's images.
var healthChecks = []string{
	"ottla-ready",
	"nc -z localhost 9092",
	"nc -vz -w 1 $(hostname -i) 9092",
	"timeout $WAIT bash -c '</dev/tcp/127.0.0.1/9092'",
	"kafka-topics --bootstrap-server localhost:9092 --list",
	"kafka-topics.sh --list --bootstrap-server=localhost:9092",
	"/opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server 127.0.0.1:9092 --describe",
	"/usr/bin/kafka-topics --bootstrap-server localhost:9092 --create --if-not-exists --topic health",
	"kafka-broker-api-versions --bootstrap-server localhost:9092 | grep -q 'id: 1'",
	"./opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092",
	"/bin/kafka-cluster cluster-id --bootstrap-server localhost:9092 | grep '^Cluster ID: .'",
	"kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status | grep LeaderId",
	"cub kafka-ready -b localhost:9092 1 $WAIT",
}

// testHealthChecks wants every check to fail, and the ready line to be missing, while a node waits for its cluster.
func testHealthChecks(t *testing.T, archive string) {
	e := newEngine(t, archive)
	start := func(id int, network string) container {
		return e.start(fmt.Sprint("node", id), "--network", network,
			"-e", fmt.Sprint("KAFKA_NODE_ID=", id), "-e", "KAFKA_PROCESS_ROLES=broker,controller",
			"-e", fmt.Sprintf("KAFKA_LISTENERS=PLAINTEXT://:9%d92,CONTROLLER://:9%[1]d93", id-1),
			"-e", fmt.Sprintf("KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9%d92", id-1),
			"-e", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
			"-e", "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093,2@localhost:9193",
			imageName, "--http", fmt.Sprintf(":9%d80", id-1))
	}
	c := start(1, "bridge")
	c.awaitHealthy([]string{"CMD-SHELL", "nc -z localhost 9093 && nc -z localhost 9080"})
	// runChecks runs all checks at once, and returns those that pass (&&) or fail (||) within the time.
	runChecks := func(operator, seconds string) string {
		script := `export WAIT=$0
			for check; do (timeout $WAIT sh -c "$check" &>/dev/null ` + operator + ` echo "$check") & done; wait`
		return c.mustExec(slices.Concat([]string{"sh", "-c", script, seconds}, healthChecks)...)
	}
	if passed := runChecks("&&", "3"); passed != "" {
		t.Errorf("these pass although the node serves no clients:\n%s", passed)
	}
	if strings.Contains(c.log(), "started") || strings.Contains(c.log(), readyPhrase) {
		t.Error("the log says that the node has started")
	}

	// A set-up job that starts too early waits for the broker, as with Kafka's script.
	job := e.start("job", "--network", "container:node1", imageName,
		"kafka-topics", "--bootstrap-server", "localhost:9092", "--create", "--topic", "early")
	start(2, "container:node1")
	c.awaitLog(readyPhrase)
	if failed := runChecks("||", "120"); failed != "" {
		t.Errorf("these fail although the node is ready:\n%s", failed)
	}
	e.podman("wait", job.name)
	wantText(t, job.log(), "Created topic early.")
	e.podman("rm", "--force", "--time", "0", job.name, "node2") // before the container whose network they use
}

// testDockerfile runs the Dockerfile's build step, and compares its files and instructions with the image's. A whole
// build would have to pull Go's image.
func testDockerfile(t *testing.T, archive string) {
	root := filepath.Join(t.TempDir(), "image")
	mustRun(t, "make", "-C", repository, "image-root", "ROOT="+root, "DIST_PLATFORMS=linux/$(shell go env GOARCH)")
	e := newEngine(t, archive)
	list := func(dir string) string {
		return e.run("sh", "-c", `cd "$0" && find . -mindepth 1 -printf '%p %M %U %G %l\n' | sort`, dir)
	}
	if got, want := list(root), list(e.podman("image", "mount", imageName)); got != want {
		t.Errorf("the Dockerfile's files:\n%s\nthe image's:\n%s", got, want)
	}
	e.podman("image", "unmount", imageName)
	// podman has loaded the OCI manifest. This is the one that `docker load` reads.
	var image struct {
		Config struct {
			User, WorkingDir      string
			Env, Entrypoint       []string
			ExposedPorts, Volumes map[string]struct{}
			Healthcheck           struct {
				Test                  []string
				Interval, StartPeriod time.Duration
			}
		}
	}
	config := mustRun(t, "skopeo", "inspect", "--config", "--raw", "docker-archive:"+archive)
	noError(t, json.Unmarshal([]byte(config), &image))
	c := image.Config
	if !slices.Equal(c.Healthcheck.Test, imageCheck) {
		t.Fatalf("the image's health check is %q, but the tests run %q", c.Healthcheck.Test, imageCheck)
	}
	text, err := os.ReadFile(repository + "/deploy/Dockerfile")
	noError(t, err)
	quoted := func(list []string) string { return strings.ReplaceAll(fmt.Sprintf("%q", list), " ", ", ") }
	wantText(t, string(text), "RUN make image-root ROOT=/image ", "\nUSER "+c.User+"\n", "\nWORKDIR "+c.WorkingDir+"\n",
		"\nENV "+strings.Join(c.Env, " ")+"\n", "\nENTRYPOINT "+quoted(c.Entrypoint)+"\n",
		"\nEXPOSE "+strings.Join(slices.Sorted(maps.Keys(c.ExposedPorts)), " ")+"\n",
		"\nVOLUME "+quoted(slices.Sorted(maps.Keys(c.Volumes)))+"\n",
		fmt.Sprintf("\nHEALTHCHECK --interval=%v --start-period=%v CMD %s\n",
			c.Healthcheck.Interval, c.Healthcheck.StartPeriod, quoted(c.Healthcheck.Test[1:])))
	for _, feature := range []string{"BUILDPLATFORM", "TARGETARCH", "--mount", "--chmod", "--link", "<<", "# syntax"} {
		if strings.Contains(string(text), feature) {
			t.Errorf("the Dockerfile uses %s, which needs BuildKit", feature)
		}
	}
}
