package queue

import (
	"math"
	"testing"

	"ottla/group/share/state"
)

func TestWithoutADeliveryLimitTheCountStopsAtItsMaximum(t *testing.T) {
	settings := kafkaDefaults(func(s *Settings) { s.DeliveryLimit, s.NoDeliveryLimit = math.MaxInt16, true })
	stored := state.Stored{Finished: new(state.OffsetSet), Pending: []state.Range{{DeliveryCount: math.MaxInt16 - 1}}}
	m := New(stored, 0, settings, NewBudget(DefaultBudget))
	m.SetLog(startMs, 0, 1)
	for range 3 {
		got := m.Acquire(startMs, Request{Member: "a", MaxRecords: 1}, 0, []Batch{{}}, nil)
		if len(got) != 1 || got[0].DeliveryCount != math.MaxInt16 {
			t.Fatalf("acquired %+v", got)
		}
		m.ReleaseMember(startMs, "a")
	}
}
