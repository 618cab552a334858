//go:build clients

package clients

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// recordTypes are the types of one kind of group in __consumer_offsets.
type recordTypes struct{ first, last, group, targetEpoch uint16 }

var (
	streamsRecordTypes = recordTypes{first: 17, last: 23, group: 17, targetEpoch: 20}
	shareRecordTypes   = recordTypes{first: 10, last: 15, group: 11, targetEpoch: 12}
)

// compareGroupRecords checks that both brokers have written the same bytes for their groups.
func compareGroupRecords(t *testing.T, peer, own *broker, types recordTypes) {
	theirs, ours := lastGroupRecords(t, peer, types), lastGroupRecords(t, own, types)
	if len(theirs) == 0 || !maps.Equal(theirs, ours) {
		t.Errorf("the records of the groups differ.\nApache Kafka:\n%v\nottla:\n%v", theirs, ours)
	}
}

// lastGroupRecords returns the last value of each key, without the metadata hash, the time of the
// assignment and topic ids.
func lastGroupRecords(t *testing.T, b *broker, types recordTypes) map[string]string {
	const topic = "__consumer_offsets"
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.ConsumeTopics(topic))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	if err != nil {
		t.Fatal(err)
	}
	topics, err := kadm.NewClient(client).ListTopics(ctx)
	if err != nil {
		t.Fatal(err)
	}
	unread := ends[topic]
	maps.DeleteFunc(unread, func(_ int32, end kadm.ListedOffset) bool { return end.Offset == 0 })
	values := map[string]string{}
	for len(unread) > 0 && ctx.Err() == nil {
		for r := range client.PollFetches(ctx).RecordsAll() {
			if r.Offset+1 >= unread[r.Partition].Offset {
				delete(unread, r.Partition)
			}
			switch recordType := binary.BigEndian.Uint16(r.Key); {
			case recordType < types.first || recordType > types.last:
				continue
			case recordType == types.group && len(r.Value) >= 14:
				clear(r.Value[6:14])
			case recordType == types.targetEpoch && len(r.Value) == 17:
				clear(r.Value[9:])
			}
			for _, known := range topics {
				r.Value = bytes.ReplaceAll(r.Value, known.ID[:], []byte(known.Topic))
			}
			values[fmt.Sprintf("\n%q", r.Key)] = fmt.Sprintf("%x", r.Value)
		}
	}
	if err := ctx.Err(); err != nil {
		t.Fatalf("reading %s from %s: %v", topic, b.name, err)
	}
	return values
}
