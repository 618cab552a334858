package deadletter

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/base/mem"
)

func TestLettersWaitForAHigherMemoryLimitAndKeepTheirCopies(t *testing.T) {
	const limitBytes = 64 << 20
	mem.SetLimit(limitBytes)
	defer mem.SetLimit(0)
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		large := bytes.Repeat([]byte("a"), limitBytes/7)
		b.store(0, [][]byte{[]byte("first"), large, []byte("last")})
		result := b.write(t.Context(), rejected(0, 2))
		time.Sleep(2 * time.Minute)
		if got := b.writer.Stalled(key); len(result) > 0 || !strings.Contains(got, mem.ErrTooLarge.Error()) {
			t.Fatalf("finished: %t, stalled by %q, want the memory limit", len(result) > 0, got)
		}
		b.expectMetric("ottla_queue_dead_letters_failing", 1)

		b.change(func() { mem.SetLimit(0) })
		b.expect(result,
			"k:first(5)"+position(0), fmt.Sprintf("k:aaaaa(%d)", len(large))+position(1), "k:last(4)"+position(2))
		b.expectMetric("ottla_queue_dead_letters_failing", 0)
	})
}
