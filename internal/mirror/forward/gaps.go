package forward

import (
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/produce"
	"ottla/protocol"
)

const maxGaps = 50_000

// gaps holds back OUT_OF_ORDER_SEQUENCE_NUMBER until a producer repeats the batch without retrying an earlier one
// first. See produce.ErrEarlierBatch. Forgetting an entry costs its producer one more retry.
type gaps struct {
	mu    sync.Mutex
	first map[streamKey]protocol.Sequence // of the out-of-order batches since the producer's last other one
}

// judge notes what has become of a batch, and returns the error for its producer.
func (g *gaps) judge(d *delivery, err error) error {
	key := streamKey{partition: d.id, producer: d.header.ProducerID}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch first, known := g.first[key]; {
	case !errors.Is(err, kerr.OutOfOrderSequenceNumber):
		delete(g.first, key)
		return err
	case !known:
		if g.first == nil || len(g.first) >= maxGaps {
			g.first = map[streamKey]protocol.Sequence{}
		}
		g.first[key] = d.header.BaseSequence
	case first == d.header.BaseSequence:
		return err
	}
	return produce.ErrEarlierBatch
}

func (g *gaps) forget() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.first = nil
}
