package ingest

import (
	"encoding/binary"
	"math"
	"math/rand/v2"

	"ottla/controller/image"
	"ottla/protocol"
)

// AnyPartition chooses a partition at random, and one that has a leader if it can.
func AnyPartition(t *image.Topic) int32 {
	at := rand.IntN(len(t.Partitions))
	for range t.Partitions {
		if t.Partitions[at].Leader != protocol.NoBroker {
			break
		}
		at = (at + 1) % len(t.Partitions)
	}
	return int32(at)
}

// PartitionOfKey is the choice of Kafka's default partitioner.
func PartitionOfKey(key []byte, partitions int) int32 {
	return int32(murmur2(key)&math.MaxInt32) % int32(partitions)
}

// murmur2 is MurmurHash2 with Kafka's seed.
func murmur2(b []byte) uint32 {
	const seed, multiplier = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		k := binary.LittleEndian.Uint32(b) * multiplier
		h = h*multiplier ^ (k^k>>24)*multiplier
	}
	if len(b) > 0 {
		var tail [4]byte
		copy(tail[:], b)
		h = (h ^ binary.LittleEndian.Uint32(tail[:])) * multiplier
	}
	h = (h ^ h>>13) * multiplier
	return h ^ h>>15
}
