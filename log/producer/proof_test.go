package producer

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

// A marker ends what was checked for the transaction before it, and not what is checked for the next one: with an epoch for every transaction the coordinator answers that when the marker is written.
func TestAMarkerEndsTheChecksOfItsTransaction(t *testing.T) {
	for name, c := range map[string]struct {
		version int16
		epoch   protocol.ProducerEpoch // of the marker, and of the batch
		want    error
	}{
		"one epoch for all": {0, 0, kerr.InvalidTxnState},
		"an epoch for each": {2, 1, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var s State
			h := in(transactional, data(c.epoch, 0, 1))
			guard := s.StartVerification(h, 0)
			marker := in(control|transactional, data(c.epoch, -1, 1))
			s.AppliedMarker(marker, batch.Marker{}, 0)
			s.MarkerWritten(marker.ProducerID, marker.ProducerEpoch, c.version)
			if _, _, err := s.Check(h, Proof{Needed: true, Guard: guard}); !errors.Is(err, c.want) {
				t.Errorf("error %v, want %v", err, c.want)
			}
		})
	}
}
