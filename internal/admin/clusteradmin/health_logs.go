package clusteradmin

import (
	"fmt"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/log"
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
func (l *layout) corruptReplicas() (findings []admin.Finding) {
	for _, b := range l.brokers {
		for _, r := range b.repairs() {
			if !r.Alone {
				continue
			}
			tp := protocol.TopicPartition{Topic: r.Topic, Partition: r.Partition}
			p := l.partition(tp)
			findings = append(findings, admin.Finding{
				Kind: admin.KindDamaged, Node: b.id, Partitions: []string{tp.String()},
				Message: corruptReplicaMessage(tp, b.id, r, p != nil && len(p.replicas) > 1),
			})
		}
	}
	return findings
}

func corruptReplicaMessage(tp protocol.TopicPartition, node int32, r handlers.Repair, replicated bool) string {
	if strings.HasPrefix(r.Why, log.ErrProducerStateLost.Error()) {
		return fmt.Sprintf("%s on node %d: %s. Its records are intact. This report ends at that time, or when "+
			"another replica is in sync to replace this one", tp, node, r.Why)
	}
	message := fmt.Sprintf("%s is corrupt on node %d, and no other replica is in sync to repair it from: %s. Its intact "+
		"records stay readable and it accepts writes, but queues stop at the corrupt ones. ", tp, node, r.Why)
	if r.Offline {
		message = fmt.Sprintf("%s is offline: its replica on node %d is corrupt, and no other replica is in sync: %s. "+
			"It serves no reads and no writes, and its files are unchanged. ", tp, node, r.Why)
	}
	switch {
	case replicated:
		return message + fmt.Sprintf("Start the nodes of its other replicas. If none gets in sync, continue from one "+
			"of them, which may lack the newest records: stop node %d, run kafka-leader-election.sh --election-type "+
			"unclean for the partition, and start the node again", node)
	case tp.Topic == protocol.CatalogTopic: // the controller refuses to delete it
		return message + "It has no other replica, and lists the objects of tiered topics: restore a backup, or build a " +
			"new cluster with `ottla cluster restore`, in which topics that are not tiered are empty unless " +
			"ottla.backup.enable is on"
	case tp.Topic == protocol.RegistryTopic: // likewise
		return message + "It has no other replica, and holds the schema registry: restore a backup. If the cluster has " +
			"an object store, `ottla cluster restore` builds a new one with the schemas and the tiered topics' records"
	case protocol.IsInternal(tp.Topic):
		return message + "It has no other replica: restore a backup, or delete the topic, which loses the state " +
			"in all its partitions; the cluster creates it again"
	case r.Offline:
		return message + "It has no other replica: restore a backup, or delete the topic and create it again"
	}
	return message + "It has no other replica: restore a backup, or give up the corrupt records and all earlier ones " +
		fmt.Sprintf("with `ottla topic trim %s --partition %d --before-offset OFFSET`", tp.Topic, tp.Partition)
}

// failedCompactions reports the replicas that the log cleaner has set aside after an error.
func (l *layout) failedCompactions(now time.Time) (findings []admin.Finding) {
	for _, b := range l.brokers {
		admin.EachReplica(b.logDirs, func(tp protocol.TopicPartition, replica *admin.ReplicaLog) {
			failure := handlers.Uncompacted(replica)
			if failure == nil {
				return
			}
			next := "is due now"
			if left := failure.Next.Sub(now); left > 0 {
				next = "is in " + admin.RoundedDuration(left)
			}
			findings = append(findings, admin.Finding{
				Kind: admin.KindUncompacted, Node: b.id, Partitions: []string{tp.String()},
				Message: fmt.Sprintf("compaction of %s on node %d has been failing for %s, so the log keeps growing: %v. "+
					"The next attempt %s", tp, b.id, admin.RoundedDuration(now.Sub(failure.Since)), failure.Err, next),
			})
		})
	}
	return findings
}
