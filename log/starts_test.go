package log

import (
	"errors"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

func TestALogThatIsNotTieredNeverLooksTieredWhileItsStartMoves(t *testing.T) {
	const end = 200_000
	var s startOffsets
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for to := protocol.Offset(2); to <= end; to += 2 {
			s.raiseLog(to - 1)
			s.set(to, to)
		}
	})
	for from := s.log(); from < end; from = s.log() {
		if err := s.notLocal(from, end); s.split() || !errors.Is(err, kerr.OffsetOutOfRange) {
			t.Fatalf("the log looks tiered at offset %d: %v", from, err)
		}
	}
}
