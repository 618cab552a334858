package log

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/vfs"
)

// What was checked in one leadership is void in the next: markers that came from the leader between them may have ended the transaction.
func TestChecksEndWithTheLeadership(t *testing.T) {
	l := openLog(t, openStore(t, vfs.NewMem()), DefaultConfig(), NopObserver{})
	b := batch.NewBuilder()
	b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, 7, 0, 0
	b.Add(1, nil, []byte("x"))
	records := b.Build(nil)
	var h batch.Header
	if err := batch.ParseHeader(records, &h); err != nil {
		t.Fatal(err)
	}
	guard, err := l.StartVerification(&h)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Follow(1); err != nil {
		t.Fatal(err)
	}
	var info AppendInfo
	if err := l.Append(records, AppendOptions{Epoch: 2, Guard: guard}, &info); !errors.Is(err, kerr.InvalidTxnState) {
		t.Errorf("error %v", err)
	}
}

// A transaction index that somebody has removed is learnt from the batches again.
func TestAMissingTransactionIndex(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	b := batch.NewBuilder()
	b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, 7, 0, 0
	b.Add(nowMs(), nil, []byte("x"))
	var info AppendInfo
	err := l.Append(b.Build(nil), AppendOptions{Unverified: true}, &info)
	if err := errors.Join(err, l.EndTransaction(TransactionEnd{ProducerID: 7}, 0, &info), (txnIndexes{l}).sync()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s.CloseIdle()
	}
	if err := mem.Remove("d/t-0/00000000000000000000.txnindex"); err != nil {
		t.Fatal(err)
	}
	var r Range
	if aborted, err := l.ReadCommitted(0, 2, mib, true, &r); err != nil || len(aborted) != 1 {
		t.Errorf("aborted are %v, %v", aborted, err)
	}
}

// A crash can bring back a segment that retention has deleted. Without its transaction index, its aborted
// records would pass for committed ones.
func TestTransactionIndexStaysUntilItsSegmentIsDurablyDeleted(t *testing.T) {
	mem := vfs.NewMem()
	disk := vfs.NewFaulty(mem)
	s := openStore(t, disk)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	b := batch.NewBuilder()
	b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, 7, 0, 0
	b.Add(nowMs(), nil, []byte("x"))
	var info AppendInfo
	err := errors.Join(l.Append(b.Build(nil), AppendOptions{Unverified: true}, &info),
		l.EndTransaction(TransactionEnd{ProducerID: 7}, 0, &info), l.Roll(), l.Flush(), l.AdvanceLogStart(2))
	if err != nil {
		t.Fatal(err)
	}
	const first = "d/t-0/00000000000000000000"
	deleted := false
	disk.Set(vfs.Rule{Ops: vfs.OpRename | vfs.OpRemove, Path: first + ".txnindex", Before: func() {
		deleted = true
		if _, err := mem.CrashClone(nil, 0).Stat(first + ".log"); !gone(err) {
			t.Errorf("the index is deleted while a crash would bring the segment back (%v)", err)
		}
	}})
	s.Retain()
	if !deleted {
		t.Error("retention has kept the index")
	}
}
