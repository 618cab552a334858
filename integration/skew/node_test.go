//go:build skew

package skew

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/integration/process"
)

// node is a folder and an address, served by one build or another.
type node struct {
	t       *testing.T
	data    string
	address string
	join    []string // further arguments of its first start
	running *process.Process

	settings []string // further arguments of every start
}

func newNode(t *testing.T, join ...string) *node {
	t.Helper()
	address, err := process.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	n := &node{t: t, data: filepath.Join(t.TempDir(), "data"), address: address, join: join}
	t.Cleanup(func() {
		if n.running != nil {
			n.running.Kill()
		}
		if t.Failed() && n.running != nil {
			t.Logf("the node on %s said:\n%s", n.address, n.running.Said())
		}
	})
	return n
}

// joining is the arguments of a node that joins this one's cluster.
func (n *node) joining() []string {
	return []string{"--join", n.address, "--secret-file", filepath.Join(n.data, "cluster.secret")}
}

func (n *node) command(ctx context.Context, b build) *exec.Cmd {
	args := append([]string{"serve", "--data", n.data, "--listen", n.address, "--http", ""}, n.join...)
	return exec.CommandContext(ctx, b.binary, append(args, n.settings...)...)
}

// start serves the folder with a build, and waits until clients are answered.
func (n *node) start(b build) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	p, err := process.Start(ctx, n.command(context.Background(), b), n.address)
	if err != nil {
		n.t.Fatal(err)
	}
	n.running = p
	n.join = nil
	for { // its port is open before clients are answered, so that others of its cluster are heard
		_, err := n.askLevel(ctx)
		if err == nil {
			return
		}
		select {
		case <-p.Exited():
			n.t.Fatalf("%s ended: %v", b.name, p.Err())
		case <-ctx.Done():
			n.t.Fatalf("%s is not ready: %v", b.name, err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (n *node) stop() {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	if err := n.running.Stop(ctx); err != nil {
		n.t.Fatal(err)
	}
	n.running = nil
}

func (n *node) client(opts ...kgo.Opt) *kgo.Client {
	n.t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.address)}, opts...)...)
	if err != nil {
		n.t.Fatal(err)
	}
	return cl
}

// level is the finalized level of metadata records, as this node tells.
func (n *node) level() int16 {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	level, err := n.askLevel(ctx)
	if err != nil {
		n.t.Fatal(err)
	}
	return level
}

func (n *node) askLevel(ctx context.Context) (int16, error) {
	cl := n.client()
	defer cl.Close()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "skew", "1"
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return 0, err
	}
	for _, f := range resp.FinalizedFeatures {
		if f.Name == record.Feature {
			return f.MaxVersionLevel, nil
		}
	}
	return record.MinLevel, nil
}

// fill creates a topic of three partitions by way of this node, and writes 30 records.
func (n *node) fill(topic string) {
	n.t.Helper()
	cl := n.client(kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	if r, err := kadm.NewClient(cl).CreateTopic(n.t.Context(), 3, 1, nil, topic); err != nil {
		n.t.Fatalf("create %s: %v (%s)", topic, err, r.ErrMessage)
	}
	for i := range 30 {
		if err := cl.ProduceSync(n.t.Context(), &kgo.Record{Key: fmt.Append(nil, i)}).FirstErr(); err != nil {
			n.t.Fatal(err)
		}
	}
}

// check reads what fill has written, each record once.
func (n *node) check(topics ...string) {
	n.t.Helper()
	for _, topic := range topics {
		cl := n.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		keys := map[string]bool{}
		for len(keys) < 30 {
			fs := cl.PollFetches(n.t.Context())
			if err := fs.Err(); err != nil {
				n.t.Fatalf("%s after %d records: %v", topic, len(keys), err)
			}
			for _, r := range fs.Records() {
				if keys[string(r.Key)] {
					n.t.Errorf("%s has %s twice", topic, r.Key)
				}
				keys[string(r.Key)] = true
			}
		}
		cl.Close()
	}
}
