package partitioner

import (
	"hash/fnv"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The client tests compare the kind Librdkafka with the real library.
func TestKeysGoWhereProducersSendThem(t *testing.T) {
	fnv32 := func(key []byte) uint32 {
		h := fnv.New32a()
		h.Write(key)
		return h.Sum32()
	}
	for kind, hasher := range map[Kind]kgo.PartitionerHasher{Java: nil, Sarama: kgo.SaramaCompatHasher(fnv32)} {
		client, random := kgo.StickyKeyPartitioner(hasher).ForTopic("t"), rand.New(rand.NewPCG(1, 1))
		for key := []byte{}; len(key) < 130; key = append(key, byte(random.Int())) {
			if got, want := kind.Partition(key, 997), client.Partition(&kgo.Record{Key: key}, 997); int(got) != want {
				t.Fatalf("%s: key %x goes to partition %d, want %d", kind, key, got, want)
			}
		}
	}
}

func TestOnlyLibrdkafkaSpreadsTheEmptyKey(t *testing.T) {
	for _, name := range Names {
		kind, err := Parse(name)
		if err != nil || kind.Places(nil) || !kind.Places([]byte("k")) || kind.Places([]byte{}) == (kind == Librdkafka) {
			t.Errorf("%s places the wrong keys (error: %v)", name, err)
		}
	}
}
