package health

import (
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/base/remedy"
	"ottla/internal/meta/finding"
	"ottla/log"
	"ottla/protocol"
)

// Repair is a replica that is corrupt or unreadable.
type Repair struct {
	protocol.TopicPartition
	Alone      bool // no other replica is in sync
	Replicated bool // the partition has another replica
	Offline    bool // it serves no reads and no writes
	// RecordsIntact says that it has lost only its state of producers.
	RecordsIntact bool
	Why           string
}

// OfRepairs reports the corrupt replicas of a broker that have no in-sync replica to be repaired from.
func OfRepairs(node int32, repairs []Repair) (found []finding.Raised) {
	for _, r := range repairs {
		if r.Alone {
			found = append(found, corruptReplica(node, r).On(r.String()))
		}
	}
	return found
}

func corruptReplica(node int32, r Repair) finding.Raised {
	tp := r.TopicPartition
	if r.RecordsIntact {
		return finding.Damaged.At(node, "%s on node %d: %s. Its records are intact", tp, node, r.Why).
			Advise("This report ends at that time, or when another replica is in sync to replace this one")
	}
	f := finding.Damaged.At(node, "%s is corrupt on node %d, and no other replica is in sync to repair it from: %s. "+
		"Its intact records stay readable and it accepts writes, but queues stop at the corrupt ones", tp, node, r.Why)
	if r.Offline {
		f = finding.Damaged.At(node, "%s is offline: its replica on node %d is corrupt, and no other replica is in "+
			"sync: %s. It serves no reads and no writes, and its files are unchanged", tp, node, r.Why)
	}
	switch {
	case r.Replicated:
		return f.Advise("Start the nodes of its other replicas. If none gets in sync, continue from one of them, which "+
			"may lack the newest records: stop node %d, run kafka-leader-election.sh --election-type unclean for the "+
			"partition, and start the node again", node)
	case tp.Topic == protocol.CatalogTopic: // the controller refuses to delete it
		return f.Advise("It has no other replica, and lists the objects of tiered topics: restore a backup, or build a " +
			"new cluster with `ottla cluster restore`, in which topics that are not tiered are empty unless " +
			"ottla.backup.enable is on")
	case tp.Topic == protocol.RegistryTopic: // likewise
		return f.Advise("It has no other replica, and holds the schema registry: restore a backup. If the cluster has " +
			"an object store, `ottla cluster restore` builds a new one with the schemas and the tiered topics' records")
	case protocol.IsInternal(tp.Topic):
		return f.Advise("It has no other replica: restore a backup, or delete the topic, which loses the state in all " +
			"its partitions; the cluster creates it again")
	case r.Offline:
		return f.Advise("It has no other replica: restore a backup, or delete the topic and create it again")
	}
	return f.Advise("It has no other replica: restore a backup, or give up the corrupt records and all earlier ones "+
		"with %s", remedy.Trim.On(tp.Topic, tp.Partition))
}

// Uncompacted reports a replica that the log cleaner has set aside after an error.
func Uncompacted(node int32, tp protocol.TopicPartition, failure *log.Uncompacted, now time.Time) finding.Raised {
	next := "is due now"
	if left := failure.Next.Sub(now); left > 0 {
		next = "is in " + phrase.RoundedDuration(left)
	}
	return finding.Uncompacted.At(node, "compaction of %s on node %d has been failing for %s, so the log keeps "+
		"growing: %v", tp, node, phrase.RoundedDuration(now.Sub(failure.Since)), failure.Err).
		On(tp.String()).Advise("The next attempt %s", next)
}
