package admin

import (
	"fmt"
	"time"

	"ottla/protocol"
	"ottla/protocol/handlers"
)

// repairs returns the corrupt or unreadable replicas that the broker has reported to readLogDirs.
func (b *brokerState) repairs() []handlers.Repair {
	if b.logDirs == nil {
		return nil
	}
	return handlers.Repairs(b.logDirs)
}

// corruptReplicas reports the corrupt replicas that have no in-sync replica to be repaired from.
func (l *layout) corruptReplicas() (findings []Finding) {
	for _, b := range l.brokers {
		for _, r := range b.repairs() {
			if !r.Alone {
				continue
			}
			name := protocol.TopicPartition{Topic: r.Topic, Partition: r.Partition}.String()
			findings = append(findings, Finding{
				Kind: KindDamaged, Node: b.id, Partitions: []string{name},
				Message: fmt.Sprintf("%s is corrupt on node %d, and no other replica is in sync to repair it from: %s. "+
					"Its intact records stay readable and it accepts writes. It is repaired once another replica "+
					"is in sync; a topic with a single replica cannot be repaired", name, b.id, r.Why),
			})
		}
	}
	return findings
}

// failedCompactions reports the replicas that the log cleaner has set aside after an error.
func (l *layout) failedCompactions(now time.Time) (findings []Finding) {
	for _, b := range l.brokers {
		b.eachReplica(func(tp protocol.TopicPartition, replica *replicaLog) {
			failure := handlers.Uncompacted(replica)
			if failure == nil {
				return
			}
			next := "is due now"
			if left := failure.Next.Sub(now); left > 0 {
				next = "is in " + roundedDuration(left)
			}
			findings = append(findings, Finding{
				Kind: KindUncompacted, Node: b.id, Partitions: []string{tp.String()},
				Message: fmt.Sprintf("compaction of %s on node %d has been failing for %s, so the log keeps growing: %v. "+
					"The next attempt %s", tp, b.id, roundedDuration(now.Sub(failure.Since)), failure.Err, next),
			})
		})
	}
	return findings
}
