package cluster

import (
	"errors"
	"net"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ottla/integration/kafkago"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// filledCompactedTopic starts a node whose topic t holds kafkago.Fill's records.
func filledCompactedTopic(t *testing.T, disk vfs.FS, kind kafkago.Producer, dirtyRatio string) *node {
	t.Helper()
	n := startBubbleNode(t, disk, nil)
	n.topic(t, "t", 1, "cleanup.policy", "compact", "segment.bytes", "1048576", "min.cleanable.dirty.ratio", dirtyRatio)
	if err := kafkago.Fill(t.Context(), "t", kind, n.opts...); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Minute)
	return n
}

// storedRecords reads topic t with franz-go.
func (n *node) storedRecords(t *testing.T) []kafkago.Record {
	t.Helper()
	ends, err := n.admin(t).ListEndOffsets(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	records, err := kafkago.Reference(t.Context(), "t", ends["t"][0].Offset, n.opts...)
	if err != nil {
		t.Fatal(err)
	}
	return records
}

func (n *node) checkWithKafkaGo(t *testing.T, want []kafkago.Record) {
	t.Helper()
	dial := func() (net.Conn, error) { return n.network.Dial(t.Context(), "tcp", bubbleHost+":9092") }
	if err := kafkago.Check(dial, "t", want); err != nil {
		t.Error(err)
	}
}

func TestKafkaGoReadsACompactedTopic(t *testing.T) {
	for _, kind := range kafkago.Producers {
		t.Run(string(kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := filledCompactedTopic(t, vfs.NewMem(), kind, "0.01")
				want, counts := n.storedRecords(t), map[string]int{}
				for _, r := range want {
					counts[r.Key]++
				}
				kept := counts["key-0"] + counts["key-2"] + counts["key-17"]
				if counts[kafkago.HotKey] > kafkago.HotAfterCompaction || kept != 3 {
					t.Fatalf("records by key after compaction: %v", counts)
				}
				n.checkWithKafkaGo(t, want)
			})
		})
	}
}

// Earlier versions left an empty batch at the end of every cleaned segment. The cleaner never runs here.
func TestKafkaGoReadsALogWithEmptyBatchesAtSegmentEnds(t *testing.T) {
	for _, kind := range kafkago.Producers {
		t.Run(string(kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := vfs.NewMem()
				n := filledCompactedTopic(t, disk, kind, "1")
				want := n.storedRecords(t)
				closeNode(t, n.Node)
				segments := segmentFiles(t, disk)
				for _, name := range segments[:len(segments)-1] {
					for _, h := range emptyLargeBatches(t, disk, name) {
						want = slices.DeleteFunc(want, func(r kafkago.Record) bool {
							return h.BaseOffset <= protocol.Offset(r.Offset) && protocol.Offset(r.Offset) <= h.LastOffset()
						})
					}
				}
				startBubbleNode(t, disk, nil).checkWithKafkaGo(t, want)
			})
		})
	}
}

// segmentFiles lists the segments of t-0, oldest first.
func segmentFiles(t *testing.T, disk vfs.FS) (names []string) {
	t.Helper()
	entries, err := disk.ReadDir("/data/t-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if path.Ext(e.Name()) == ".log" {
			names = append(names, path.Join("/data/t-0", e.Name()))
		}
	}
	return names
}

// emptyLargeBatches rewrites a segment without the batches that hold only the hot key, and returns them.
// The header stays of those that have a producer or end the segment. The indexes become stale.
func emptyLargeBatches(t *testing.T, disk vfs.FS, name string) (removed []batch.Header) {
	t.Helper()
	rest, err := vfs.ReadFile(disk, name, 2<<20)
	if err != nil {
		t.Fatal(err)
	}
	var out []byte
	for h := (batch.Header{}); len(rest) > 0; rest = rest[h.Size():] {
		if err := batch.ParseHeader(rest, &h); err != nil {
			t.Fatal(err)
		}
		if h.Count > 1 || h.Size() < 1000 {
			out = append(out, rest[:h.Size()]...)
			continue
		}
		if removed = append(removed, h); h.HasProducer() || h.Size() == len(rest) {
			out = batch.AppendEmpty(out, &h)
		}
	}
	f, err := disk.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(out, 0)
	if err := errors.Join(err, f.Truncate(int64(len(out))), f.Close()); err != nil {
		t.Fatal(err)
	}
	return removed
}
