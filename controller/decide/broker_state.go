package decide

import (
	"ottla/controller/image"
	"ottla/protocol"
)

// brokerState is the set of causes for which a broker should not lead. It is 0 for a healthy broker. Each method says
// which of the causes count for one kind of decision.
type brokerState uint8

const (
	causeDrained  brokerState = 1 << iota // or decommissioned, by an operator
	causeDiskFull                         // known only where decision.hasSpace is set
	causeCutOff                           // from the object store, which other brokers can use
	causeUnfit                            // see move_leaders.go
)

// brokerState returns the causes that apply to a broker's replica of p, a partition of t. With a nil t and p, it
// returns all that apply to the broker. Internal topics have reserved space, so a full disk does not affect them.
func (d *decision) brokerState(id protocol.BrokerID, t *image.Topic, p *image.Partition) (s brokerState) {
	anyPartition := t == nil
	if d.drained(id) {
		s |= causeDrained
	}
	if d.hasSpace != nil && !d.hasSpace(id) && (anyPartition || !protocol.IsInternal(t.Name)) {
		s |= causeDiskFull
	}
	if d.view.CutOff(id) && (anyPartition || d.view.CutOffFor(t, id)) {
		s |= causeCutOff
	}
	if d.view.Unfit(id) != nil && (anyPartition || d.view.UnfitFor(p, id) != nil) {
		s |= causeUnfit
	}
	return s
}

func (s brokerState) has(causes brokerState) bool { return s&causes != 0 }

// shouldLead reports whether the broker keeps its leaderships, and is the first choice to take over others.
func (s brokerState) shouldLead() bool { return s == 0 }

// canTakeOver reports whether the broker could serve a leadership that another one gives up. A drained or unfit one
// can.
func (s brokerState) canTakeOver() bool { return !s.has(causeDiskFull | causeCutOff) }

// electedLast reports whether an election prefers other replicas. Elections go by the metadata, which has no full disks.
func (s brokerState) electedLast() bool { return s.has(causeDrained | causeCutOff | causeUnfit) }

// avoidedForReplicas reports whether new replicas should go to other brokers.
func (s brokerState) avoidedForReplicas() bool { return s.has(causeDrained | causeUnfit) }
