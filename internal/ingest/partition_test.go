package ingest

import (
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/image"
	"ottla/protocol"
)

func TestKeysGoWhereKafkaProducersSendThem(t *testing.T) {
	kafka, random := kgo.StickyKeyPartitioner(nil).ForTopic("t"), rand.New(rand.NewPCG(1, 1))
	for key := []byte{}; len(key) < 130; key = append(key, byte(random.Int())) {
		if got, want := PartitionOfKey(key, 997), kafka.Partition(&kgo.Record{Key: key}, 997); int(got) != want {
			t.Fatalf("key %x goes to partition %d, want %d", key, got, want)
		}
	}
}

func TestUnkeyedRecordsSpreadOverPartitionsWithALeader(t *testing.T) {
	topic := &image.Topic{Partitions: []image.Partition{{Leader: 1}, {Leader: 2}, {Leader: protocol.NoBroker}}}
	var chosen [3]bool
	for range 1000 {
		chosen[AnyPartition(topic)] = true
	}
	if chosen != [3]bool{true, true, false} {
		t.Errorf("chosen partitions: %v", chosen)
	}
}
