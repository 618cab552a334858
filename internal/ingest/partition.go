package ingest

import (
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
