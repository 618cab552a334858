package custody

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestAFollowerGivesUpItsRecordsOnlyInAnOutageThatHidesNoLostObject(t *testing.T) {
	outage, lost := context.DeadlineExceeded, &lostObject{err: bucket.ErrNotFound}
	for name, c := range map[string]struct {
		outcomes      []error // of the follower's checks
		othersSucceed bool
		restarts      bool
	}{
		"an outage":                  {outcomes: []error{outage}, restarts: true},
		"checks that hang":           {restarts: true},
		"a long queue":               {othersSucceed: true},
		"an error after a lost copy": {outcomes: []error{lost, outage}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				quiet := slog.New(slog.DiscardHandler)
				custodian, l := New(Options{Logger: quiet}), logWithARecord(t, quiet)
				if custodian.MayRestartFollower(l) {
					t.Fatal("the follower restarts before any check")
				}
				for _, err := range c.outcomes {
					custodian.noteDoubt(custodian.restarts[l], err)
				}
				time.Sleep(2 * restartPatience)
				if c.othersSucceed {
					custodian.noteAnswer()
				}
				if got := custodian.MayRestartFollower(l); got != c.restarts {
					t.Errorf("the follower restarts: %v, want %v", got, c.restarts)
				}
			})
		})
	}
}

func logWithARecord(t *testing.T, logger *slog.Logger) *log.Log {
	t.Helper()
	store, err := log.OpenStore(log.StoreOptions{FS: vfs.NewMem(), Dirs: []string{"d"}, Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	l, err := store.Open(protocol.TopicPartition{Topic: "t"}, protocol.TopicID{1}, log.DefaultConfig(), log.NopObserver{})
	if err != nil {
		t.Fatal(err)
	}
	builder := batch.NewBuilder()
	builder.Add(time.Now().UnixMilli(), nil, []byte("value"))
	if err := l.Append(builder.Build(nil), log.AppendOptions{}, &log.AppendInfo{}); err != nil {
		t.Fatal(err)
	}
	return l
}
