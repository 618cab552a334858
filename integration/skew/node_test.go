//go:build skew

package skew

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/integration/process"
	"ottla/internal/meta/finding"
)

// node is served by one build or another. The test decides which other node it joins, if any.
type node struct {
	*process.Node
	t     *testing.T
	owner *process.Cluster // has only this node
	join  []string         // further arguments of its first start
}

func newNode(t *testing.T, join ...string) *node {
	t.Helper()
	c := process.NewCluster(t, 1, process.Options{Patience: time.Minute})
	return &node{Node: c.Nodes[0], t: t, owner: c, join: join}
}

// start serves the folder with a build, and waits until clients are answered.
func (n *node) start(b build) {
	n.t.Helper()
	n.launch(b)
	n.awaitClients(b)
}

func (n *node) launch(b build) {
	n.t.Helper()
	n.Binary = b.binary
	n.owner.Start(n.Node, n.join...)
	n.join = nil
}

func (n *node) awaitClients(b build) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	for { // its port is open before clients are answered, so that others of its cluster are heard
		_, err := n.askLevel(ctx)
		if err == nil {
			return
		}
		select {
		case <-n.Exited():
			n.t.Fatalf("%s ended: %v", b.name, n.Err())
		case <-ctx.Done():
			n.t.Fatalf("%s is not ready: %v", b.name, err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (n *node) stop() {
	n.t.Helper()
	n.owner.Stop(n.Node)
}

// rolls reports whether a build can run beside this tree's.
func (b build) rolls() bool { return b.level >= record.LevelOfPreviousRelease }

// switchTo takes a cluster from the release old to this tree or back: one node at a time if old allows that, and
// otherwise through a stop of all nodes. It calls check for each node once that runs the build to.
func switchTo(nodes []*node, old, to build, check func(*node)) {
	size := len(nodes)
	if old.rolls() {
		size = 1
	}
	for group := range slices.Chunk(nodes, size) {
		var stopping sync.WaitGroup
		for _, n := range group {
			stopping.Go(func() {
				if err := n.Stop(n.t.Context()); err != nil {
					n.t.Error(err)
				}
			})
		}
		stopping.Wait()
		for _, n := range group {
			n.launch(to)
		}
		for _, n := range group {
			n.awaitClients(to)
		}
		for _, n := range group {
			check(n)
		}
	}
}

// awaitHealth waits until all is well, except that health cannot check the brokers before 1.0. It returns the notices.
func (n *node) awaitHealth(now build) (findings []finding.Finding) {
	n.t.Helper()
	isOldRelease := func(f finding.Finding) bool { return strings.Contains(f.Message, "runs a release before 1.0") }
	for end := time.Now().Add(time.Minute); ; {
		out, err := exec.CommandContext(n.t.Context(), now.binary, "cluster", "health", "--output", "json",
			"--brokers", n.Address).Output()
		findings = nil
		if err == nil {
			err = json.Unmarshal(out, &findings)
		}
		findings = slices.DeleteFunc(findings, isOldRelease)
		if err == nil && finding.Problems(findings) == 0 && finding.Caveat(findings) == "" {
			return findings
		}
		if time.Now().After(end) {
			n.t.Fatalf("not healthy after a minute: %v\n%s", err, out)
		}
		<-time.After(200 * time.Millisecond)
	}
}

func (n *node) client(opts ...kgo.Opt) *kgo.Client {
	n.t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.Address)}, opts...)...)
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
