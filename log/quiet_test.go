package log

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

const quietDay = 24 * time.Hour

// quietLog is a log whose background work the test runs.
type quietLog struct {
	*Log
	t     *testing.T
	fs    *vfs.Mem
	store *Store
}

func withQuietLog(t *testing.T, configs map[string]string, test func(*testing.T, quietLog)) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := openStore(t, fs)
		test(t, quietLog{openLog(t, s, ConfigFrom(config.Values{Override: configs}), NopObserver{}), t, fs, s})
	})
}

func (q quietLog) put(key string, value []byte) {
	b := batch.NewBuilder()
	b.Add(nowMs(), []byte(key), value)
	mustAppend(q.t, q.Log, b.Build(nil), 0)
	if err := q.Flush(); err != nil {
		q.t.Fatal(err)
	}
}

func (q quietLog) wait(d time.Duration) {
	time.Sleep(d)
	q.store.Retain()
	if failed := q.store.CleanAll(); failed > 0 {
		q.t.Fatal("the cleaning has failed")
	}
}

func (q quietLog) expect(text string, want bool) {
	q.t.Helper()
	found := false
	for _, s := range *q.segments.Load() {
		content, err := vfs.ReadFile(q.fs, s.Name(), 1<<20)
		if err != nil {
			q.t.Fatal(err)
		}
		found = found || bytes.Contains(content, []byte(text))
	}
	if found != want {
		q.t.Fatalf("%q is stored: %v", text, found)
	}
}

func TestATombstoneErasesWithDefaultsAndWithoutAppends(t *testing.T) {
	withQuietLog(t, map[string]string{"cleanup.policy": "compact"}, func(t *testing.T, q quietLog) {
		q.put("first", []byte("secret"))
		for i := range 50 {
			q.put(fmt.Sprint(i), []byte("stays"))
		}
		q.wait(8 * quietDay)
		q.put("first", nil) // far below the dirty ratio
		q.put("last", nil)
		q.wait(6 * quietDay)
		q.expect("secret", true)
		q.wait(quietDay + time.Minute)
		q.expect("secret", false)
		q.wait(quietDay - time.Minute)
		q.expect("first", true)
		q.wait(2 * time.Minute)
		q.expect("first", false)
		q.expect("last", true)
		q.expect("stays", true)

		q.wait(2 * quietDay)
		settled := q.segments.Load()
		q.wait(30 * quietDay)
		if q.segments.Load() != settled {
			t.Error("an idle log was rolled or rewritten again")
		}
	})
}

func TestExplicitCompactionLimitsKeepTheirMeaning(t *testing.T) {
	const forEver = "9223372036854775807"
	configs := map[string]string{
		"cleanup.policy": "compact", "max.compaction.lag.ms": forEver, "delete.retention.ms": forEver,
	}
	withQuietLog(t, configs, func(t *testing.T, q quietLog) {
		q.put("deleted", nil)
		for i := range 50 {
			q.put(fmt.Sprint(i), []byte("old"))
		}
		q.put("key", []byte("superseded"))
		q.wait(8 * quietDay)
		q.put("key", nil)
		q.wait(30 * quietDay)
		q.expect("superseded", true)
		q.expect("deleted", true)
	})
}

func TestATrickleOfAppendsDoesNotHoldUpRetention(t *testing.T) {
	withQuietLog(t, map[string]string{"retention.ms": "3600000"}, func(t *testing.T, q quietLog) {
		q.put("key", []byte("oldest"))
		for i := range 15 {
			q.expect("oldest", true)
			q.put("key", fmt.Append(nil, "value ", i))
			q.wait(8*time.Minute + 20*time.Second)
		}
		q.expect("oldest", false)
		q.expect("value 8", true)
	})
}

func TestTheBytesOfALogThatWasTrimmedWhollyLeaveTheDisk(t *testing.T) {
	withQuietLog(t, map[string]string{"retention.ms": "-1"}, func(t *testing.T, q quietLog) {
		q.put("key", []byte("secret"))
		if err := q.AdvanceLogStart(1); err != nil {
			t.Fatal(err)
		}
		q.wait(time.Minute)
		q.expect("secret", false)
	})
}
