//go:build clients

package clients

// This file runs the applications of undo_test.go, and records what they report.

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
)

var (
	orderProducers = []string{"java", "java-transactions", "librdkafka", "librdkafka-idempotent", "franz-go"}
	orderConsumers = []string{
		"java-classic", "java-consumer", "librdkafka-classic", "librdkafka-consumer", "franz-go-group", "queue", "streams",
	}
)

// orderBook has what the applications have reported.
type orderBook struct {
	mu     sync.Mutex
	acked  map[string][]string       // by producer, in order
	got    map[string]map[string]int // by consumer and value
	done   map[string]bool           // producers that have flushed
	errors map[string]int            // by client and cause
}

// report takes a line of Orders.java.
func (b *orderBook) report(line string) {
	kind, rest, _ := strings.Cut(line, " ")
	client, value, _ := strings.Cut(rest, " ")
	b.mu.Lock()
	defer b.mu.Unlock()
	switch kind {
	case "ack":
		b.acked[client] = append(b.acked[client], value)
	case "got":
		b.got[client][value]++
	case "done":
		b.done[client] = true
	default:
		b.errors[rest[:min(len(rest), 200)]]++
	}
}

// orderApplications are the clients of the topic "orders".
type orderApplications struct {
	orderBook
	t        *testing.T
	ctx      context.Context
	seeds    []string
	inputs   []io.Writer // of the programs that produce
	stopping atomic.Bool
	sent     atomic.Int64
	// stopFranz closes the franz-go clients.
	stopFranz    func()
	startStreams func()
}

func newOrderApplications(ctx context.Context, t *testing.T, seeds []string) *orderApplications {
	a := &orderApplications{t: t, ctx: ctx, seeds: seeds}
	a.acked, a.got = map[string][]string{}, map[string]map[string]int{}
	a.done, a.errors = map[string]bool{}, map[string]int{}
	for _, name := range orderConsumers {
		a.got[name] = map[string]int{}
	}
	return a
}

func startOrderApplications(ctx context.Context, t *testing.T, seeds []string) *orderApplications {
	a := newOrderApplications(ctx, t, seeds)
	libs, servers := kafkaLibs(t), strings.Join(seeds, ",")
	classes := compiled(t, libs)
	a.inputs = append(a.inputs, a.start(libs.Program(ctx, classes, "Orders", servers)))
	stateDir := t.TempDir()
	a.startStreams = func() { a.start(libs.Program(ctx, classes, "Orders", servers, stateDir)) }
	a.startStreams()
	python, err := kafka.Python(ctx)
	if err != nil {
		t.Fatal(err)
	}
	a.inputs = append(a.inputs, a.start(exec.CommandContext(ctx, python, "testdata/orders.py", servers)))
	a.startFranz()
	go a.consume(ctx, "streams", a.client(kgo.ConsumeTopics("shipped"), kgo.FetchIsolationLevel(kgo.ReadCommitted())))
	return a
}

func (a *orderApplications) start(cmd *exec.Cmd) io.Writer {
	input, err := cmd.StdinPipe()
	if err != nil {
		a.t.Fatal(err)
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		a.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		a.t.Fatal(err)
	}
	go func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			a.report(lines.Text())
		}
		a.report(fmt.Sprintf("error %s has ended: %v", cmd.Path, cmd.Wait()))
	}()
	return input
}

func (a *orderApplications) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(a.seeds...))...)
	if err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(cl.Close)
	return cl
}

func (a *orderApplications) startFranz() {
	ctx, cancel := context.WithCancel(a.ctx)
	producer := a.client(kgo.AllowAutoTopicCreation())
	consumer := a.client(kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("franz-go-group"))
	var running sync.WaitGroup
	running.Go(func() { a.produce(ctx, producer) })
	running.Go(func() { a.consume(ctx, "franz-go-group", consumer) })
	a.stopFranz = func() {
		cancel()
		producer.Close()
		running.Wait()
		consumer.Close()
	}
}

func (a *orderApplications) produce(ctx context.Context, cl *kgo.Client) {
	for ; ctx.Err() == nil && !a.stopping.Load(); time.Sleep(20 * time.Millisecond) {
		n := a.sent.Add(1)
		record := &kgo.Record{Topic: "orders", Key: fmt.Append(nil, "key", n%50), Value: fmt.Append(nil, "franz-go-", n)}
		cl.Produce(ctx, record, func(r *kgo.Record, err error) {
			if err != nil {
				a.report("error franz-go " + err.Error())
			} else {
				a.report("ack franz-go " + string(r.Value))
			}
		})
	}
	if cl.Flush(ctx) == nil && a.stopping.Load() {
		a.report("done franz-go")
	}
}

func (a *orderApplications) consume(ctx context.Context, name string, cl *kgo.Client) {
	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		if fetches.IsClientClosed() {
			return
		}
		if err := fetches.Err(); err != nil {
			a.report("error " + name + " " + err.Error())
			time.Sleep(100 * time.Millisecond) // the client repeats some errors without a pause
		}
		fetches.EachRecord(func(r *kgo.Record) { a.report("got " + name + " " + string(r.Value)) })
	}
}

func (a *orderApplications) stopProducing() {
	a.stopping.Store(true)
	for _, input := range a.inputs {
		if _, err := io.WriteString(input, "\n"); err != nil {
			a.t.Error(err)
		}
	}
}
