package rewrite

import (
	"fmt"
	"testing"
	"time"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// uploadRewrittenAbort uploads an aborted transaction whose marker was lost at offset 100 and written
// again at offset 1, and then a committed transaction of the same producer.
func (f *fixture) uploadRewrittenAbort() {
	builder := func(offset protocol.Offset) *batch.Builder {
		b := batch.NewBuilder()
		b.BaseOffset, b.ProducerID, b.ProducerEpoch, b.Transactional = offset, 9, 0, true
		return b
	}
	data := func(offset protocol.Offset, key string) []byte {
		b := builder(offset)
		b.BaseSequence = protocol.Sequence(offset)
		b.Add(time.Now().UnixMilli(), []byte(key), []byte("1"))
		return b.Build(nil)
	}
	marker := func(offset protocol.Offset, kind batch.MarkerType) []byte {
		b := builder(offset)
		b.Control = true
		b.AddMarker(time.Now().UnixMilli(), batch.Marker{Type: kind})
		return b.Build(nil)
	}
	f.upload([]segment.Aborted{{ProducerID: 9, Last: 100}}, data(0, "aborted"))
	f.upload([]segment.Aborted{{ProducerID: 9, Last: 1}}, marker(1, batch.MarkerAbort))
	f.upload(nil, data(2, "committed"), marker(3, batch.MarkerCommit))
}

func TestCompactionKeepsWhatWasCommittedBeforeALostAbortMarkersOffset(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.uploadRewrittenAbort()
		f.settle()
		f.expect("committed=1 ")
	})
}

func TestAMergeForgetsTheOffsetOfALostAbortMarker(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.config.Compact = false
		f.uploadRewrittenAbort()
		for len(f.entry.Ranges) < minMerged {
			f.upload(nil, keyed(f.entry.End, "k", "v"))
		}
		f.settle()
		want := []segment.Aborted{{ProducerID: 9, Last: 1}}
		if got := f.read().footer.Aborted; len(f.entry.Ranges) != 1 || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%d objects, the last with the aborted transactions %+v", len(f.entry.Ranges), got)
		}
	})
}
