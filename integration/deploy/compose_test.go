//go:build deploy && linux

package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// project is a Compose file that Docker Compose runs through podman's API.
type project struct {
	*engine
	file     string
	Name     string
	Services map[string]struct {
		Command     []string
		Healthcheck struct{ Test []string }
	}
}

func newProject(t *testing.T, archive, file string) *project {
	p := &project{engine: newEngine(t, archive), file: file}
	p.serveAPI()
	noError(t, json.Unmarshal([]byte(p.compose("config", "--format", "json")), p))
	return p
}

func (p *project) compose(args ...string) string {
	p.t.Helper()
	return p.run(slices.Concat([]string{"docker-compose", "--file", p.file}, args)...)
}

func (p *project) container(service string) container {
	return container{p.engine, p.Name + "-" + service + "-1"}
}

// up starts the project, and waits for the health checks of all services but the jobs.
func (p *project) up() {
	p.t.Helper()
	p.compose("up", "--detach", "--pull", "never")
	for name, s := range p.Services {
		if s.Healthcheck.Test != nil {
			p.container(name).awaitHealthy(s.Healthcheck.Test)
		} else if s.Command == nil {
			p.container(name).awaitHealthy(imageCheck)
		}
	}
}

func testComposeOneNode(t *testing.T, archive string) {
	p := newProject(t, archive, repository+"/deploy/compose/one-node.yaml")
	p.up()
	exercise(t, "greetings", 1, kgo.SeedBrokers("localhost:9092"), kgo.Dialer(p.dial))
	noError(t, fetchOK(p.dial, "http://localhost:9080/console/topics"))
	wantText(t, p.podman("run", "--rm", "--network", p.Name+"_default", imageName,
		"consume", "greetings", "--exit-at-end", "-b", "ottla:19092"), "hello")
}

// testComposeThreeNodes has one client produce without a pause while each container is stopped or killed and started
// again, and then reads every acknowledged record from new containers on the same volumes.
func testComposeThreeNodes(t *testing.T, archive string) {
	p := newProject(t, archive, repository+"/deploy/compose/three-nodes.yaml")
	p.up()
	noError(t, fetchOK(p.dial, "http://localhost:9080/console/topics"))
	client := newTopic(t, "orders", 3, kgo.SeedBrokers("localhost:9092"), kgo.Dialer(p.dial),
		kgo.DialTimeout(2*time.Second))
	awaitHealth := func(service string) {
		p.container(service).mustExec("ottla", "cluster", "health", "--wait", "2m", "-b", service+":19092")
	}
	awaitHealth("ottla-1")

	var acknowledged []string
	var failure error
	producing, stop := context.WithCancel(t.Context())
	defer stop()
	progress := make(chan struct{}) // receivable after each acknowledgement, and closed at the end
	go func() {
		defer close(progress)
		for producing.Err() == nil {
			value := fmt.Sprint(len(acknowledged))
			if failure = produceToEach(t.Context(), client, 3, value); failure != nil {
				return
			}
			acknowledged = append(acknowledged, value)
			select {
			case progress <- struct{}{}:
			default:
			}
		}
	}()
	awaitProgress := func(when string) {
		for range 2 { // the first write may have been acknowledged earlier
			if _, ok := <-progress; !ok {
				t.Fatalf("produce %s: %v", when, failure)
			}
		}
	}
	for _, service := range []string{"ottla-1", "ottla-2", "ottla-3"} {
		if service == "ottla-2" {
			p.compose("kill", service)
			p.podman("wait", p.container(service).name)
		} else {
			p.container(service).stop()
		}
		awaitProgress("without " + service)
		p.compose("start", service)
		awaitHealth(service)
		awaitProgress("after the restart of " + service)
	}
	stop()
	for range progress {
	}
	noError(t, failure)

	p.compose("down")
	p.up()
	wantInEach(t, client, "orders", 3, acknowledged...)
	t.Logf("read all %d acknowledged records", 3*len(acknowledged))
}

// testComposeForKafka runs a file in the style of those for the apache/kafka image, with health checks and a set-up job.
func testComposeForKafka(t *testing.T, archive string) {
	p := newProject(t, archive, "testdata/kafka-compose.yaml")
	p.up()
	exercise(t, "greetings", 2, kgo.SeedBrokers("localhost:29092"), kgo.Dialer(p.dial))
	job := p.container("setup")
	if code := p.podman("wait", job.name); code != "0" {
		t.Errorf("the set-up job ended with %s", code)
	}
	wantText(t, job.log(), "Created topic orders.\n")
	wantText(t, p.podman("start", "--attach", job.name), "greetings\norders") // this time the topic exists

	controller := p.container("controller")
	controller.awaitLog("Kafka Server started")
	if strings.Contains(controller.log(), readyPhrase) {
		t.Error("the controller, which serves no clients, prints a broker's ready line")
	}

	broker := p.container("broker-1")
	wantText(t, broker.mustExec("ottla", "config", "list", "topic/orders", "-b", "broker-2:19092"), "compact")
	wantText(t, broker.mustExec("kafka-cluster.sh", "cluster-id", "-b", "broker-2:19092"), "b3R0bGEtZXhhbXBsZS1pZA")
	wantText(t, broker.mustExec("kafka-topics", "--describe", "--topic", "orders", "-b", "broker-2:19092"),
		"PartitionCount: 3", "\tPartition: 2\tLeader: ")
	broker.mustExec("kafka-topics", "--delete", "--topic", "greetings", "-b", "broker-1:19092")
	for _, check := range []string{
		"nc -z localhost 1", "echo > /dev/tcp/localhost/1", "cub kafka-ready -b broker-1:19092 3 0",
		"kafka-topics.sh --create --topic orders --bootstrap-server broker-1:19092",
		"kafka-topics.sh --describe --topic greetings --bootstrap-server broker-1:19092",
	} {
		wantText(t, broker.mustExec("sh", "-c", check+" || echo failed"), "failed")
	}
	_, err := broker.exec("kafka-topics.sh", "--alter", "--topic", "orders", "--bootstrap-server", "broker-1:19092")
	wantText(t, fmt.Sprint(err), "unknown flag: --alter")
}
