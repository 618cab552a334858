// Package safestop decides whether a node may stop without costing the metadata quorum or a partition's
// min.insync.replicas. It does no I/O; see "Stopping when it is safe" in internal/node/DESIGN.md.
package safestop

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/protocol"
)

// State is what a node says about itself. Nodes exchange these values as one byte.
type State byte

// The states of a node.
const (
	Unreachable State = iota // it has not answered
	Unready                  // it is starting, has no contact with the quorum, or cannot write
	Running
	Waiting // it was asked to stop, and still serves
	Leaving // it stops, or is making sure that it may
)

// Patience is how long a silence must last to be more than an election or a slow answer.
const Patience = 15 * time.Second

// Peers has the state of every other node.
type Peers map[protocol.BrokerID]State

// AnyStays reports whether a node has answered that was not asked to stop.
func (p Peers) AnyStays() bool { return p.has(Running) || p.has(Unready) }

func (p Peers) has(s State) bool { return slices.Contains(slices.Collect(maps.Values(p)), s) }

// Partition is a partition. Its ISR is empty if it has no leader.
type Partition struct {
	Replicas, ISR []protocol.BrokerID
	MinISR        int
}

// View is what a node knows about its cluster.
type View struct {
	Self  protocol.BrokerID
	Peers Peers
	// Voters has NoBroker for a voter whose disk was lost. It is empty on a broker-only node.
	Voters         []protocol.BrokerID
	VotersChanging bool
	Partitions     []Partition
	// SteppedAside has the other nodes that are sick, each with its reason. The quorum does not count on SickVoters.
	SteppedAside map[protocol.BrokerID]string
	SickVoters   []protocol.BrokerID
	// Stale says that the active controller has not confirmed Voters and Partitions.
	Stale bool
	// WithoutQuorum is how long the views have been stale. Deserted is how long Peers.AnyStays has been false.
	WithoutQuorum, Deserted time.Duration
	// Dispensable is how long HoldsMinISR has been false.
	Dispensable time.Duration
}

// HoldsMinISR reports whether the node is in the ISR of a partition that cannot spare it.
func (v View) HoldsMinISR() bool {
	awaited := map[protocol.BrokerID]bool{}
	return slices.ContainsFunc(v.Partitions, func(p Partition) bool {
		return v.isNeeded(p.Replicas, p.ISR, max(p.MinISR, 1), awaited)
	})
}

// Decide returns whether the node may stop. why is empty if the stop is safe. Otherwise it says why the node
// waits, or why waiting cannot help.
func Decide(v View) (stop bool, why string) {
	cost := v.cost()
	switch {
	case len(v.Peers) == 0, cost == "" && !v.Stale && !v.VotersChanging:
		return true, ""
	case !v.Peers.AnyStays() && (!v.Peers.has(Unreachable) || v.Deserted >= Patience):
		return true, "all other nodes are stopping or unreachable"
	case v.WithoutQuorum >= Patience:
		return true, "the metadata quorum is lost already"
	case cost != "":
		return false, cost
	case v.Stale:
		return false, "the active controller does not answer"
	}
	return false, "the voters of the metadata quorum are changing"
}

// cost says what the stop would take away, or is empty.
func (v View) cost() string {
	var losses []string
	awaited := map[protocol.BrokerID]bool{}
	isSick := func(id protocol.BrokerID) bool { return slices.Contains(v.SickVoters, id) }
	if v.isNeeded(v.Voters, slices.DeleteFunc(slices.Clone(v.Voters), isSick), len(v.Voters)/2+1, awaited) {
		losses = append(losses, "the metadata quorum")
	}
	partitions := 0
	for _, p := range v.Partitions {
		isr := p.ISR
		if v.Dispensable < Patience && !slices.Contains(isr, v.Self) && slices.Contains(p.Replicas, v.Self) {
			isr = append(slices.Clone(isr), v.Self) // a node that was fenced for a moment is about to return
		}
		if v.isNeeded(p.Replicas, isr, max(p.MinISR, 1), awaited) {
			partitions++
		}
	}
	if partitions == 1 {
		losses = append(losses, "min.insync.replicas of 1 partition")
	} else if partitions > 1 {
		losses = append(losses, fmt.Sprintf("min.insync.replicas of %d partitions", partitions))
	}
	if len(losses) == 0 {
		return ""
	}
	var causes []string
	for _, id := range slices.Sorted(maps.Keys(awaited)) {
		causes = append(causes, v.describe(id))
	}
	return "stopping would cost " + strings.Join(losses, " and ") + ", because " + strings.Join(causes, " and ")
}

// isNeeded reports whether fewer than minimum of the members in sync would be left, and adds those that are
// missing to awaited. If none is missing, the members could never spare this node, and waiting cannot help.
func (v View) isNeeded(members, inSync []protocol.BrokerID, minimum int, awaited map[protocol.BrokerID]bool) bool {
	if !slices.Contains(inSync, v.Self) {
		return false
	}
	var missing []protocol.BrokerID
	for _, id := range members {
		serves := v.Peers[id] == Running || v.Peers[id] == Waiting
		if id != v.Self && (!serves || !slices.Contains(inSync, id)) {
			missing = append(missing, id)
		}
	}
	if left := len(members) - 1 - len(missing); left >= minimum {
		return false
	}
	for _, id := range missing {
		awaited[id] = true
	}
	return len(missing) > 0
}

func (v View) describe(id protocol.BrokerID) string {
	switch state := v.Peers[id]; {
	case id == protocol.NoBroker:
		return "a voter has lost its disk"
	case v.SteppedAside[id] != "" && state != Unreachable:
		return fmt.Sprintf("node %d has stepped aside: %s", id, v.SteppedAside[id])
	case state == Running || state == Waiting:
		return fmt.Sprintf("node %d is not in sync", id)
	case state == Unready:
		return fmt.Sprintf("node %d is not ready", id)
	case state == Leaving:
		return fmt.Sprintf("node %d is stopping", id)
	}
	return fmt.Sprintf("node %d does not answer", id)
}
