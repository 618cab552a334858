//go:build clients

package clients

import (
	"context"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

// patience is how long anything may take that has to happen: three JVMs may start on a machine that has other things to do.
const patience = 4 * time.Minute

// broker is a server of either kind.
type broker struct {
	*process.Process
	name       string // "kafka" or "ottla"
	address    string
	controller string // where the quorum listens
	data       string
	needsLogin bool
	more       string                                              // a second log directory, of some
	start      func(ctx context.Context) (*process.Process, error) // again, over the same folder
	another    func(t *testing.T) *broker                          // joins its cluster
}

func kafkaLibs(t *testing.T) kafka.Libs {
	t.Helper()
	libs, err := kafka.Fetch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return libs
}

// startKafka starts one node of Apache Kafka; it ends with the test.
func startKafka(t *testing.T, libs kafka.Libs) *broker {
	t.Helper()
	b := formKafka(t, libs, 1)[0]
	t.Cleanup(func() { b.stop(t) })
	return b
}

// startOttla starts the binary that `make build` left in bin over an empty folder; it ends with the test.
func startOttla(t *testing.T, args ...string) *broker {
	t.Helper()
	return serveOttla(t, filepath.Join(t.TempDir(), "data"), args...)
}

// joinArgs returns the arguments that join b's cluster. It waits, because b opens its port before it has a secret.
func (b *broker) joinArgs(t *testing.T) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := b.AwaitLine(ctx, process.ReadyPrefix); err != nil {
		t.Fatal(err)
	}
	return process.JoinArgs(b.address, b.data)
}

// storeKafkasMinISR sets the cluster-wide default that Apache Kafka stores at its first start, and that tools list.
func (b *broker) storeKafkasMinISR(t *testing.T) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "min.insync.replicas", Value: new("1")}},
	}}
	if resp, err := req.RequestWith(t.Context(), cl.SeedBrokers()[0]); err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
}

// serveOttla is startOttla over a folder.
func serveOttla(t *testing.T, data string, args ...string) *broker {
	t.Helper()
	return serveOttlaWith(t, data, append([]string{"--data", data}, args...)...)
}

func serveOttlaWith(t *testing.T, data string, args ...string) *broker {
	t.Helper()
	b := oneOfOttla(&process.Node{Address: unusedAddress(t), HTTP: "127.0.0.1:0", Args: slices.Clone(args)})
	b.data = data
	b.restart(t)
	t.Cleanup(func() { b.stop(t) })
	return b
}

// oneOfOttla returns the broker of a node that does not run yet.
func oneOfOttla(n *process.Node) *broker {
	b := &broker{name: "ottla", address: n.Address, controller: n.Address, data: n.Data}
	b.start = func(ctx context.Context) (*process.Process, error) {
		err := n.Start(ctx)
		return n.Process, err
	}
	return b
}

// restart starts it over its folder.
func (b *broker) restart(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	p, err := b.start(ctx)
	if err != nil {
		t.Fatal(err)
	}
	b.Process = p
}

// stop ends it in good order; twice does no harm.
func (b *broker) stop(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := b.Stop(ctx); err != nil {
		t.Error(err)
	}
	if t.Failed() {
		t.Logf("the broker on %s said:\n%s", b.address, b.Said())
	}
}
