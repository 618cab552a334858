package node

import (
	"testing"

	"ottla/protocol"
)

// The id of the bootstrapping node is reserved before it registers, so no joining node can get it.
func TestTheBootstrappingNodeHasItsIDFromTheFirstRecord(t *testing.T) {
	n := mustStart(t, Config{Data: t.TempDir()})
	defer mustClose(t, n)
	directory, assigned := n.controller.Image().Assigned(n.id)
	if !assigned || directory != n.directory || n.id == protocol.NoBroker {
		t.Fatalf("node %d is assigned to %v", n.id, directory)
	}
}

func TestTheBrokerEpochSurvivesACleanShutdown(t *testing.T) {
	c := Config{Data: t.TempDir(), Properties: map[string]string{"ottla.durability": "memory"}}
	n := mustStart(t, c)
	epoch := n.member.Epoch()
	mustClose(t, n)
	n = mustStart(t, c)
	defer mustClose(t, n)
	if previous := n.store.Previous(); previous != epoch || epoch < 0 {
		t.Fatalf("the previous epoch is %d, want %d", previous, epoch)
	}
}
