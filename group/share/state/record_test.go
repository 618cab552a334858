package state

import (
	"bytes"
	"encoding/hex"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// Apache Kafka 4.4.0 wrote these two records to partition 5 of 7. The group "workers" had accepted
// the offsets 0, 1, 4 and 5, rejected 7, and released the others up to 9.
const (
	kafkaKey      = "0007776f726b657273d2f23415adeb4cae974e7924052fc43e00000000"
	kafkaSnapshot = "0000000000000000000200000000ffffffffffffffff000001a2b32fcf06000001a2b32fcf060100"
	kafkaUpdate   = "000000000000000000000000000000000000" + "07" +
		"0000000000000000000000000000000102000100" + "0000000000000002000000000000000300000100" +
		"0000000000000004000000000000000502000100" + "0000000000000006000000000000000600000100" +
		"0000000000000007000000000000000704000100" + "0000000000000008000000000000000900000100" +
		"01000400000005"
)

func TestKafkasRecordsAreReplayedAndWrittenAlike(t *testing.T) {
	decode := func(text string) []byte {
		b, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	records := []runtime.Record{
		{Key: decode("0000" + kafkaKey), Value: decode(kafkaSnapshot)},
		{Key: decode("0001" + kafkaKey), Value: decode(kafkaUpdate)},
	}
	s := newShard(nil, timeline.New(), nil)
	for offset, r := range records {
		if err := s.Apply(protocol.Offset(offset), r); err != nil {
			t.Fatal(err)
		}
	}
	key := readKey(&kbin.Reader{Src: decode(kafkaKey)})
	p, exists := s.partitions.Get(key)
	if shard := protocol.Shard(key.String(), 7); !exists || shard != 5 {
		t.Fatalf("%v exists: %t, in partition %d", key, exists, shard)
	}
	released := Range{DeliveryCount: 1}
	want := []Range{
		accepted(0, 1), released.between(2, 3), accepted(4, 5), released.between(6, 6), accepted(7, 7),
		released.between(8, 9),
	}
	if got, _ := p.progress.ranges(10); !slices.Equal(got, want) || p.epochs.State != 2 || p.finishedCount() != 5 {
		t.Errorf("replayed %+v with %+v", got, p.header)
	}

	// Our records differ from Kafka's only in the tagged fields at their end.
	want[4].State = Archived
	ours := []runtime.Record{
		(&snapshot{
			header: p.header, Update: Update{StartOffset: protocol.NoOffset}, writtenMs: p.createdMs, finished: -1,
		}).record(key),
		(&update{Update: Update{Ranges: want}}).record(key),
	}
	for i, tagBytes := range []int{1, 7} {
		fields := records[i].Value[:len(records[i].Value)-tagBytes]
		if !bytes.Equal(ours[i].Key, records[i].Key) || !bytes.HasPrefix(ours[i].Value, fields) {
			t.Errorf("we write %x %x, Kafka %x %x", ours[i].Key, ours[i].Value, records[i].Key, records[i].Value)
		}
	}
}
