package log

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// firstBatchOf is the first batch of an idempotent producer.
func firstBatchOf(id int) []byte {
	b := batch.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = protocol.ProducerID(id), 0, 0
	b.Add(nowMs(), nil, []byte("v"))
	return b.Build(nil)
}

func TestIdleProducersOfCrowdedLogsExpireEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := OpenStore(StoreOptions{FS: vfs.NewMem(), Dirs: []string{"d"}, Logger: quiet, MaxProducers: 20})
		if err != nil {
			t.Fatal(err)
		}
		logs := openLogs(t, s, 2, DefaultConfig())
		calm, crowded, next := logs[0], logs[1], 0
		write := func(l *Log, producers int) {
			for range producers {
				next++
				mustAppend(t, l, firstBatchOf(next), 0)
			}
		}
		expect := func(inCrowded int) {
			t.Helper()
			if s.Retain(); calm.producerCount() != 5 || crowded.producerCount() != inCrowded {
				t.Fatalf("%d and %d producers, want 5 and %d", calm.producerCount(), crowded.producerCount(), inCrowded)
			}
		}
		write(calm, 5)
		write(crowded, 15)
		time.Sleep(2 * time.Hour)
		expect(15)
		write(crowded, 12)
		time.Sleep(time.Hour)
		expect(12)
		write(crowded, 30)
		time.Sleep(4 * time.Minute)
		expect(30) // they may still retry
	})
}

func TestAFloodOfProducersDoesNotMakeARetryADuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		s, err := OpenStore(StoreOptions{
			FS: vfs.NewMem(), Dirs: []string{"d"}, Logger: slog.New(slog.NewTextHandler(&logged, nil)),
		})
		if err != nil {
			t.Fatal(err)
		}
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		mustAppend(t, l, firstBatchOf(0), 0)
		for id := 1; id < 100_000; id++ {
			l.producers.Applied(&batch.Header{ProducerID: protocol.ProducerID(id), BaseOffset: 1}, nowMs())
		}
		for range 3 { // a warning at the first and the third
			err := l.Append(firstBatchOf(100_000), AppendOptions{}, new(AppendInfo))
			if !errors.Is(err, kerr.ThrottlingQuotaExceeded) {
				t.Errorf("a new producer got %v", err)
			}
			time.Sleep(40 * time.Second)
		}
		if n := strings.Count(logged.String(), "refusing new producer ids"); n != 2 {
			t.Errorf("%d warnings, want 2:\n%s", n, logged.String())
		}
		if !mustAppend(t, l, firstBatchOf(0), 0).Duplicate {
			t.Error("the retry was written again")
		}
	})
}
