//go:build mirror

package mirror

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/meta/mirror/state"
)

func TestAStandbyTakesOver(t *testing.T) {
	const topic, group, unfinished = "events", "readers", "unfinished"
	primary, standby := startCluster(t, 3), startCluster(t, 3)
	primary.createTopic(topic, 3, 3)
	primary.createTopic(unfinished, 1, 3)
	primary.leaveTransactionOpen(unfinished)
	primary.write(unfinished, 10)
	before := franzProducer(primary.endpoint, topic, 0)
	standby.mirror("create", "--from", primary.brokers())
	standby.awaitCaughtUp()

	python := librdkafka(t)
	moving := python.consumer(primary.endpoint, topic, group, "consumer")
	local := python.consumer(standby.endpoint, topic, "local", "classic")
	awaitProgress(moving, local)
	moving.stop()
	standby.awaitOffsetsOf(primary.endpoint, group)
	before.awaitProgress()
	primary.KillAll()

	standby.refused("--force", "promote")
	report := standby.mirror("promote", "--force")
	t.Log(report)
	promoted := standby.awaitState(topic, state.Promoted)
	need(t, unless(promoted.Forced && strings.Contains(report, "lack"), "no warning of a loss: %+v", promoted))
	for p, end := range promoted.Ends {
		need(t, unless(end.ContactMs > 0 && end.SourceEnd >= end.Offset, "partition %d reports %+v", p, end))
	}
	end, visible := standby.awaitState(unfinished, state.Promoted).Ends[0], standby.read(unfinished)[0].committed
	need(t, unless(end.Aborted == 1 && len(visible) == 10, "the transaction is not aborted: %+v, %v", end, visible))
	after := franzProducer(standby.endpoint, topic, 1)
	moving.resumeOn(standby.endpoint)

	// The primary returns, which shows that the standby lacks nothing below the offsets that it has reported.
	primary.revive()
	awaitProgress(before, after)
	ends := copiedEnds(promoted)
	expectSame(t, topic, primary.readTo(topic, ends), standby.readTo(topic, ends))
	acknowledged := append(linesBelow(t, stopAll(before), ends), stopAll(after)...)
	logs := standby.read(topic)
	need(t, checkProduced(acknowledged, asLines(logs)))
	moving.expectConsumed(logs)
	local.expectConsumed(logs)
}

func (e endpoint) leaveTransactionOpen(topic string) {
	e.t.Helper()
	cl := e.newClient(kgo.TransactionalID(topic), kgo.TransactionTimeout(15*time.Minute),
		kgo.DefaultProduceTopic(topic))
	need(e.t, cl.BeginTransaction(), cl.ProduceSync(patient(e.t), kgo.StringRecord(aborted)).FirstErr())
}

// awaitOffsetsOf waits until a group has the offsets that it has in another cluster.
func (e endpoint) awaitOffsetsOf(other endpoint, group string) {
	e.t.Helper()
	want, err := other.admin.FetchOffsets(patient(e.t), group)
	need(e.t, err, unless(len(want) > 0, "%s has no offsets", group))
	await(e.t, func() error {
		got, err := e.admin.FetchOffsets(patient(e.t), group)
		same := slices.EqualFunc(got.Sorted(), want.Sorted(), func(a, b kadm.OffsetResponse) bool {
			return a.At == b.At
		})
		return cmp.Or(err, unless(same, "%s has the offsets %v, want %v", group, got, want))
	})
}

func linesBelow(t *testing.T, lines []string, ends []int64) (below []string) {
	reads, err := parse(lines)
	need(t, err)
	for i, r := range reads {
		if r.Offset < ends[r.Partition] {
			below = append(below, lines[i])
		}
	}
	return below
}
