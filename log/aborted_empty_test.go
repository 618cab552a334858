package log

import (
	"strings"
	"testing"

	"ottla/log/segment"
	"ottla/log/vfs"
)

// A truncation writes the transaction index of its segment, also if that has no entries.
func TestRetentionDeletesAnEmptyTransactionIndex(t *testing.T) {
	for _, restart := range []bool{false, true} {
		mem := vfs.NewMem()
		s := openStore(t, mem)
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		mustAppend(t, l, records(nowMs(), "kept"), 0)
		mustAppend(t, l, records(nowMs(), "truncated"), 0)
		noError(t, l.Truncate(1))
		noError(t, l.Roll())
		noError(t, l.Flush())
		index := transactionIndexes(t, mem)[0]
		if restart {
			noError(t, s.Close())
			s = openStore(t, mem)
			l = openLog(t, s, DefaultConfig(), NopObserver{})
			noError(t, l.ensureLoaded())
			noError(t, (*l.segments.Load())[0].EachAborted(0, func(segment.Aborted) bool { return true }))
		}
		noError(t, l.AdvanceLogStart(1))
		s.Retain()
		for _, name := range []string{strings.TrimSuffix(index, segment.TxnIndexSuffix) + segment.LogSuffix, index} {
			if _, err := mem.Stat(name); !gone(err) {
				t.Errorf("restart %v: retention has kept %s (%v)", restart, name, err)
			}
		}
	}
}
