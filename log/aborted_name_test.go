package log

import (
	"path"
	"testing"

	"ottla/log/segment"
	"ottla/log/vfs"
)

func TestATransactionIndexThatWasCreatedEarlierGetsADurableName(t *testing.T) {
	mem := vfs.NewMem()
	l := openOther(t, openStore(t, mem), 0)
	l.active().AddAborted(segment.Aborted{ProducerID: 1, First: 0, Last: 1, LastStable: 2})
	if _, err := l.active().SyncAborted(); err != nil { // as in a flush that fails after it
		t.Fatal(err)
	}
	if err := (txnIndexes{l}).sync(); err != nil {
		t.Fatal(err)
	}
	if _, err := mem.CrashClone(nil, 0).Stat(path.Join(l.path(), segment.Name(0, segment.TxnIndexSuffix))); err != nil {
		t.Errorf("after a power cut: %v", err)
	}
}
