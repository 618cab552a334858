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
	if !o.Possible(now) || o.Overtakes(now, stream, 0) == nil {
		t.Error("the next batch passes after the sequence has wrapped")
	}
	if later := now.Add(2 * overtakingTime); o.Overtakes(later, stream, 0) != nil || o.Possible(later) {
		t.Error("a batch still waits, although another broker may have stored the refused one")
	}
}
