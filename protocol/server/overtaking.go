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
	// refused batch on another broker, so the partition decides about later ones.
	overtakingTime = time.Second
	maxRefused     = 1024
)

// Overtaking has the batches that one connection's producers must send again. Only the connection's current request
// may use it.
type Overtaking struct {
	refused map[Stream]refusedBatch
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

// Possible reports whether any batch is still to come again.
func (o *Overtaking) Possible() bool { return len(o.refused) > 0 }

// Follows reports whether a batch follows a refused one. If it does so closely, it must get the answer.
func (o *Overtaking) Follows(now time.Time, stream Stream, sequence protocol.Sequence) (follows bool, answer error) {
	first, found := o.refused[stream]
	ahead := (sequence - first.sequence) & math.MaxInt32 // wraps
	switch {
	case !found || ahead == 0 || ahead >= math.MaxInt32/2:
		o.Forget(stream)
		return false, nil
	case now.Before(first.until):
		return true, first.answer
	}
	return true, nil
}

// Refused notes that this broker cannot accept a batch yet.
func (o *Overtaking) Refused(now time.Time, stream Stream, sequence protocol.Sequence, answer error) {
	if _, closely := o.Follows(now, stream, sequence); closely != nil {
		sequence = o.refused[stream].sequence
	} else if o.refused == nil || len(o.refused) == maxRefused {
		o.refused = map[Stream]refusedBatch{}
	}
	o.refused[stream] = refusedBatch{sequence, now.Add(overtakingTime), answer}
}

// Forget is called when a partition has accepted a batch of the stream.
func (o *Overtaking) Forget(stream Stream) { delete(o.refused, stream) }
