package handlers

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/server"
)

// add appends batches and commits them.
func (p *fakePartition) add(t *testing.T, batches ...[]byte) {
	t.Helper()
	for _, b := range batches {
		if err := p.Append(slices.Clone(b), 1, log.AppendOptions{}, new(log.AppendInfo)); err != nil {
			t.Fatal(err)
		}
	}
	p.commit()
}

// zeros is a batch of n records, each with a value of so many zeros.
func zeros(codec batch.Codec, n, size int) []byte {
	b := batch.NewBuilder()
	b.Codec = codec
	for range n {
		b.Add(1000, nil, make([]byte, size))
	}
	return b.Build(nil)
}

func markerBatch() []byte {
	b := batch.NewBuilder()
	b.Control, b.Transactional, b.ProducerID, b.ProducerEpoch = true, true, 1, 0
	b.AddMarker(1000, batch.Marker{})
	return b.Build(nil)
}

// wantOffsets checks the offsets of the whole messages in a response.
func wantOffsets(t *testing.T, p kmsg.FetchResponseTopicPartition, want ...protocol.Offset) {
	t.Helper()
	if len(p.RecordBatches) > 16 && p.RecordBatches[16] > 1 {
		t.Fatal("got a record batch")
	}
	var got []protocol.Offset
	var h batch.Header
	rest, err := batch.Upconvert(p.RecordBatches, batch.MaxDecompressed)
	for ; err == nil && batch.ParseHeader(rest, &h) == nil; rest = rest[h.Size():] {
		err = batch.Visit(rest, batch.MaxDecompressed, func(r *batch.Record) bool {
			got = append(got, r.Offset)
			return true
		})
	}
	if err != nil || p.ErrorCode != 0 || !slices.Equal(got, want) {
		t.Errorf("got offsets %v, error code %d and %v; want %v", got, p.ErrorCode, err, want)
	}
}

func fetchOld(t *testing.T, c *client, v int16, offset int64, maxBytes int32) kmsg.FetchResponseTopicPartition {
	t.Helper()
	p := fetchOf("t", 0, offset)
	p.PartitionMaxBytes = maxBytes
	return fetched(t, ask[*kmsg.FetchResponse](c, v, fetchRequest(v, p)))
}

func TestOldFetchPassesMarkersAndWaitsBehindThem(t *testing.T) {
	for v := range int16(batchesSince) {
		b := newBroker(t)
		c := b.dial(t)
		b.p0.add(t, slices.Repeat([][]byte{markerBatch()}, 50)...)
		b.p0.add(t, records(2), markerBatch(), markerBatch())
		wantOffsets(t, fetchOld(t, c, v, 0, 100), 50, 51)
		wantOffsets(t, fetchOld(t, c, v, 51, 1000), 51)

		req := fetchRequest(v, fetchOf("t", 0, 52))
		req.MaxWaitMillis = 60_000
		c.send(v, req)
		waitFor(t, func() bool { _, bytes := b.p0.waiters.Waiting(); return bytes })
		b.p0.fill(t, 1)
		wantOffsets(t, fetched(t, answerTo[*kmsg.FetchResponse](c, v, req)), 54, 55)
	}
}

func TestOldFetchLeavesOutWhatWasRedrivenToOneQueue(t *testing.T) {
	redriven := func(sequence protocol.Sequence) []byte {
		b := batch.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = protocol.RedriveProducer("jobs", 0, true), 0, sequence
		b.Add(1000, nil, []byte("again"))
		return b.Build(nil)
	}
	b := newBroker(t)
	c := b.dial(t)
	b.p0.add(t, redriven(0), records(1), redriven(1), redriven(2), records(1), redriven(3))
	for v := range int16(batchesSince) {
		wantOffsets(t, fetchOld(t, c, v, 0, 1000), 1, 4)
		wantOffsets(t, fetchOld(t, c, v, 2, 80), 4)
		wantOffsets(t, fetchOld(t, c, v, 5, 1000))
	}
}

func TestOldFetchOfABatchBeyondTheLimit(t *testing.T) {
	b := newBroker(t)
	c := b.dial(t)
	b.p0.add(t, zeros(batch.None, 3, 1000))
	b.p1.add(t, zeros(batch.None, 3, 1000))
	wantOffsets(t, fetchOld(t, c, 3, 0, 500), 0, 1, 2)
	wantOffsets(t, fetchOld(t, c, 2, 0, 2500), 0, 1)
	part := fetchOld(t, c, 2, 0, 500)
	if wantOffsets(t, part); len(part.RecordBatches) != 500 {
		t.Errorf("got %d bytes of a message that is too large", len(part.RecordBatches))
	}
	second := fetchOf("t", 1, 0)
	second.PartitionMaxBytes = 1500
	resp := ask[*kmsg.FetchResponse](c, 2, fetchRequest(2, fetchOf("t", 0, 0), second))
	wantOffsets(t, resp.Topics[0].Partitions[1], 0)
}

func TestOldFetchSplitsABatchThatDecompressesToMuch(t *testing.T) {
	b := newBroker(t)
	c := b.dial(t)
	b.p0.add(t, zeros(batch.LZ4, 5, 400<<10), zeros(batch.Gzip, 2, 2<<20))
	for v := range int16(batchesSince) {
		wantOffsets(t, fetchOld(t, c, v, 0, 1<<20), 0, 1)
		wantOffsets(t, fetchOld(t, c, v, 4, 1<<20), 4)
		wantOffsets(t, fetchOld(t, c, v, 5, 1<<20), 5)
	}
	if used := b.converting.Used(); used != 0 {
		t.Errorf("%d bytes stay reserved", used)
	}
}

func TestOldFetchEndsBeforeWhatItCannotConvert(t *testing.T) {
	corrupt := records(1)
	corrupt[len(corrupt)-2]++
	for want, bad := range map[*kerr.Error][]byte{
		kerr.UnsupportedCompressionType: zeros(batch.Zstd, 1, 100), kerr.NotLeaderForPartition: corrupt,
	} {
		b := newBroker(t)
		c := b.dial(t)
		b.p0.add(t, records(1), bad, records(1))
		wantOffsets(t, fetchOld(t, c, 2, 0, 1000), 0)
		if got := fetchOld(t, c, 2, 1, 1000); got.ErrorCode != want.Code {
			t.Errorf("got %+v, want %v", got, want)
		}
	}
}

func TestOldFetchGoesOnWhileMemoryIsShort(t *testing.T) {
	b := newBroker(t)
	c := b.dialWith(t, server.Options{MemoryBudget: 64 << 10})
	b.p0.add(t, zeros(batch.Gzip, 3, 200<<10))
	b.p1.add(t, records(1))
	for offset := range protocol.Offset(4) {
		first := fetchOf("t", 0, int64(offset))
		first.PartitionMaxBytes = 1 << 20
		got := ask[*kmsg.FetchResponse](c, 2, fetchRequest(2, first, fetchOf("t", 1, 0))).Topics[0].Partitions
		if offset < 3 {
			wantOffsets(t, got[0], offset)
		} else {
			wantOffsets(t, got[1], 0)
		}
	}
}
