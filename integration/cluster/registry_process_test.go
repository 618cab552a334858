package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	launch "ottla/integration/process"
	"ottla/protocol"
)

func TestSchemaIDsSurviveKillsOfTheCoordinator(t *testing.T) {
	t.Parallel()
	c := startRegistryProcesses(t)
	load := startRegistrars(t, c.clients)
	load.awaitProgress(t, -1)
	for range 3 {
		victim := c.coordinator()
		c.nodes[victim].Kill()
		load.awaitProgress(t, victim)
		c.restart(victim)
		load.awaitProgress(t, -1)
	}
	load.check(t, c.clients)

	for _, p := range c.nodes {
		p.Kill()
	}
	c.restart(0, 1, 2)
	load.awaitProgress(t, -1)
	load.stop()
	load.check(t, c.clients)
}

// registryProcesses are three nodes, and a registry client for each.
type registryProcesses struct {
	*processCluster
	args    [][]string
	clients []*sr.Client
}

func startRegistryProcesses(t *testing.T) *registryProcesses {
	c := &registryProcesses{processCluster: &processCluster{t: t}}
	for i := range 3 {
		kafka, kafkaErr := launch.FreeAddress()
		registry, registryErr := launch.FreeAddress()
		client, clientErr := sr.NewClient(sr.URLs(registry), sr.HTTPClient(&http.Client{Timeout: time.Minute}))
		if err := errors.Join(kafkaErr, registryErr, clientErr); err != nil {
			t.Fatal(err)
		}
		// A node that crashes twice within a session is fenced only when the session expires.
		args := []string{"--listen", kafka, "--registry", registry,
			"--set", "broker.session.timeout.ms=1000", "--set", "broker.heartbeat.interval.ms=100"}
		if i > 0 {
			args = append(args, launch.JoinArgs(c.nodes[0].kafka, c.data[0])...)
		}
		c.args, c.clients, c.data = append(c.args, args), append(c.clients, client), append(c.data, t.TempDir())
		c.nodes = append(c.nodes, serve(t, c.data[i], args...))
	}
	c.nodes[0].mustRun(t, "cluster", "health", "--wait", "1m")
	return c
}

// restart starts the nodes concurrently, because each waits for a quorum.
func (c *registryProcesses) restart(indexes ...int) {
	var starting sync.WaitGroup
	for _, i := range indexes {
		starting.Go(func() { c.nodes[i] = serve(c.t, c.data[i], c.args[i]...) })
	}
	starting.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
}

// coordinator waits until all replicas of the registry's topic are in sync, and returns the index of its leader.
func (c *registryProcesses) coordinator() (index int) {
	await(c.t, time.Minute, "the registry's topic has three replicas in sync", func() bool {
		admin := c.nodes[0].node().admin(c.t) // a new client has no cached metadata
		defer admin.Close()
		metadata, err := admin.Metadata(c.t.Context(), protocol.RegistryTopic)
		partition := metadata.Topics[protocol.RegistryTopic].Partitions[0]
		index = int(partition.Leader) - 1
		return err == nil && len(partition.ISR) == 3 && index >= 0
	})
	return index
}

type registration struct {
	subject, text string
	id            int
}

// registrars register schemas through every node, and keep what was acknowledged.
type registrars struct {
	stop func()

	mu           sync.Mutex
	acknowledged [][]registration // by node; only appended to
}

// startRegistrars starts three for each node. Two have schemas of their own. The third races with those of the
// other nodes to register the same schemas.
func startRegistrars(t *testing.T, clients []*sr.Client) *registrars {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	r := &registrars{acknowledged: make([][]registration, len(clients)), stop: func() { cancel(); running.Wait() }}
	t.Cleanup(r.stop)
	for node, client := range clients {
		for _, name := range []string{fmt.Sprint("a", node), fmt.Sprint("b", node), "shared"} {
			running.Go(func() {
				if err := r.run(ctx, client, node, name); err != nil {
					t.Errorf("a registration through node %d: %v", node+1, err)
				}
			})
		}
	}
	return r
}

// run registers five compatible versions of one subject after another. It repeats a request that has no verdict.
func (r *registrars) run(ctx context.Context, client *sr.Client, node int, name string) error {
	for n := 0; ctx.Err() == nil; {
		subject := fmt.Sprintf("%s-%d-value", name, n/5)
		text := fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"f%d","type":"int","default":0}]}`, name, n)
		id, err := client.RegisterSchema(ctx, subject, sr.Schema{Schema: text}, -1, -1)
		if refusal, ok := errors.AsType[*sr.ResponseError](err); ok && refusal.StatusCode < 500 {
			return err
		}
		if err != nil {
			select {
			case <-ctx.Done():
			case <-time.After(20 * time.Millisecond):
			}
			continue
		}
		r.mu.Lock()
		r.acknowledged[node] = append(r.acknowledged[node], registration{subject, text, id})
		r.mu.Unlock()
		n++
	}
	return nil
}

func (r *registrars) through(node int) []registration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.acknowledged[node]
}

// awaitProgress waits for more registrations through every node except the dead one, which may be -1.
func (r *registrars) awaitProgress(t *testing.T, dead int) {
	t.Helper()
	for node := range r.acknowledged {
		want := len(r.through(node)) + 20
		await(t, time.Minute, fmt.Sprintf("node %d registers schemas", node+1), func() bool {
			return node == dead || len(r.through(node)) >= want
		})
	}
}

// check compares what each node has acknowledged with what the next one lists.
func (r *registrars) check(t *testing.T, clients []*sr.Client) {
	t.Helper()
	for node := range clients {
		acknowledged := r.through(node)
		stored := storedRegistrations(t, clients[(node+1)%len(clients)])
		for _, a := range acknowledged {
			if !stored[a] {
				t.Fatalf("node %d acknowledged %+v, which the registry does not have", node+1, a)
			}
		}
		t.Logf("node %d acknowledged %d of %d schemas", node+1, len(acknowledged), len(stored))
	}
}

// storedRegistrations lists the registry, and fails if an id or a schema is in it twice.
func storedRegistrations(t *testing.T, client *sr.Client) map[registration]bool {
	t.Helper()
	listed, err := client.AllSchemas(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	stored, texts, ids := map[registration]bool{}, map[int]string{}, map[string]int{}
	for _, s := range listed {
		text := s.Schema.Schema
		if other, ok := texts[s.ID]; ok {
			t.Fatalf("id %d was given to %s and to %s", s.ID, other, text)
		}
		if other, ok := ids[text]; ok {
			t.Fatalf("%s has the ids %d and %d", text, other, s.ID)
		}
		stored[registration{s.Subject, text, s.ID}], texts[s.ID], ids[text] = true, text, s.ID
	}
	return stored
}
