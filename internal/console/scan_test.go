package console

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/registry/search"
	"ottla/log/batch"
	"ottla/protocol"
)

// fakeLog is a partition with gaps between its batches, as after compaction.
type fakeLog struct {
	layout  *partitionLayout
	batches [][]byte
	ends    []int64 // of each batch
	needles []int64 // the offsets of the records that contain "Needle"
	all     []int64
}

func newFakeLog(random *rand.Rand, index int32) *fakeLog {
	l := &fakeLog{layout: &partitionLayout{topic: &topicLayout{}, Start: random.Int64N(100)}}
	l.layout.Partition, l.layout.End = index, l.layout.Start
	for range random.IntN(40) {
		b, base := batch.NewBuilder(), l.layout.End+[]int64{0, 0, 0, 7, 5000}[random.IntN(5)]
		for offset := base; offset == base || random.IntN(6) > 0; offset++ {
			value := make([]byte, []int{10, 10, 10, 10, 10, 10, 3000, 30_000}[random.IntN(8)])
			if random.IntN(3) == 0 {
				copy(value, "a Needle")
				l.needles = append(l.needles, offset)
			}
			b.Add(offset, nil, value)
			l.all, l.layout.End = append(l.all, offset), offset+1
		}
		built := b.Build(nil)
		batch.Place(built, protocol.Offset(base), 0)
		l.batches, l.ends = append(l.batches, built), append(l.ends, l.layout.End)
	}
	l.layout.End += random.Int64N(2) * 300
	return l
}

// fetch answers as a broker does: the first partition with data gets a whole batch, whatever the limit.
func (l *fakeLog) fetch(offset int64, limit int, first bool) admin.Fetched {
	i, _ := slices.BinarySearch(l.ends, offset+1)
	f := admin.Fetched{First: first}
	if first && i < len(l.batches) {
		limit = max(limit, len(l.batches[i]))
	}
	for ; i < len(l.batches) && len(f.Batches) < limit; i++ {
		f.Batches = append(f.Batches, l.batches[i][:min(len(l.batches[i]), limit-len(f.Batches))]...)
	}
	return f
}

// scanInSteps follows a scan's cursor to the end, and returns the offsets found in each partition.
func scanInSteps(t *testing.T, logs []*fakeLog, backward bool, text string, spent func() bool) map[int32][]int64 {
	found, cursor := map[int32][]int64{}, map[int32]int64{}
	for _, l := range logs {
		if cursor[l.layout.Partition] = 0; backward {
			cursor[l.layout.Partition] = l.layout.End
		}
	}
	for len(cursor) > 0 {
		s := &recordScan{backward: backward, filter: recordFilter{text: search.NewText(text)}}
		s.decoder = &recordDecoder{keyFormat: "text", valueFormat: "text"}
		for _, l := range logs {
			if position, ok := cursor[l.layout.Partition]; ok && backward {
				s.add(l.layout, 0, position)
			} else if ok {
				s.add(l.layout, position, l.layout.End)
			}
		}
		rows, err := s.run(func(hungry []*partitionScan) error {
			const responseBytes = 100_000
			left := responseBytes
			for _, p := range hungry {
				f := logs[p.Partition].fetch(s.fetchOffset(p), min(left, int(p.fetchBytes)), left == responseBytes)
				left -= len(f.Batches)
				s.consume(p, f)
			}
			return nil
		}, spent)
		if err != nil || len(rows) > pageSize {
			t.Fatalf("%d rows, %v", len(rows), err)
		}
		if !spent() && !slices.IsSortedFunc(rows, func(a, b recordRow) int {
			if s.precedes(&a, &b) {
				return -1
			}
			return 0
		}) {
			t.Fatal("a page is not in the order of time")
		}
		for _, row := range rows {
			found[row.Partition] = append(found[row.Partition], row.Offset)
		}
		clear(cursor)
		for _, p := range s.partitions {
			if position, more := s.resumeAt(p); more {
				cursor[p.Partition] = position
			}
		}
	}
	return found
}

func TestScanStepsFindEveryRecordOnce(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 0))
		logs := []*fakeLog{newFakeLog(random, 0), newFakeLog(random, 1), newFakeLog(random, 2)}
		backward, searching, hurried := seed&1 != 0, seed&2 != 0, seed&4 != 0
		t.Run(fmt.Sprintf("backward=%t,searching=%t,hurried=%t", backward, searching, hurried), func(t *testing.T) {
			text := map[bool]string{true: "needle"}[searching]
			found := scanInSteps(t, logs, backward, text, func() bool { return hurried })
			for _, l := range logs {
				want := map[bool][]int64{false: l.all, true: l.needles}[searching]
				if backward {
					slices.Reverse(want)
				}
				if got := found[l.layout.Partition]; !slices.Equal(got, want) {
					t.Errorf("partition %d:\n got %v\nwant %v", l.layout.Partition, got, want)
				}
			}
		})
	}
}

func TestWalkLeavesOutMarkersAndAbortedRecords(t *testing.T) {
	var f admin.Fetched
	for offset, text := range []string{"aborted", "", "committed", ""} {
		b := batch.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.Transactional, b.Control = 7, 0, true, text == ""
		if b.Control {
			b.AddMarker(0, batch.Marker{Type: []batch.MarkerType{batch.MarkerAbort, batch.MarkerCommit}[offset/2]})
		} else {
			b.Add(0, nil, []byte(text))
		}
		built := b.Build(nil)
		batch.Place(built, protocol.Offset(offset), 0)
		f.Batches = append(f.Batches, built...)
	}
	f.Aborted = []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 7}}
	var seen []byte
	reached, err := f.Walk(0, 10, func(r *batch.Record) bool {
		seen = append(seen, r.Value...)
		return true
	})
	if reached != 4 || err != nil || !bytes.Equal(seen, []byte("committed")) {
		t.Errorf("saw %q up to %d, %v", seen, reached, err)
	}
}
