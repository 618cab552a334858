package queue

import (
	"errors"
	"testing"
	"testing/synctest"

	"ottla/internal/feature"
	"ottla/internal/meta/lease"
)

func TestPushLeasesNothingWhileTheGateRefusesWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusal := feature.ErrWritesHeld
		leases := pushLeases{checkWrite: func() error { return refusal }}
		if records, err := leases.Lease(t.Context(), lease.Demand{}); len(records) > 0 || err != nil {
			t.Errorf("a starting node: %v, %v", records, err)
		}
		refusal = feature.ErrReplaced
		if _, err := leases.Lease(t.Context(), lease.Demand{}); !errors.Is(err, feature.ErrReplaced) {
			t.Errorf("a replaced cluster: %v", err)
		}
	})
}
