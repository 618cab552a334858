package clusteradmin

import (
	"slices"
	"testing"

	"ottla/protocol"
)

func TestTheWaitsOfANodeAreExplained(t *testing.T) {
	advancing := protocol.PlannedWork{Kind: protocol.WorkDrain, Node: 2, Count: 1, Partitions: []string{"t-1"}}
	reason := []string{"t" + decommissionReason}
	for node, want := range map[int32][]string{1: reason, AnyNode: reason, 2: nil} {
		got, err := ExplainWaits(t.Context(), busyController{decommissionWaits, advancing}, node)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("node %d: got %q, %v; want %q", node, got, err, want)
		}
	}
}
