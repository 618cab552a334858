//go:build clients

package clients

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// compareStreamsRecords checks that both brokers have written the same bytes for their streams groups.
func compareStreamsRecords(t *testing.T, peer, own *broker) {
	theirs, ours := streamsRecords(t, peer), streamsRecords(t, own)
	if len(theirs) == 0 || !maps.Equal(theirs, ours) {
		t.Errorf("the records of streams groups differ.\nApache Kafka:\n%v\nottla:\n%v", theirs, ours)
	}
}

// streamsRecords returns the last value of each key of a streams group, without the metadata hash and
// the time of the assignment.
func streamsRecords(t *testing.T, b *broker) map[string]string {
	const topic, groupType, targetType, lastType = "__consumer_offsets", 17, 20, 23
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
	unread := ends[topic]
	maps.DeleteFunc(unread, func(_ int32, end kadm.ListedOffset) bool { return end.Offset == 0 })
	values := map[string]string{}
	for len(unread) > 0 && ctx.Err() == nil {
		for r := range client.PollFetches(ctx).RecordsAll() {
			if r.Offset+1 >= unread[r.Partition].Offset {
				delete(unread, r.Partition)
			}
			switch recordType := binary.BigEndian.Uint16(r.Key); {
			case recordType < groupType || recordType > lastType:
				continue
			case recordType == groupType && len(r.Value) >= 14:
				clear(r.Value[6:14])
			case recordType == targetType && len(r.Value) == 17:
				clear(r.Value[9:])
			}
			values[fmt.Sprintf("\n%q", r.Key)] = fmt.Sprintf("%x", r.Value)
		}
	}
	if err := ctx.Err(); err != nil {
		t.Fatalf("reading %s from %s: %v", topic, b.name, err)
	}
	return values
}
