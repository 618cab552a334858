//go:build franzgo

package franzgo

import (
	"context"
	"os"
	"slices"
	"testing"
	"time"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

// While one node after the other is restarted, one every RESTARTS (20s, say), no test fails that passes with Apache Kafka under the same restarts. Some fail there only now and then, so it has several tries.
func TestRestartsFailNoMoreThanWithApacheKafka(t *testing.T) {
	every, err := time.ParseDuration(os.Getenv("RESTARTS"))
	if err != nil {
		t.Skip("needs RESTARTS, the time from one restart to the next")
	}
	s := newSuite(t)
	var failed []string
	if !t.Run("ottla", func(t *testing.T) {
		started := startNodes(t, 3)
		nodes := make([]restarter, len(started.Nodes))
		for i, n := range started.Nodes {
			nodes[i] = ottlaNode{n}
		}
		failed = s.runThroughRestarts(t, every, started.Addresses(), nodes)
	}) {
		return
	}
	for try := 0; try < 3 && len(failed) > 0; try++ {
		t.Run("Apache Kafka", func(t *testing.T) {
			as := s.withKafka(t, every)
			failed = slices.DeleteFunc(failed, func(name string) bool { return slices.Contains(as, name) })
		})
	}
	if len(failed) > 0 {
		t.Errorf("only with ottla: %v", failed)
	}
}

// withKafka gives the tests that fail with Apache Kafka.
func (s suite) withKafka(t *testing.T, every time.Duration) (failed []string) {
	libs, err := kafka.Fetch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c, err := libs.Start(t.Context(), t.TempDir(), kafka.Options{Nodes: 3, Small: true, Replicated: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Kill()
	var seeds []string
	var nodes []restarter
	for _, b := range c.Brokers {
		seeds, nodes = append(seeds, b.Address), append(nodes, killable{b})
	}
	return s.runThroughRestarts(t, every, seeds, nodes)
}

// killable is a node of Apache Kafka, which goes on while no other is in sync with something that it leads. After a while it is killed, as whoever runs it would do.
type killable struct{ *kafka.Broker }

func (k killable) Stop(ctx context.Context) error {
	_ = k.Broker.Stop(ctx)
	return nil
}

type ottlaNode struct{ *process.Node }

func (n ottlaNode) Restart(ctx context.Context) error { return n.Start(ctx) }

// restarter is a node of either.
type restarter interface {
	Stop(context.Context) error
	Restart(context.Context) error
}

// runThroughRestarts gives the tests that fail, subtests too. One that never ended has failed.
func (s suite) runThroughRestarts(t *testing.T, every time.Duration, seeds []string, nodes []restarter) (failed []string) {
	ended, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		tick := time.NewTicker(every)
		defer tick.Stop()
		for i := 0; ; i++ {
			select {
			case <-ended:
				t.Logf("%d restarts", i)
				return
			case <-tick.C:
			}
			if err := restart(t.Context(), nodes[i%len(nodes)]); err != nil {
				t.Errorf("restart: %v", err)
				return
			}
		}
	}()
	said, err := s.run(t, seeds)
	close(ended)
	<-stopped
	passed := append(named(said, "--- PASS:"), named(said, "--- SKIP:")...)
	failed = slices.DeleteFunc(named(said, "=== RUN  "), func(name string) bool { return slices.Contains(passed, name) })
	t.Logf("%d passed or skipped themselves, failed (%v): %v", len(passed), err, failed)
	if err != nil {
		t.Logf("%s", tail(said, 60000))
	}
	return failed
}

func restart(ctx context.Context, n restarter) error {
	stopping, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := n.Stop(stopping); err != nil {
		return err
	}
	starting, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return n.Restart(starting)
}
