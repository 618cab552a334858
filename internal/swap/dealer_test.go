package swap

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ottla/internal/meta/partitioner"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// dealt is a record, with its place in the source and in the copy.
type dealt struct {
	text       string
	from, to   int32
	was, is    protocol.Offset
	key        []byte
	appendTime bool
}

func describeRecord(r *batch.Record) string {
	text := fmt.Sprintf("%d %#v %#v", r.Timestamp, r.Key, r.Value)
	for key, value := range r.Headers.All() {
		text += fmt.Sprintf(" %s=%#v", key, value)
	}
	return text
}

func visitAll(t *testing.T, batches []byte, visit func(*batch.Header, *batch.Record)) {
	var h batch.Header
	for ; len(batches) > 0; batches = batches[h.Size():] {
		if err := batch.ParseHeader(batches, &h); err != nil || !batch.CheckCRC(batches[:h.Size()]) {
			t.Fatalf("a batch is corrupt: %v", err)
		}
		err := batch.Visit(batches, batch.MaxDecompressed, func(r *batch.Record) bool { visit(&h, r); return true })
		if err != nil {
			t.Fatal(err)
		}
	}
}

// dealRandomly deals batches of every kind, and returns their records in that order. The last header identifies each.
func dealRandomly(t *testing.T, random *rand.Rand, d *dealer, batches int) (all []*dealt) {
	sources, byID := len(d.now.sources), map[string]*dealt{}
	ends := make([]protocol.Offset, sources)
	endRound := func() {
		if r := d.endRound(); r != nil {
			for to, batches := range r.batches {
				visitAll(t, batches, func(h *batch.Header, r *batch.Record) {
					was := byID[string(r.Headers.Last("id"))]
					if was.to >= 0 || was.text != describeRecord(r) || was.appendTime != h.Attributes.LogAppendTime() {
						t.Fatalf("%+v has become %s in partition %d", was, describeRecord(r), to)
					}
					was.to, was.is = to, r.Offset
				})
			}
		}
	}
	for range batches {
		from, b := random.Int32N(int32(sources)), batch.NewBuilder()
		b.BaseOffset, b.Codec = ends[from]+protocol.Offset(random.IntN(3)), batch.Codec(random.IntN(2)*random.IntN(5))
		for b.Count() == 0 || random.IntN(4) > 0 {
			key := [][]byte{nil, {}, fmt.Append(nil, random.IntN(40))}[min(random.IntN(9), 2)]
			if !d.kind.Places(key) || d.kind.Partition(key, sources) == from {
				id := batch.RecordHeader{Key: "id", Value: fmt.Append(nil, len(all)+b.Count())}
				value := [][]byte{nil, {}, make([]byte, random.IntN(300))}[random.IntN(3)]
				b.Add(random.Int64N(1000), key, value, batch.RecordHeader{Key: "id"}, id)
			}
		}
		whole := b.Build(nil)
		if random.IntN(10) == 0 {
			batch.StampLogAppendTime(whole, random.Int64N(3))
		}
		var header batch.Header
		visitAll(t, whole, func(h *batch.Header, r *batch.Record) {
			key := slices.Clone(r.Key)
			all = append(all, &dealt{describeRecord(r), from, -1, r.Offset, 0, key, h.Attributes.LogAppendTime()})
			byID[string(r.Headers.Last("id"))], header, ends[from] = all[len(all)-1], *h, r.Offset+1
		})
		if err := d.deal(from, &header, whole, log.Arrival{}); err != nil {
			t.Fatal(err)
		}
		if random.IntN(200) == 0 {
			endRound()
		}
	}
	endRound()
	return all
}

func TestTheCopyHasEachRecordOnceInOrderAndNoReaderSkipsOne(t *testing.T) {
	for seed := range uint64(9) {
		random := rand.New(rand.NewPCG(seed, 1))
		kind, sources, targets := partitioner.Kind(partitioner.Names[seed%3]), 1+random.IntN(4), 1+random.IntN(12)
		d := newDealer(kind, sources, targets)
		all := dealRandomly(t, random, d, 3*maxCuts)
		ends := make([]protocol.Offset, targets)
		for _, r := range all {
			if r.to < 0 || r.is != ends[r.to] || (kind.Places(r.key) && r.to != kind.Partition(r.key, targets)) {
				t.Fatalf("seed %d: %+v is in the wrong place", seed, r)
			}
			ends[r.to]++
		}
		if got, caughtUp := d.translate(d.now.sources); !caughtUp || !slices.Equal(got, ends) || len(d.cuts) >= maxCuts {
			t.Fatalf("seed %d: the end is %v, want %v, with %d cuts", seed, got, ends, len(d.cuts))
		}
		for range 50 {
			lag, read := 1+random.IntN(len(all)>>random.IntN(10)), make([]protocol.Offset, sources)
			for _, r := range all[:len(all)-lag] {
				read[r.from] = r.was + 1
			}
			at, caughtUp := d.translate(read)
			gets := 0
			for _, r := range all {
				if r.is >= at[r.to] {
					gets++
				} else if r.was >= read[r.from] {
					t.Fatalf("seed %d: a reader at %v skips %+v", seed, read, r)
				}
			}
			if caughtUp || gets > lag+lag/cutPrecision+100 {
				t.Fatalf("seed %d: a reader that lacks %d records gets %d", seed, lag, gets)
			}
		}
	}
}

func TestAKeyInAnotherPartitionCancelsTheCopy(t *testing.T) {
	key, b := []byte("key"), batch.NewBuilder()
	b.Add(0, key, nil)
	other := 1 - partitioner.Java.Partition(key, 2)
	err := newDealer(partitioner.Java, 2, 4).deal(other, &batch.Header{}, b.Build(nil), log.Arrival{})
	if reason, ok := err.(cancellation); !ok || !strings.Contains(string(reason), "partitioner java") {
		t.Errorf("got %v", err)
	}
}
