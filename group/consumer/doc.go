// Package consumer implements the consumer groups of KIP-848 for one shard of the group coordinator.
//
// The coordinator computes a target assignment for each group epoch. Every heartbeat then moves its
// member one step towards the target: first the member revokes what it must give up, and then it
// gets the new epoch and those of its new partitions that nobody holds.
//
// The package is a pure state machine. A decision reads the replayed state and returns records, and
// only Apply changes that state. Start reading at Groups.Heartbeat; ../DESIGN.md has the invariants.
package consumer
