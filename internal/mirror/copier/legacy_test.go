package copier

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/mirror/state"
	"ottla/log/batch"
	"ottla/protocol"
)

// oldMessage is a message of format 0 without a key.
func oldMessage(offset protocol.Offset, codec batch.Codec, value []byte) []byte {
	be := binary.BigEndian
	body := append(be.AppendUint32([]byte{0, byte(codec), 0xff, 0xff, 0xff, 0xff}, uint32(len(value))), value...)
	head := be.AppendUint32(be.AppendUint64(nil, uint64(offset)), uint32(4+len(body)))
	return append(be.AppendUint32(head, crc32.ChecksumIEEE(body)), body...)
}

// oldWrapper has a message at each offset, whose value depends on history and the offset.
func oldWrapper(t *testing.T, history string, offsets ...protocol.Offset) []byte {
	var value bytes.Buffer
	w := gzip.NewWriter(&value)
	for _, offset := range offsets {
		if _, err := w.Write(oldMessage(offset, batch.None, fmt.Append(nil, history, offset))); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return oldMessage(offsets[len(offsets)-1], batch.Gzip, value.Bytes())
}

// serveOld lets the partition fetch from a source that has these messages. Each response ends in half a message.
func (w *world) serveOld(messages ...[]byte) {
	offsetOf := func(m []byte) protocol.Offset { return protocol.Offset(binary.BigEndian.Uint64(m)) }
	high := offsetOf(messages[len(messages)-1]) + 1
	for range 30 {
		r, from := reply{stable: high, high: high}, w.p.cursor.query().offset
		if i := slices.IndexFunc(messages, func(m []byte) bool { return offsetOf(m) >= from }); i >= 0 {
			r.data = slices.Concat(messages[i], messages[i][:len(messages[i])/2])
		}
		w.tick(w.listing(), r)
	}
}

func (w *world) expectOffsets(t *testing.T, want ...protocol.Offset) {
	t.Helper()
	var got []protocol.Offset
	for _, b := range w.copy.batches {
		_, _, err := batch.Filter(nil, b.data, batch.FilterOptions{MaxDecompressed: 1 << 20},
			func(r *batch.Record) batch.Verdict {
				got = append(got, r.Offset)
				return batch.Keep
			})
		if err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the copy has the offsets %v, want %v; failure: %v", got, want, w.p.health.failure)
	}
}

func TestOldMessagesAreComparedByTheirRecordsAfterARestart(t *testing.T) {
	type offsets = []protocol.Offset
	for name, c := range map[string]struct {
		history     string
		then, added offsets
		stop        string
	}{
		"unchanged":               {history: "a", then: offsets{3, 5}, added: offsets{9}},
		"compacted since":         {history: "a", then: offsets{5}, added: offsets{9}},
		"a less compacted leader": {history: "a", then: offsets{2, 3, 4, 5, 6, 7}, added: offsets{6, 7, 9}},
		"other records":           {history: "b", then: offsets{3, 5}, stop: "other records below offset 6"},
		"other, and spanning":     {history: "b", then: offsets{5, 6}, stop: "other records below offset 6"},
	} {
		t.Run(name, func(t *testing.T) {
			w, first := newWorld(1), oldMessage(0, batch.None, []byte("first"))
			w.serveOld(first, oldWrapper(t, "a", 3, 5))
			w.lead()
			w.serveOld(first, oldWrapper(t, c.history, c.then...), oldWrapper(t, c.history, 9))
			w.expectOffsets(t, append(offsets{0, 3, 5}, c.added...)...)
			expectText(t, w.p.health.stop, c.stop)
			expectText(t, w.p.health.warning.text, "")
		})
	}
}

func TestACorruptOldMessageIsReportedAndRetried(t *testing.T) {
	w, good := newWorld(1), oldMessage(1, batch.None, []byte("v"))
	bad := slices.Clone(good)
	bad[len(bad)-1]++
	w.serveOld(oldMessage(0, batch.None, nil), bad)
	w.expectOffsets(t, 0)
	expectText(t, fmt.Sprint(w.p.problem(w.copy.Offsets(), w.now)), "message of format 0 at offset 1")
	w.serveOld(good)
	w.expectOffsets(t, 0, 1)
}

func TestAFormatThatIsLoweredDuringForwardingIsReported(t *testing.T) {
	w, first := newWorld(1), oldMessage(0, batch.None, nil)
	w.p.topic.Phase = state.Forwarding
	expect := func(want error) {
		t.Helper()
		if err := w.p.problem(w.copy.Offsets(), w.now); err != want {
			t.Fatalf("the problem is %v, want %v", err, want)
		}
	}
	w.serveOld(first)
	expect(nil)
	w.serveOld(first, oldMessage(1, batch.None, nil))
	expect(errOldFormat)
	b := batch.NewBuilder()
	b.BaseOffset = 2
	b.Add(0, nil, nil)
	w.serveOld(b.Build(nil))
	w.expectOffsets(t, 0, 1, 2)
	expect(nil)
}

// rewriteLastBatch has a new leader of the source put other records at the offsets of the last batch.
func (w *world) rewriteLastBatch() {
	b := batch.NewBuilder()
	for range w.source.batches[len(w.source.batches)-1].Count {
		b.Add(0, nil, []byte("other"))
	}
	w.truncate(1)
	w.write(b)
}

func TestATruncationIsFoundIfTheLastBatchIsOnlyInTieredStorage(t *testing.T) {
	w := levelWorld()
	w.copy.localStart, w.copy.readErr = w.copy.end, errors.New("pending")
	w.rewriteLastBatch()
	w.lead()
	w.run(10)
	w.copy.readErr = nil
	w.settle()
	expectText(t, w.p.health.stop, "other records below offset")
	expectText(t, w.p.health.stop, "leaves behind")
}

func TestAComparisonThatTheCopyCannotMakeIsReported(t *testing.T) {
	for name, lose := range map[string]func(*memoryLog){
		"deleted":    func(l *memoryLog) { l.start = l.end },
		"unreadable": func(l *memoryLog) { l.localStart, l.readErr = l.end, kerr.KafkaStorageError },
	} {
		t.Run(name, func(t *testing.T) {
			w := levelWorld()
			lose(&w.copy)
			w.rewriteLastBatch()
			w.lead()
			w.settle()
			expectText(t, w.p.warning(w.now).text, "unknown whether the source truncated")
		})
	}
}

func TestWithoutTopicIDsAnUnobservedRemovalOfTheLastBatchIsReported(t *testing.T) {
	for name, remove := range map[string]func(*world){
		"retention":  func(w *world) { w.source.start = w.copy.end },
		"compaction": func(w *world) { w.compact(func(o protocol.Offset) bool { return o < w.copy.end }) },
	} {
		t.Run(name, func(t *testing.T) {
			for ids, want := range []string{"without topic ids", ""} {
				w := newWorld(uint64(ids))
				w.produce(3)
				w.settle()
				w.produce(3)
				remove(w)
				w.lead()
				w.settle()
				w.expectCopied(t)
				expectText(t, w.p.warning(w.now).text, want)
			}
		})
	}
}
