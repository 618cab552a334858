package log

import (
	"context"
	"flag"
	"fmt"

	"ottla/log/vfs"
	"ottla/protocol"
)

// What the histories of log directories (TestHistories) and those of compacted logs (TestCompactedLogIsAsTheMapSays) are told.
var (
	HistoryCount = flag.Int("histories", 0, "how many histories to play; 0: a few")
	HistorySeed  = flag.Uint64("seed", 1, "the seed of the first of them; the next ones follow")
)

// What follows lets the histories (package log_test, which also needs the metadata log) take more of the steps of the store's goroutines: see steps.go.

// ShortGenerations scales the write path down to small batches: generations of the redo log end soon, few logs
// are written behind, in small pieces, and appends of a few hundred bytes are direct.
func (s *Store) ShortGenerations(bytes int64, logs int) {
	behind := vfs.NewBehind(5, 800, 1600)
	behind.AllowDirect(vfs.DirectWrites{
		Buffers: 2, BufferBytes: 2048, LeastBytes: 200, Block: 64, Files: 3, TailBytes: 900,
	})
	s.direct.busyBytes = 0
	s.files.WriteBehind(behind)
	for _, d := range s.dirs {
		d.redo.usualBytes, d.redo.maxBytes, d.redo.maxLogs = bytes, 2*bytes, logs
		d.disk.leastRedo = 150
	}
}

// PinDisk chooses the way of writing, whatever the directories observe.
func (s *Store) PinDisk(remote, scarce bool) {
	for _, d := range s.dirs {
		d.disk.mu.Lock()
		d.disk.pinned = true
		d.disk.scarce.Store(scarce)
		d.disk.constrained.Store(remote || scarce)
		d.disk.mu.Unlock()
	}
}

// SmallBursts lets a barrier replace as few as two syncs.
func (s *Store) SmallBursts() {
	for _, d := range s.dirs {
		d.flusher.barriers.leastSyncs = 2
	}
}

// WritePieces is a step of the write-back.
func (s *Store) WritePieces() {
	for _, d := range s.dirs {
		d.disk.writeBack.drain(context.Background(), d.disk.writeBackLog)
	}
}

// ReleaseTails is a step of releaseTails.
func (s *Store) ReleaseTails() { s.files.ReleaseIdle() }

// CloseAsIfCrowded makes Close treat any number of logs as it treats many: see fullSeals.
func (s *Store) CloseAsIfCrowded() {
	for _, d := range s.dirs {
		d.fullSeals = 0
	}
}

// CloseIdle closes the files that nobody has pinned.
func (s *Store) CloseIdle() { s.files.CloseIdle() }

// Bases are where the segments begin.
func (l *Log) Bases() []protocol.Offset {
	var out []protocol.Offset
	for _, s := range *l.segments.Load() {
		out = append(out, s.Base())
	}
	return out
}

// SnapshotOffsets are where producer snapshots stand on disk.
func (l *Log) SnapshotOffsets() ([]protocol.Offset, error) { return snapshotFiles{l}.offsets() }

// TrustTransactionIndexes keeps fetches from repairing the indexes, which would hide a fault in writing them. It
// fails if a fetch below stable would have begun a repair.
func (l *Log) TrustTransactionIndexes(stable protocol.Offset) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	l.transactions.unconfirmed.reset(offsetSpan{})
	segs, from := *l.segments.Load(), l.LocalStartOffset()
	if from >= stable {
		return nil
	}
	scan := markerScan{span: offsetSpan{from, stable}, limit: stable}
	if err := l.headers(segs, from, scan.visit); err != nil {
		return err
	}
	listed, _, err := abortedIn(segs, from, stable, nil)
	if err == nil && !(scan.agrees(listed) && searchable(listed)) {
		return fmt.Errorf("the transaction indexes list %v, and the markers say %v", listed, scan.ended)
	}
	return nil // the fetch meets an unreadable index
}

// ReadCommitted is Fetch for a consumer with isolation.level=read_committed, whose limit is the last stable offset.
// It also lists the transactions that were aborted and have records in the range, by first offset.
func (l *Log) ReadCommitted(
	from, limit protocol.Offset, maxBytes int, atLeastOne bool, out *Range,
) (aborted []protocol.AbortedTransaction, err error) {
	var found ReadResult
	err = l.Fetch(ReadOptions{From: from, MaxBytes: maxBytes, AtLeastOne: atLeastOne, Isolation: 1}, limit, &found)
	*out = found.Range
	return found.Aborted, err
}
