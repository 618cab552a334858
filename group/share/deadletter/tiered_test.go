package deadletter

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
)

func TestLettersWaitForTieredStorageAndKeepTheirCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.store(0, [][]byte{[]byte("one")})
		b.store(1, [][]byte{[]byte("two")})
		loaded := make(chan struct{})
		var failure error = &log.PendingError{Ready: loaded}
		b.unreadable = func(at protocol.Offset) error {
			b.mu.Lock()
			defer b.mu.Unlock()
			if at == 0 {
				return nil
			}
			return failure
		}
		result := b.write(t.Context(), rejected(0, 1))
		time.Sleep(time.Minute)
		b.change(func() {
			if len(b.letters) != 1 || len(b.writer.slots) != 0 || b.writer.Stalled(key) != "" {
				t.Errorf("while loading: letters %q, %d slots, stalled %q", b.letters, len(b.writer.slots),
					b.writer.Stalled(key))
			}
			failure = protocol.Errorf(kerr.KafkaStorageError, "the store is down")
		})
		close(loaded)
		time.Sleep(time.Minute)
		if reason := b.writer.Stalled(key); !strings.Contains(reason, "the store is down") {
			t.Errorf("stalled: %q", reason)
		}
		b.change(func() { failure = nil })
		if err := <-result; err != nil || len(b.letters) != 2 || !strings.HasPrefix(b.letters[1], "k:two(3)") {
			t.Errorf("error %v, letters %q", err, b.letters)
		}
	})
}
