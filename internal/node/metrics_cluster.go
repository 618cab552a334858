package node

import (
	"slices"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/meta/drain"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/replica"
)

func countPartitionStates(img *image.Image) map[string]int {
	var leaderless, under, reassigning int
	for t := range img.Live().Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if p.Leader == protocol.NoBroker {
				leaderless++
			}
			if len(p.ISR) < len(p.Replicas) {
				under++
			}
			if p.Reassignment != nil {
				reassigning++
			}
		}
	}
	return map[string]int{"leaderless": leaderless, "under_replicated": under, "reassigning": reassigning}
}

// countUnfinished counts the moves of rebuilds and of balancing as reassignments. A decommission
// counts as at least 1 while its broker is registered, so that an abandoned one raises the alert.
func countUnfinished(img *image.Image) map[string]int {
	counts := map[string]int{
		protocol.WorkGrowth: 0, protocol.WorkDecommission: 0, protocol.WorkDrain: 0, protocol.WorkReassignment: 0,
	}
	for _, w := range decide.PlannedWork(decide.Env{}, img, decide.Pacing{}) {
		if _, own := counts[w.Kind]; !own {
			w.Kind = protocol.WorkReassignment
		}
		counts[w.Kind] += w.Count
	}
	marked := drain.Decommissioned(config.Values{DynamicDefault: img.Config(config.Broker, "")})
	for _, b := range img.Brokers() {
		if slices.Contains(marked, b.ID) {
			counts[protocol.WorkDecommission] = max(counts[protocol.WorkDecommission], 1)
		}
	}
	return counts
}

func copyLag(broker protocol.BrokerID, t *image.Topic, partition int32, replicas *replica.Manager) (lag int64) {
	state := &t.Partitions[partition]
	for at, id := range state.Replicas {
		if state.Leader != broker || state.Directories[at] != image.Copying {
			continue
		}
		// An error means that the leadership has moved, and the new leader counts the partition.
		if p, err := replicas.Leader(t.ID, partition); err == nil {
			lag += p.ReplicaLag(id)
		}
	}
	return lag
}
