package quorum

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/placement"
	"ottla/protocol"
)

// While every partition is being copied there is nothing to move. The round goes on when the copies are
// done, and does not wait for another minute.
func TestARoundOfBalancingOutlastsItsCopies(t *testing.T) {
	a := newArranged(t, 31)
	for id := range protocol.BrokerID(6) {
		a.serve(id + 1)
	}
	a.place("t", 6, 1, 2, 3)
	a.run(int((patience + 15*time.Second) / tick)) // no follower catches up
	if copied := a.held(4) + a.held(5) + a.held(6); copied != 6 {
		t.Fatalf("%d replicas are being copied, want one of each partition", copied)
	}
	a.pass(10*time.Second, nil)
	for id := range protocol.BrokerID(6) {
		if n := a.held(id + 1); n != 3 {
			t.Errorf("broker %d has %d of 18 replicas", id+1, n)
		}
	}
}

// Every replica that reaches the new broker is then reported as very large, so that it seems better to
// move it back. It stays for the rest of the round.
func TestARoundOfBalancingMovesNoReplicaTwice(t *testing.T) {
	a := newArrangedWith(t, 32, time.Hour)
	a.serve(1)
	a.serve(2)
	a.place("t", 40, 1)
	var arrived []int
	a.pass(patience+30*time.Second, func() {
		var loads []decide.PartitionLoad
		for n, p := range a.partitions("t") {
			switch here := slices.Equal(p.Replicas, []protocol.BrokerID{2}); {
			case here && !slices.Contains(arrived, n):
				arrived = append(arrived, n)
				l := decide.PartitionLoad{Load: decide.Load{Size: placement.Step(1 << 30)}}
				l.ID, l.Partition = a.leader().shown.Topic("t").ID, int32(n)
				loads = append(loads, l)
			case !here && slices.Contains(arrived, n):
				t.Fatalf("partition %d was moved to broker 2 and is on %v", n, p.Replicas)
			}
		}
		if len(loads) > 0 {
			req := kmsg.NewPtrBrokerHeartbeatRequest()
			req.BrokerID, req.BrokerEpoch = 2, int64(a.epochs[2])
			decide.TellLoads(req, 1<<50, loads)
			a.request(req)
		}
	})
	if len(arrived) < maxCopies {
		t.Errorf("%d replicas were moved", len(arrived))
	}
}
