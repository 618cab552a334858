package node

import (
	"errors"
	"testing"
	"testing/synctest"

	"ottla/internal/meta/lease"
)

func TestPushLeasesNothingWhileTheGateRefusesWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leases := pushLeases{gate: &gate{}}
		if records, err := leases.Lease(t.Context(), lease.Demand{}); len(records) > 0 || err != nil {
			t.Errorf("a starting node: %v, %v", records, err)
		}
		leases.gate.superseded.Store(true)
		if _, err := leases.Lease(t.Context(), lease.Demand{}); !errors.Is(err, errReplaced) {
			t.Errorf("a replaced cluster: %v", err)
		}
	})
}
