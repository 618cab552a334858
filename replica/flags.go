package replica

import "sync/atomic"

// flags are facts about a replica that are changed under Partition.mu and read without it. They share a
// word, because a node may have very many partitions.
type flags struct{ bits atomic.Uint32 }

type flagBit uint32

const (
	inISR flagBit = 1 << iota
	// belowMinISR: the ISR is smaller than min.insync.replicas.
	belowMinISR
	// throttledCopy: a throttle applies to the copying of this replica.
	throttledCopy
	// ownRate: the throttle of this copy is the cluster's own, not an administrator's.
	ownRate
	// heldLeader: the leadership serves neither clients nor followers until tiered storage confirms it.
	heldLeader
	// completeLog: this process has seen the log hold every committed record, and so every record of the
	// bucket, and the replica has not been out of the ISR at an election since.
	completeLog
	// servesZone: the topic is diskless, so each follower may stand in for the leader in its zone.
	servesZone
	// fullISR: every assigned replica is in the ISR.
	fullISR
)

func (f *flags) has(bit flagBit) bool { return flagBit(f.bits.Load())&bit != 0 }

func (f *flags) set(bit flagBit, on bool) {
	if on {
		f.bits.Or(uint32(bit))
	} else {
		f.bits.And(^uint32(bit))
	}
}
