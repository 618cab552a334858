package tier

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/protocol"
)

func TestAFollowerUsesNoOutdatedExcerpt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		entry, loads := catalog.Entry{End: 10, Ranges: []object.Range{{Next: 10}}}, 0
		var outage error
		r := NewFollowerReader(FollowerOptions{
			DeleteDelay: func() time.Duration { return time.Minute },
			Excerpt: func(context.Context, protocol.TopicIDPartition, protocol.Offset) (catalog.Entry, error) {
				loads++
				return entry, outage
			},
		})
		defer r.Close()
		expect := func(from, cleaned protocol.Offset, wantLoads int, want error) {
			t.Helper()
			_, err := r.find(protocol.TopicIDPartition{}, from, cleaned)
			if pending, ok := errors.AsType[*log.PendingError](err); ok {
				<-pending.Ready
				_, err = r.find(protocol.TopicIDPartition{}, from, cleaned)
			}
			if synctest.Wait(); !errors.Is(err, want) || loads != wantLoads {
				t.Fatalf("%v after %d loads, want %v after %d", err, loads, want, wantLoads)
			}
			time.Sleep(minExcerptAge)
		}
		expect(0, 0, 1, nil)
		expect(10, 0, 2, kerr.KafkaStorageError)
		expect(0, 5, 3, kerr.KafkaStorageError) // a deposed leader of the catalog has answered
		entry.Cleaned = 5
		expect(0, 5, 4, nil)
		outage = errors.New("no leader")
		expect(9, 5, 4, nil)
		time.Sleep(30 * time.Second)
		expect(9, 5, 5, kerr.KafkaStorageError)
	})
}
