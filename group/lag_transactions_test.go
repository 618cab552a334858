package group

import (
	"testing"
	"time"

	"ottla/log/batch"
	"ottla/protocol"
)

// begin appends a transaction of one record, and leaves it open.
func (p *fakePartition) begin() {
	b := batch.NewBuilder()
	b.BaseOffset, b.ProducerID, b.Transactional = p.end, protocol.ProducerID(p.end), true
	b.Add(epoch.Add(time.Duration(p.end-1000)*time.Second).UnixMilli(), nil, nil)
	p.batches, p.end, p.open = append(p.batches, b.Build(nil)), p.end+1, 1
}

func (p *fakePartition) finish(commit bool) {
	b := batch.NewBuilder()
	b.BaseOffset, b.ProducerID, b.Transactional, b.Control = p.end, protocol.ProducerID(p.end-1), true, true
	marker := batch.Marker{Type: batch.MarkerCommit}
	if !commit {
		marker.Type = batch.MarkerAbort
		p.aborted = append(p.aborted, protocol.AbortedTransaction{ProducerID: b.ProducerID, FirstOffset: p.end - 1})
	}
	b.AddMarker(epoch.Add(-time.Hour).UnixMilli(), marker)
	p.batches, p.end, p.open = append(p.batches, b.Build(nil)), p.end+1, 0
}

func TestLagCountsOnlyWhatAConsumerCanBeGiven(t *testing.T) {
	for _, leader := range []protocol.BrokerID{0, 1} {
		for _, localStart := range []protocol.Offset{0, 100} {
			b := newLagBench(t, leader)
			p := b.partitions[0]
			p.localStart = localStart
			expect := func(when string, seconds float64) {
				t.Helper()
				got := b.scrape()
				hasLag := got["records g 0 t"] > 0
				if got["seconds g 0 t"] != seconds || got["complete"] != 1 || hasLag != (seconds > 0) {
					t.Errorf("leader %d, local start %d, %s: %v, want %v s", leader, localStart, when, got, seconds)
				}
			}
			p.begin()
			p.finish(true)
			b.commit("g", 0, 1)
			expect("at a commit marker", 0)
			p.begin()
			expect("before an open transaction", 998)
			p.finish(false)
			expect("after its abort", 0)
			b.counts()
			expect("once more", 0)
			if _, bytes := b.counts(); bytes > 0 {
				t.Errorf("%d bytes were read again", bytes)
			}
			p.begin()
			p.finish(true)
			expect("before a committed transaction", 996)
			if d, err := b.c.Describe(t.Context(), "g"); err != nil || d.Partitions[0].Age != 996*time.Second {
				t.Errorf("described %+v, %v", d, err)
			}
			p.start = 5
			expect("after the deletion of all but its marker", 0)
			redriven := batch.NewBuilder()
			redriven.BaseOffset, redriven.ProducerID = p.end, protocol.RedriveProducer("q", 1, true)
			redriven.Add(epoch.Add(-time.Minute).UnixMilli(), nil, nil)
			p.batches, p.end = append(p.batches, redriven.Build(nil)), p.end+1
			expect("before a record that was redriven to a queue", 0)
		}
	}
}
