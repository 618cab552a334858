package state

import (
	"slices"
	"testing"

	"ottla/protocol"
)

func TestForgottenRemovesOnlyOlderAvailableStates(t *testing.T) {
	older := Range{First: 0, Last: 1, DeliveryCount: 3}
	ended := Range{First: 2, Last: 2, DeliveryCount: 3, Lease: Leased, Revision: 4}
	newer := Range{First: 3, Last: 3, DeliveryCount: 1, Lease: Leased, Revision: 6}
	letter := Range{First: 4, Last: 4, State: Archiving}
	forget := Range{First: 1, Last: 9, Lease: Forgotten, Revision: 5}
	p := newProgress()
	p.apply(Update{StartOffset: protocol.NoOffset, Ranges: []Range{older, ended, newer, letter, forget}})
	got, _ := p.ranges(10)
	if want := []Range{older.between(0, 0), newer, letter}; !forget.valid() || !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
