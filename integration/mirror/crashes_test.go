//go:build mirror

package mirror

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/log/batch"
)

const (
	events     = "crashes-events" // idempotent producers, one for each codec
	orders     = "crashes-orders" // transactions
	compacted  = "crashes-compacted"
	compacting = "crashes-compacting" // compacted while it is mirrored
	trimmed    = "crashes-trimmed"
	emptied    = "crashes-emptied"
)

var codecs = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

var eagerCompaction = []string{"cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01"}

// crashes kills the leaders of the first partition of events, in both clusters.
type crashes struct {
	t         *testing.T
	source    *source
	target    *cluster
	producers []application // of events
}

func crashesInEveryState(t *testing.T, s *source) {
	c := &crashes{t: t, source: s}
	c.createTopics()
	for id, codec := range codecs {
		c.producers = append(c.producers, franzProducer(s.endpoint, events, id, kgo.ProducerBatchCompression(codec)))
	}
	transactions, updates := transactionalProducer(s.endpoint, orders), franzProducer(s.endpoint, compacting, 0)
	awaitProgress(transactions, updates)
	c.target = s.mirrored(3)

	c.crashWhile(state.Mirroring)
	updates.stop()
	c.trimAgain()

	s.allowOnTopics(kadm.OpWrite)
	c.target.awaitCaughtUp()
	c.target.mirror("forward")
	for _, p := range c.producers[1:] {
		p.moveTo(c.target.endpoint)
	}
	c.crashWhile(state.Forwarding)
	c.producers[0].moveTo(c.target.endpoint)
	transactions.stop()
	c.target.awaitCaughtUp()
	c.expectSurvivorsOfCompaction()

	c.crashWhilePromoting()
	transactions.resumeOn(c.target.endpoint)
	c.target.write(emptied, 1)
	c.crashWhile(state.Promoted)

	acknowledged, committed := stopAll(c.producers...), stopAll(transactions)
	for _, topic := range []string{events, orders, compacted, trimmed, emptied} {
		c.target.expectPromotedCopy(s.endpoint, topic)
	}
	c.expectEveryCodec()
	need(t, checkProduced(acknowledged, asLines(c.target.read(events))),
		checkTransactions(committed, c.target.read(orders)...))
}

func (c *crashes) createTopics() {
	s := c.source
	s.createTopic(events, 3, 3)
	s.createTopic(orders, 3, 3)
	s.createTopic(compacting, 1, 3, eagerCompaction...)
	for topic, start := range map[string]int64{trimmed: 150, emptied: 300} {
		s.createTopic(topic, 1, 3)
		for range 3 {
			s.write(topic, 100)
		}
		s.trim(topic, start)
	}

	s.createTopic(compacted, 1, 1, eagerCompaction...)
	transactions := transactionalProducer(s.endpoint, compacted)
	await(c.t, func() error {
		thinned := slices.ContainsFunc(s.read(compacted)[0].batches, func(b storedBatch) bool {
			return b.Count > 0 && b.Count <= b.LastOffsetDelta
		})
		return unless(thinned, "the cleaner has not rewritten a batch of %s", compacted)
	})
	s.alterConfigs(compacted, kadm.AlterConfig{Name: "min.compaction.lag.ms", Value: new("86400000")})
	transactions.awaitProgress()
	transactions.stop()
}

func (c *crashes) trimAgain() {
	const start = 250 // inside a batch
	c.source.trim(trimmed, start)
	await(c.t, func() error {
		got := c.target.starts(trimmed)[0]
		return unless(got == start, "%s starts at %d, want %d", trimmed, got, start)
	})
}

func (c *crashes) leaders() (source, target *process.Process) {
	return c.source.nodes[c.source.leader(events)].Process, c.target.Nodes[c.target.leader(events)].Process
}

// crashWhile checks that records arrive without the killed nodes, and then restarts them.
func (c *crashes) crashWhile(phase state.Phase) {
	c.t.Logf("killing both leaders while the topics are %s", phase)
	before := c.target.awaitState(events, phase)
	source, target := c.leaders()
	source.Kill()
	target.Kill()
	awaitProgress(c.producers...)
	end := c.target.ends(events)[0]
	await(c.t, func() error { return unless(c.target.ends(events)[0] > end, "%s-0 stays at %d", events, end) })
	c.target.revive()
	c.source.revive()
	after := c.target.awaitState(events, phase)
	need(c.t, unless(after.SinceMs == before.SinceMs, "the topic was not %s throughout", phase))
}

// crashWhilePromoting leaves all topics promoted.
func (c *crashes) crashWhilePromoting() {
	// The source's failovers have paused its producers, so the mirror takes them for slow ones that may write again.
	for _, topic := range []string{events, orders, compacting} {
		c.target.awaitTopic(topic, func(status api.Topic) bool { return len(status.Blockers) == 0 })
	}
	source, target := c.leaders()
	c.source.slow.Store(true)
	defer c.source.slow.Store(false)
	first := startJob(c.t, "promote", func(context.Context, <-chan struct{}, func(string)) error {
		out, err := c.target.tryMirror("promote")
		c.t.Logf("the promotion under kills ends with %v:\n%s", errors.Unwrap(err), out)
		return nil
	})
	before := c.target.awaitTopic(events, func(status api.Topic) bool {
		return status.State == state.Promoting || isClosed(first.done)
	})
	source.Kill()
	target.Kill()
	killedMs := time.Now().UnixMilli()
	c.source.slow.Store(false)
	c.target.revive()
	c.source.revive()
	first.stop()

	after := c.target.awaitState(events, state.Forwarding, state.Promoted)
	if before.State != state.Promoting || after.SinceMs <= killedMs {
		c.t.Fatalf("the kills at %d have missed the promotion: before %+v, after %+v", killedMs, before, after)
	}
	awaitProgress(c.producers...)
	c.target.awaitCaughtUp()
	c.target.mirror("promote")
}

// expectSurvivorsOfCompaction reads the copy first, since the source can only lose records meanwhile.
func (c *crashes) expectSurvivorsOfCompaction() {
	got, want := c.target.read(compacting)[0], c.source.read(compacting)[0]
	c.t.Logf("%s: of %d records Kafka has %d, ottla %d", compacting, want.end, len(want.committed), len(got.committed))
	need(c.t, unless(int64(len(want.committed)) < want.end, "Kafka has not compacted %s", compacting))
	for _, r := range want.committed {
		need(c.t, unless(slices.Contains(got.committed, r), "the copy of %s lacks %+v", compacting, r))
	}
}

func (c *crashes) expectEveryCodec() {
	seen := map[batch.Codec]bool{}
	for _, l := range c.source.read(events) {
		for _, b := range l.batches {
			seen[b.Attributes.Codec()] = true
		}
	}
	need(c.t, unless(len(seen) == len(codecs), "the producers have used only the codecs %v", seen))
}
