package compaction

import (
	"testing"

	"ottla/log/batch"
	"ottla/protocol"
)

func TestOnlyARemovedRecordShowsCompaction(t *testing.T) {
	ten := func(base protocol.Offset, count int32) batch.Header {
		return batch.Header{BaseOffset: base, LastOffsetDelta: 9, Count: count}
	}
	local := []batch.Header{ten(0, 10), ten(20, 5), ten(30, 0), ten(40, 10)}
	for name, c := range map[string]struct {
		source []batch.Header
		want   protocol.Offset
	}{
		"the same gaps":        {local, 0},
		"an empty response":    {nil, 0},
		"a short response":     {local[:1], 0},
		"no empty batch":       {[]batch.Header{local[0], local[1], local[3]}, 0},
		"another history":      {[]batch.Header{{BaseOffset: 0, LastOffsetDelta: 2, Count: 3}}, 0},
		"a batch is gone":      {[]batch.Header{local[0], local[3]}, 30},
		"a batch is empty":     {[]batch.Header{ten(0, 0), local[1]}, 10},
		"a batch has shrunk":   {[]batch.Header{local[0], ten(20, 3)}, 22},
		"a message has shrunk": {[]batch.Header{{BaseOffset: 7, LastOffsetDelta: 1, Count: 2, LeaderEpoch: -1, ProducerID: -1}}, 8},
		"all batches are gone": {[]batch.Header{ten(900, 1)}, 50},
	} {
		if got := compactedBelow(local, c.source); got != c.want {
			t.Errorf("%s: compacted below %d, want %d", name, got, c.want)
		}
	}
}

func TestARedrivenBatchThatTheSourceOmitsShowsNoCompaction(t *testing.T) {
	local := []batch.Header{{Count: 1, ProducerID: protocol.RedriveProducer("q", 1, true)}, {BaseOffset: 1, Count: 1}}
	if got := compactedBelow(local, local[1:]); got != 0 {
		t.Errorf("compacted below %d", got)
	}
}

func TestSearchComesCloseToTheSourcesCleanerWithFewSamples(t *testing.T) {
	const copiedAt, cleaned, end = 1e12, 1e12 + 9e6, 1e12 + 1e7
	samples := 0
	// Below its cleaned offset, a log has only every tenth record.
	read := func(from, cleaned protocol.Offset) (batches []byte, _ error) {
		b := batch.NewBuilder()
		b.Add(0, nil, nil)
		for b.BaseOffset = from; b.BaseOffset < min(from+40, end); b.BaseOffset++ {
			if b.BaseOffset >= cleaned || b.BaseOffset%10 == 0 {
				batches = b.Build(batches)
			}
		}
		return batches, nil
	}
	s := search{
		local:  func(from protocol.Offset) ([]byte, error) { return read(from, copiedAt) },
		source: func(from protocol.Offset) ([]byte, error) { samples++; return read(from, cleaned) },
	}
	if below, err := s.run(0, end); err != nil || below > cleaned || below < cleaned-1e5 || samples > 20 {
		t.Errorf("found offset %d with %d samples, error %v", below, samples, err)
	}
	if below, err := s.run(cleaned, end); err != nil || below != cleaned {
		t.Errorf("found offset %d in the part that is not compacted, error %v", below, err)
	}
}
