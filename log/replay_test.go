package log

import (
	"bytes"
	"errors"
	"testing"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Positions in a batch.
const (
	baseOffsetLowByte = 7
	magicByte         = 16
	attributesLowByte = 22
	sequenceLowByte   = 56
	markerTypeLowByte = batch.HeaderSize + 8
)

const smallLogSegment = "d/t-0/00000000000000000000.log"

// smallLog is one log that is shut down as if it were one of many.
type smallLog struct {
	*Log
	t     *testing.T
	mem   *vfs.Mem
	store *Store
}

func openSmallLog(t *testing.T, mem *vfs.Mem) *smallLog {
	t.Helper()
	s := &smallLog{t: t, mem: mem, store: openStore(t, mem)}
	var err error
	s.Log, err = s.store.Open(protocol.TopicPartition{Topic: "t"}, id0, DefaultConfig(), NopObserver{})
	s.must(err)
	return s
}

func (s *smallLog) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// abort appends a transaction of one record, aborts it and returns the marker's position.
func (s *smallLog) abort() int64 {
	s.t.Helper()
	var info AppendInfo
	b := batch.NewBuilder()
	b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, 8, 0, 0
	b.Add(nowMs(), nil, []byte("x"))
	s.must(s.Append(b.Build(nil), AppendOptions{Unverified: true}, &info))
	position := s.active().Size()
	s.must(s.EndTransaction(TransactionEnd{ProducerID: 8}, 0, &info))
	return position
}

// produce appends n batches of an idempotent producer and returns their positions.
func (s *smallLog) produce(n int32) (positions []int64) {
	s.t.Helper()
	for sequence := range n {
		b := sequenced(sequence, nowMs())
		mustAppend(s.t, s.Log, b, 0)
		positions = append(positions, s.active().Size()-int64(len(b)))
	}
	return positions
}

func (s *smallLog) shutDown() {
	s.t.Helper()
	s.store.CloseAsIfCrowded()
	s.must(s.store.Close())
}

// corrupt overwrites one byte of the segment and returns the file's new content.
func (s *smallLog) corrupt(position int64, value byte) []byte {
	s.t.Helper()
	f, err := s.mem.Open(smallLogSegment)
	s.must(err)
	_, err = f.WriteAt([]byte{value}, position)
	s.must(errors.Join(err, f.Close()))
	content, err := vfs.ReadFile(s.mem, smallLogSegment, mib)
	s.must(err)
	return content
}

// checkRefused demands that a start takes the log offline and leaves the segment as it was.
func (s *smallLog) checkRefused(content []byte) {
	s.t.Helper()
	var r Range
	if _, err := openSmallLog(s.t, s.mem).ReadCommitted(0, 1, mib, true, &r); !errors.Is(err, ErrCorrupt) {
		s.t.Errorf("a read returns %v, want ErrCorrupt", err)
	}
	if after, err := vfs.ReadFile(s.mem, smallLogSegment, mib); err != nil || !bytes.Equal(after, content) {
		s.t.Errorf("the segment has changed: %d bytes, were %d; %v", len(after), len(content), err)
	}
}

func TestAbortSurvivesACorruptMarkerAfterAShutdownOfManyLogs(t *testing.T) {
	for name, crash := range map[string]bool{"appended": false, "replayed": true} {
		t.Run(name, func(t *testing.T) {
			s := openSmallLog(t, vfs.NewMem())
			marker := s.abort()
			if crash {
				s.must(s.Flush())
				s = openSmallLog(t, s.mem.CrashClone(nil, 0))
			}
			s.produce(3)
			s.shutDown()
			s.corrupt(marker+markerTypeLowByte, byte(batch.MarkerCommit))
			var r Range
			aborted, err := openSmallLog(t, s.mem).ReadCommitted(0, 1, mib, true, &r)
			if err != nil || len(aborted) != 1 || aborted[0].ProducerID != 8 {
				t.Fatalf("aborted transactions: %v, %v; want that of producer 8", aborted, err)
			}
			r.Source.Release()
		})
	}
}

func TestReplayRefusesACorruptMarker(t *testing.T) {
	for name, c := range map[string]struct {
		at      int64
		value   byte
		padding int
	}{
		"turned into a commit":                    {markerTypeLowByte, byte(batch.MarkerCommit), 1},
		"turned into a commit in a large segment": {markerTypeLowByte, byte(batch.MarkerCommit), maxRebuildBytes},
		"turned into a plain batch":               {attributesLowByte, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := openSmallLog(t, vfs.NewMem())
			marker := s.abort()
			mustAppend(t, s.Log, records(nowMs(), string(make([]byte, c.padding))), 0)
			s.shutDown()
			s.must(s.mem.Remove("d/t-0/00000000000000000003.snapshot"))
			s.checkRefused(s.corrupt(marker+c.at, c.value))
		})
	}
}

func TestCorruptSequenceDoesNotMakeANewBatchARetry(t *testing.T) {
	s := openSmallLog(t, vfs.NewMem())
	positions := s.produce(3)
	s.shutDown()
	s.corrupt(positions[1]+sequenceLowByte, 3)
	s = openSmallLog(t, s.mem)
	if info := mustAppend(t, s.Log, sequenced(3, nowMs()), 0); info.Duplicate || info.BaseOffset != 3 {
		t.Errorf("a new batch is answered with %+v, want it appended at offset 3", info)
	}
	if info := mustAppend(t, s.Log, sequenced(2, nowMs()), 0); !info.Duplicate || info.BaseOffset != 2 {
		t.Errorf("a retry of an intact batch is answered with %+v", info)
	}
}

func TestCorruptHeaderWithoutAnIndexIsRefusedAndNothingIsTruncated(t *testing.T) {
	for name, c := range map[string]struct {
		at    int64
		value byte
	}{
		"magic":                    {magicByte, 3},
		"base offset past the end": {baseOffsetLowByte, 100},
		"base offset goes back":    {baseOffsetLowByte, 0},
		"opens a transaction":      {attributesLowByte, 0x10},
	} {
		t.Run(name, func(t *testing.T) {
			s := openSmallLog(t, vfs.NewMem())
			positions := s.produce(3)
			s.shutDown()
			s.checkRefused(s.corrupt(positions[1]+c.at, c.value))
		})
	}
}
