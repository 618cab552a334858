package server

// This file keeps a producer's batches in order when a broker begins to accept them between two pipelined requests. A
// partition that does not know the producer accepts any sequence. It would take the second batch, and then refuse the
// retry of the first as out of order.

import (
	"math"
	"time"

	"ottla/protocol"
)

const (
	// overtakingTime is how long the requests behind a refused one may take. By then the producer may have stored the
	// refused batch on another broker.
	overtakingTime = time.Second
	maxRefused     = 1024
)

// Overtaking has the batches that one connection's producers must send again. Only the connection's current request
// may use it.
type Overtaking struct {
	refused map[Stream]refusedBatch
	until   time.Time // the latest of refused
}

// Stream is the batches whose sequences follow each other.
type Stream struct {
	Topic         uint32 // a hash
	Partition     int32
	ProducerID    protocol.ProducerID
	ProducerEpoch protocol.ProducerEpoch
}

type refusedBatch struct {
	sequence protocol.Sequence
	until    time.Time
	answer   error // for the batches that follow it
}

// Overtaking returns the connection's.
func (c *Conn) Overtaking() *Overtaking { return &c.overtaking }

// Possible reports whether any batch was refused lately.
func (o *Overtaking) Possible(now time.Time) bool {
	if o.refused != nil && now.After(o.until) {
		o.refused = nil
	}
	return o.refused != nil
}

// Overtakes returns the answer for a batch that follows a refused one, or nil.
func (o *Overtaking) Overtakes(now time.Time, stream Stream, sequence protocol.Sequence) error {
	first := o.refused[stream]
	ahead := (sequence - first.sequence) & math.MaxInt32 // wraps
	if now.Before(first.until) && 0 < ahead && ahead < math.MaxInt32/2 {
		return first.answer
	}
	delete(o.refused, stream)
	return nil
}

// Refused notes that this broker cannot accept a batch yet.
func (o *Overtaking) Refused(now time.Time, stream Stream, sequence protocol.Sequence, answer error) {
	if o.Overtakes(now, stream, sequence) != nil {
		sequence = o.refused[stream].sequence
	}
	if o.refused == nil || len(o.refused) == maxRefused {
		o.refused = map[Stream]refusedBatch{}
	}
	o.until = now.Add(overtakingTime)
	o.refused[stream] = refusedBatch{sequence, o.until, answer}
}
