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

func countBrokerStates(img *image.Image) map[string]int {
	var active, fenced int
	for _, b := range img.Brokers() {
		if b.Fenced {
			fenced++
		} else {
			active++
		}
	}
	return map[string]int{"active": active, "fenced": fenced}
}

// countLedPartitions counts the partitions that a broker leads, in total and by state.
func countLedPartitions(img *image.Image, broker protocol.BrokerID) (int, map[string]int) {
	var led, under, underMin, atMin, reassigning, notPreferred int
	for t := range img.Live().Topics() {
		configured := img.ConfiguredMinISR(t.Name)
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if p.Leader != broker {
				continue
			}
			led++
			factor := len(p.Replicas)
			if p.Reassignment != nil {
				reassigning++
				factor -= len(p.Reassignment.Adding) // as in Kafka, new replicas do not make it under-replicated
			}
			if len(p.ISR) < factor {
				under++
			}
			switch minISR := p.MinISR(configured); {
			case len(p.ISR) < minISR:
				underMin++
			case len(p.ISR) == minISR:
				atMin++
			}
			if p.Replicas[0] != broker {
				notPreferred++
			}
		}
	}
	return led, map[string]int{
		"under_replicated": under, "under_min_isr": underMin, "at_min_isr": atMin,
		"reassigning": reassigning, "not_preferred": notPreferred,
	}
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
