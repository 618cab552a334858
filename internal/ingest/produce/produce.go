// Package produce defines what package ingest and a mirror's forwarder exchange.
package produce

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

// ErrPromoted says that the topic is not mirrored any more, so the handler appends the batch itself.
var ErrPromoted = errors.New("the topic has been promoted")

// ErrEarlierBatch replaces OUT_OF_ORDER_SEQUENCE_NUMBER while an earlier batch may be in doubt. librdkafka answers
// that code by sending all unacknowledged batches again in a new epoch, which duplicates those that were stored.
var ErrEarlierBatch = protocol.Errorf(kerr.NotEnoughReplicas,
	"An earlier batch of this producer must be retried first.")

// Request is a producer's batch for a mirrored partition.
type Request struct {
	Partition protocol.TopicIDPartition
	Records   []byte        // not kept
	Checker   batch.Checker // may be nil
	Deadline  time.Time
	// Connection is comparable, and stands for the producer if the batch has no producer id.
	Connection any
	// Unacknowledged (acks=0) asks for the Result as soon as the source has the batch.
	Unacknowledged bool
	// PinnedBytes is the request memory that stays in use until Done.
	PinnedBytes int

	// Await holds up the producer's connection until done is closed, which keeps FrameBytes in memory.
	Await      func(done <-chan struct{}) error
	FrameBytes int

	// Done is called once if the request is accepted, from any goroutine. It must not block.
	Done func(Result)
}

// Result is the answer for the producer. A number that is not known is -1.
type Result struct {
	Err           error
	BaseOffset    protocol.Offset
	LogAppendTime int64
	LogStart      protocol.Offset
}

// Failed returns the result that has only an error.
func Failed(err error) Result {
	return Result{err, protocol.NoOffset, protocol.NoTimestamp, protocol.NoOffset}
}
