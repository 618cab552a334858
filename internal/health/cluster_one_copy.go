package health

import (
	"slices"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
)

// replicaIsOut has the kinds of finding that say why a node's replicas are not in sync.
var replicaIsOut = []finding.Kind{
	finding.Down, finding.SteppedAside, finding.CatchingUp, finding.Repairing, finding.Copying,
}

// withOneCopy adds to the findings about replicas that are out of sync which topics have one copy meanwhile.
func (c *Cluster) withOneCopy(found []finding.Raised) []finding.Raised {
	topics := map[int32][]string{} // by the node of a replica that is out of sync
	for i := range c.Partitions {
		p := &c.Partitions[i]
		leader := c.broker(p.Leader)
		if len(p.ISR) != 1 || leader == nil || leader.Report == nil || !slices.Contains(leader.Report.OneCopy, p.Topic) {
			continue
		}
		for _, id := range p.Replicas {
			if id != p.Leader {
				topics[id] = append(topics[id], p.Topic)
			}
		}
	}
	for i := range found {
		f := &found[i]
		if names := topics[f.Node]; len(names) > 0 && slices.Contains(replicaIsOut, f.Kind) {
			f.Fact += ". Meanwhile acks=all is acknowledged with one copy in " + phrase.Abbreviate(slices.Compact(names))
			delete(topics, f.Node)
		}
	}
	return found
}
