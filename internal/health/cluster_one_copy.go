package health

import (
	"slices"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
)

// replicaIsOut has the kinds of finding that say why a node's replicas are not in sync.
var replicaIsOut = []finding.Kind{
	finding.Down, finding.SteppedAside, finding.CatchingUp, finding.Repairing, finding.Copying,
}

// withShortISRs adds to the findings about replicas that are out of sync what that means for acks=all.
func (c *Cluster) withShortISRs(found []finding.Raised) []finding.Raised {
	c.nameTopics(found, "Meanwhile acks=all is acknowledged with one copy", func(p *Partition, r *report.Node) bool {
		return len(p.ISR) == 1 && slices.Contains(r.OneCopy, p.Topic)
	})
	c.nameTopics(found, "Below min.insync.replicas, acks=all is refused", func(p *Partition, r *report.Node) bool {
		return slices.Contains(r.BelowMinISR, p.Topic)
	})
	return found
}

// nameTopics ends a sentence with the topics that it applies to by their leaders' reports, and adds it to one finding
// about each node whose replica is out of sync there.
func (c *Cluster) nameTopics(found []finding.Raised, sentence string, applies func(*Partition, *report.Node) bool) {
	topics := map[int32][]string{} // by the node of a replica that is out of sync
	for i := range c.Partitions {
		p := &c.Partitions[i]
		leader := c.broker(p.Leader)
		if leader == nil || leader.Report == nil || !applies(p, leader.Report) {
			continue
		}
		for _, id := range p.Replicas {
			if !slices.Contains(p.ISR, id) {
				topics[id] = append(topics[id], p.Topic)
			}
		}
	}
	for i := range found {
		f := &found[i]
		if names := topics[f.Node]; len(names) > 0 && slices.Contains(replicaIsOut, f.Kind) {
			f.Fact += ". " + sentence + " in " + phrase.Abbreviate(slices.Compact(names))
			delete(topics, f.Node)
		}
	}
}
