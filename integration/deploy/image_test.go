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

	"github.com/twmb/franz-go/pkg/kgo"
)

// testImageDefaults is `docker run -p 9092:9092 ottla`.
func testImageDefaults(t *testing.T, image *unpackedImage) {
	n := newNetwork(t)
	c := n.addContainer(image, "0123456789ab")
	resolveNames("", c)
	if out, err := c.exec(image.Config.Healthcheck.Test[1:]...); err == nil {
		t.Errorf("the health check passes without a node: %s", out)
	}
	c.start()
	c.awaitHealthy(image.Config.Healthcheck.Test)
	dial := n.dialer(map[string]string{"localhost:9092": c.address + ":9092", "localhost:9080": c.address + ":9080"})
	exercise(t, "kept", 1, kgo.SeedBrokers("localhost:9092"), kgo.Dialer(dial))
	noError(t, fetchOK(dial, "http://localhost:9080/metrics"))
	if fetchOK(dial, "http://localhost:9080/console/topics") == nil {
		t.Error("the console is open without security and without being turned on")
	}
	wantText(t, mustRun(t, "stat", "-c", "uid %u", c.root+"/var/lib/kafka/data/meta.properties"), "uid 1000")

	c.stop()
	c.start("serve", "--log-level", "warn") // other arguments, the same data
	c.awaitHealthy(image.Config.Healthcheck.Test)
	wantText(t, c.mustExec(slices.Concat(image.Config.Entrypoint, []string{"consume", "kept", "--exit-at-end"})...), "hello")
}

// testDockerfile runs the Dockerfile's build step, and compares its files and instructions with the image's.
func testDockerfile(t *testing.T, image *unpackedImage) {
	root := filepath.Join(t.TempDir(), "image")
	mustRun(t, "make", "-C", repository, "image-root", "ROOT="+root, "DIST_PLATFORMS=linux/$(shell go env GOARCH)")
	list := func(dir string) string {
		return mustRun(t, "sh", "-c", `cd "$0" && find . -mindepth 1 -printf '%p %M %U %G %l\n' | sort`, dir)
	}
	if got, want := list(root), list(image.root); got != want {
		t.Errorf("the Dockerfile's files:\n%s\nthe image's:\n%s", got, want)
	}
	text, err := os.ReadFile(repository + "/deploy/Dockerfile")
	noError(t, err)
	quoted := func(list []string) string { return strings.ReplaceAll(fmt.Sprintf("%q", list), " ", ", ") }
	c := image.Config
	wantText(t, string(text), "RUN make image-root ROOT=/image ", "\nUSER "+c.User+"\n", "\nWORKDIR "+c.WorkingDir+"\n",
		"\nENV "+strings.Join(c.Env, " ")+"\n", "\nENTRYPOINT "+quoted(c.Entrypoint)+"\n",
		"\nEXPOSE "+strings.Join(slices.Sorted(maps.Keys(c.ExposedPorts)), " ")+"\n",
		"\nVOLUME "+quoted(slices.Sorted(maps.Keys(c.Volumes)))+"\n",
		fmt.Sprintf("\nHEALTHCHECK --interval=%v --start-period=%v CMD %s\n",
			c.Healthcheck.Interval, c.Healthcheck.StartPeriod, quoted(c.Healthcheck.Test[1:])))
}

type composeService struct {
	Environment map[string]string
	Command     []string
	Healthcheck struct{ Test []string }
	Ports       []struct {
		Target    int
		Published string
	}
}

// composeUp starts the services that have no command, as Docker Compose itself has read them. It returns every
// service's container and definition, and a dialer for the published ports.
func composeUp(
	t *testing.T, image *unpackedImage, file string,
) (map[string]*container, map[string]composeService, dialFunc) {
	var project struct{ Services map[string]composeService }
	noError(t, json.Unmarshal([]byte(mustRun(t, "docker-compose", "-f", file, "config", "--format", "json")), &project))
	n, containers, published := newNetwork(t), map[string]*container{}, map[string]string{}
	for name, s := range project.Services {
		c := n.addContainer(image, name)
		containers[name] = c
		for name, value := range s.Environment {
			c.env = append(c.env, name+"="+value)
		}
		for _, p := range s.Ports {
			published["localhost:"+p.Published] = fmt.Sprint(c.address, ":", p.Target)
		}
	}
	resolveNames("", slices.Collect(maps.Values(containers))...)
	for name, s := range project.Services {
		if s.Command == nil {
			containers[name].start()
		}
	}
	for name, s := range project.Services {
		if s.Healthcheck.Test != nil {
			containers[name].awaitHealthy(s.Healthcheck.Test)
		} else if s.Command == nil {
			containers[name].awaitHealthy(image.Config.Healthcheck.Test)
		}
	}
	return containers, project.Services, n.dialer(published)
}

func testCompose(t *testing.T, image *unpackedImage, file string, brokers int) {
	containers, _, dial := composeUp(t, image, repository+"/deploy/compose/"+file)
	exercise(t, "greetings", brokers, kgo.SeedBrokers("localhost:9092"), kgo.Dialer(dial))
	noError(t, fetchOK(dial, "http://localhost:9080/console/topics"))
	for name, c := range containers {
		wantText(t, c.mustExec("ottla", "consume", "greetings", "--exit-at-end", "-b", name+":19092"), "hello")
	}
}

// testComposeForKafka runs a file in the style of those for the apache/kafka image, with health checks and a set-up job.
func testComposeForKafka(t *testing.T, image *unpackedImage) {
	containers, services, dial := composeUp(t, image, "testdata/kafka-compose.yaml")
	exercise(t, "greetings", 2, kgo.SeedBrokers("localhost:29092"), kgo.Dialer(dial))
	for range 2 { // the second time, the topic exists
		out := containers["setup"].mustExec(slices.Concat(image.Config.Entrypoint, services["setup"].Command)...)
		wantText(t, out, "greetings\norders\n")
	}
	broker := containers["broker-1"]
	wantText(t, broker.mustExec("ottla", "config", "list", "topic/orders", "-b", "broker-2:19092"), "compact")
	wantText(t, broker.mustExec("kafka-cluster.sh", "cluster-id", "-b", "broker-2:19092"), "b3R0bGEtZXhhbXBsZS1pZA")
	broker.mustExec("bash", "-c", "echo > /dev/tcp/localhost/9092")
	for _, check := range []string{
		"nc -z localhost 1", "echo > /dev/tcp/localhost/1", "kafka-topics.sh --list --bootstrap-server localhost:1",
		"kafka-topics.sh --create --topic orders --bootstrap-server broker-1:19092",
		"kafka-topics.sh --delete --topic orders --bootstrap-server broker-1:19092",
	} {
		wantText(t, broker.mustExec("sh", "-c", check+" || echo failed"), "failed")
	}
}
