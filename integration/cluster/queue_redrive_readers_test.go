package cluster

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/kafkago"
	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/mirror/api"
	"ottla/log/batch"
	"ottla/protocol"
)

// storedValues returns the values in a topic, including those that only one queue gets.
func (n *node) storedValues(t *testing.T, topic string) (values []string) {
	t.Helper()
	ends, err := n.admin(t).ListEndOffsets(t.Context(), topic)
	same(t, "listing offsets", err, nil)
	ends.Each(func(end kadm.ListedOffset) {
		starts, err := n.admin(t).ListStartOffsets(t.Context(), topic)
		same(t, "listing offsets", err, nil)
		for from := starts[topic][end.Partition].Offset; from < end.Offset; {
			fetched := n.fetchChecked(t, topic, end.Partition, from)
			from, err = fetched.WalkOutcomes(from, end.Offset, true, func(r *batch.Record, _ admin.Outcome) bool {
				values = append(values, string(r.Value))
				return true
			})
			same(t, "reading", err, nil)
		}
	})
	return values
}

// fetchChecked fetches as the console, the REST API and a mirror do.
func (n *node) fetchChecked(t *testing.T, topic string, partition int32, from int64) admin.Fetched {
	t.Helper()
	wanted, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, from, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	req.UnknownTags.Set(protocol.FetchCheckedTag, nil)
	got := n.ask(t, req, 12).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	same(t, "fetching", kerr.ErrorForCode(got.ErrorCode), nil)
	return admin.Fetched{Batches: got.RecordBatches, First: true}
}

// redriveJobs rejects the jobs of the queue q, and sends them back.
func (n *node) redriveJobs(t *testing.T, count int) {
	t.Helper()
	n.finishJobs(t, "q", count, kgo.AckReject)
	time.Sleep(5 * time.Second)
	done, err := groupadmin.Redrive(t.Context(), n.client(t), "q", groupadmin.RedriveOptions{})
	if err != nil || done.Sent != int64(count) {
		t.Fatalf("redrove %d of %d letters: %v", done.Sent, count, err)
	}
}

func TestConsumersPassOverRedrivenRecords(t *testing.T) {
	for name, configs := range map[string][]string{
		"local":    {"remote.storage.enable", "false"},
		"tiered":   {"remote.storage.enable", "true", "local.retention.ms", "1000", "segment.ms", "1000"},
		"diskless": {"diskless.enable", "true"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newDisklessRig(t, 1, "share.coordinator.state.topic.num.partitions", "1",
					"log.retention.check.interval.ms", "1000")
				n := r.nodes[0]
				r.createTopic("t", 1, configs...)
				n.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"})
				r.writeValues("t", 0, "a")
				n.redriveJobs(t, 1)
				r.writeValues("t", 0, "b")
				n.redriveJobs(t, 2) // the log is a, (a), b, (a b)
				if name == "tiered" {
					r.flushStore()
					time.Sleep(time.Minute)
					if got := r.uploadStatus("t"); got.LocalStart != 5 {
						t.Fatalf("the records are still local: %+v", got)
					}
				}

				for from, want := range []string{"ab", "b", "b", "", ""} {
					same(t, "the values from an offset", n.valuesFrom(t, int64(from), 5), want)
				}
				n.checkWithKafkaGo(t, []kafkago.Record{{Offset: 0, Value: "a"}, {Offset: 2, Value: "b"}})
				browsed := ""
				for from := int64(0); from < 5; {
					var err error
					from, err = n.fetchChecked(t, "t", 0, from).Walk(from, 5, func(r *batch.Record) bool {
						browsed += string(r.Value)
						return true
					})
					same(t, "browsing", err, nil)
				}
				same(t, "what the console and the REST API read", browsed, "ab")
				same(t, "the stored records", len(n.storedValues(t, "t")), 5)
				n.finishJobs(t, "q", 2, kgo.AckAccept)
			})
		})
	}
}

// valuesFrom consumes t-0 up to an offset. No response may hold an empty batch, at which several clients stop.
func (n *node) valuesFrom(t *testing.T, from, end int64) (values string) {
	t.Helper()
	for from < end {
		batches, err := n.fetchBatches(t, "t", 0, from)
		if err != nil || len(batches) == 0 {
			t.Fatalf("no batch at offset %d: %v", from, err)
		}
		for _, b := range batches {
			if b.Count == 0 {
				t.Errorf("the batch at offset %d is empty", b.BaseOffset)
			}
			same(t, "decoding", batch.Visit(b.data, math.MaxInt32, func(r *batch.Record) bool {
				if int64(r.Offset) >= from {
					values += string(r.Value) + map[bool]string{true: "null"}[r.Value == nil]
				}
				return true
			}), nil)
			from = int64(b.NextOffset())
		}
	}
	return values
}

func TestAGroupDoesNotLagBehindRedrivenRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1, "share.coordinator.state.topic.num.partitions", "1")
		n := r.nodes[0]
		n.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t", Partitions: 1})
		r.writeValues("t", 0, "a")
		n.redriveJobs(t, 1)
		position := kadm.OffsetsList{{Topic: "t", At: 1}}.Offsets()
		same(t, "committing", n.admin(t).CommitAllOffsets(t.Context(), "g", position), nil)
		lags, err := groupadmin.GroupLags(t.Context(), n.client(t), "g")
		same(t, "describing the group", err, nil)
		newClient := func(_ context.Context, opts ...kgo.Opt) (*kgo.Client, error) { return n.client(t, opts...), nil }
		times, err := groupadmin.FirstUnread(t.Context(), newClient, &lags[0])
		if at, known := times[protocol.TopicPartition{Topic: "t"}]; err != nil || !known || !at.IsZero() {
			t.Errorf("the first unread record is from %v (known: %t): %v", at, known, err)
		}
		same(t, "the lag in records", lags[0].Lag.Total(), int64(0))
	})
}

func TestAMirrorCopiesRedrivenRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMirrorRig(t, 1, 1)
		source, target := m.source.nodes[0], m.target.nodes[0]
		source.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t", Partitions: 1})
		job := &kgo.Record{Topic: "t", Value: []byte("a")}
		same(t, "producing", source.client(t).ProduceSync(t.Context(), job).FirstErr(), nil)
		source.redriveJobs(t, 1)
		m.create()
		m.awaitCaughtUp()
		m.must(api.Request{Op: api.Promote})
		same(t, "what a consumer gets", target.valuesFrom(t, 0, 2), "a")
		target.finishJobs(t, "q", 1, kgo.AckAccept)
		same(t, "the stored records", len(target.storedValues(t, "t")), 2)
	})
}
