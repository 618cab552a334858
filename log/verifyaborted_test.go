package log

import (
	"slices"
	"testing"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// What verify says of a transaction index that lacks an entry, has one too many, or none at all.
func TestVerifyTransactionIndex(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	for id := range protocol.ProducerID(3) {
		b := batch.NewBuilder()
		b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, id, 0, 0
		b.Add(nowMs(), nil, []byte("x"))
		var info AppendInfo
		if err := l.Append(b.Build(nil), AppendOptions{Unverified: true}, &info); err != nil {
			t.Fatal(err)
		}
		if err := l.EndTransaction(TransactionEnd{ProducerID: id, Commit: id == 1}, 0, &info); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	const name = "d/t-0/00000000000000000000.txnindex"
	whole := bytesOf(t, mem, name)
	const bad = "00000000000000000000.txnindex"
	for _, c := range []struct {
		b    []byte
		want []string
	}{
		{whole, nil},
		{whole[:34], []string{string(Damage) + " " + bad}},
		{slices.Concat(whole[:34], whole[:34]), []string{string(Damage) + " " + bad}},
		{make([]byte, len(whole)), []string{string(Rebuilt) + " " + bad}},
	} {
		if err := vfs.WriteFile(mem, name, c.b); err != nil {
			t.Fatal(err)
		}
		if _, got := verified(t, mem, "d"); !slices.Equal(got, c.want) {
			t.Errorf("%x: found %v, want %v", c.b, got, c.want)
		}
	}
}
