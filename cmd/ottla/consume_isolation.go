package main

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
)

func (f *consumeFlags) readsCommitted() bool { return f.isolation == "read_committed" }

func (f *consumeFlags) isolationOpt() kgo.Opt {
	if f.readsCommitted() {
		return kgo.FetchIsolationLevel(kgo.ReadCommitted())
	}
	return kgo.FetchIsolationLevel(kgo.ReadUncommitted())
}

// endAtOpenTransactions keeps --exit-at-end from waiting for a transaction. It does wait for about a second, because
// the markers of a transaction follow its commit.
func (f *consumeFlags) endAtOpenTransactions(
	c *cobra.Command, cl *kgo.Client, topic string, spans map[int32]*span,
) error {
	const tries, pause = 10, 100 * time.Millisecond
	if !f.exitAtEnd || !f.readsCommitted() {
		return nil
	}
	for try := 1; ; try++ {
		stable, err := kadm.NewClient(cl).ListCommittedOffsets(c.Context(), topic)
		var held []int32
		for _, partition := range slices.Sorted(maps.Keys(spans)) {
			o, found := stable.Lookup(topic, partition)
			if !found || o.Err != nil { // other partitions may fail
				err = cmp.Or(o.Err, err, error(kerr.UnknownTopicOrPartition))
				return admin.ToDescribe.Topic(topic).Cannot("list the offsets of topic", err, "")
			}
			if s := spans[partition]; max(o.Offset, s.next) < s.end {
				held = append(held, partition)
			}
		}
		if len(held) > 0 && try < tries && retry.Sleep(c.Context(), pause) {
			continue
		}
		for _, partition := range held {
			spans[partition].end = stable[topic][partition].Offset
			warnf(c, "an open transaction holds back partition %s-%d from offset %d; --isolation read_uncommitted "+
				"prints those records", topic, partition, spans[partition].end)
		}
		return nil
	}
}
