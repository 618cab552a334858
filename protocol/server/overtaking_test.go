package server

import (
	"io"
	"math"
	"testing"
	"time"
)

func TestARefusedBatchHoldsBackLaterOnesOnlyBriefly(t *testing.T) {
	var o Overtaking
	now, stream := time.Unix(1, 0), Stream{ProducerID: 1}
	o.Refused(now, stream, math.MaxInt32, io.EOF)
	if _, answer := o.Follows(now, stream, 0); !o.Possible() || answer == nil {
		t.Error("the next batch passes after the sequence has wrapped")
	}
	later := now.Add(2 * overtakingTime)
	if follows, answer := o.Follows(later, stream, 0); !follows || answer != nil {
		t.Errorf("a later batch is not left to the partition: %t, %v", follows, answer)
	}
	if follows, _ := o.Follows(later, stream, math.MaxInt32); follows || o.Possible() {
		t.Error("the refused batch is still awaited after it has come")
	}
}

func TestAnOldRefusalDoesNotDelayTheRetryOfALaterOne(t *testing.T) {
	var o Overtaking
	now, stream := time.Unix(1, 0), Stream{ProducerID: 1}
	o.Refused(now.Add(-time.Minute), stream, 0, io.EOF)
	o.Refused(now, stream, 500, io.EOF)
	if _, answer := o.Follows(now, stream, 500); answer != nil {
		t.Error("the retry waits for a batch that another broker has stored long ago")
	}
}
