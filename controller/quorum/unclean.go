package quorum

import (
	"slices"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
)

// noteOffline schedules a search for unclean elections if a change may have made one possible.
func (q *Machine) noteOffline(d *image.Delta) {
	offline := func(t *image.Topic) bool {
		return t != nil && slices.ContainsFunc(t.Partitions, func(p image.Partition) bool {
			return p.Leader == protocol.NoBroker
		})
	}
	q.uncleanDue = q.uncleanDue || len(d.Brokers) > 0 ||
		slices.ContainsFunc(d.Topics, func(c image.TopicChange) bool { return offline(c.New) }) ||
		slices.ContainsFunc(d.Configs, func(c image.ConfigChange) bool {
			return c.Scope == config.Broker || offline(q.committed.Topic(c.Name))
		})
}

// electUnclean elects leaders for offline partitions where unclean.leader.election.enable allows it.
// Expired sessions are fenced first, so that a broker known to be dead is not elected.
func (q *Machine) electUnclean() {
	if !q.uncleanDue || !q.mayDecide() || !q.mayPropose() || len(q.sessions.fence) > 0 || q.overBudget() {
		return
	}
	q.uncleanDue = false
	records, elections := decide.ElectUnclean(q.env(), q.speculative)
	if len(records) == 0 {
		return
	}
	if err := q.proposeAll(pending{}, records, true); err != nil {
		q.o.Logger.Warn("failed to propose unclean leader elections", "error", err)
		return
	}
	q.o.Metrics.uncleanElections.Add(float64(len(elections)))
	for _, e := range elections {
		q.o.Logger.Warn("unclean leader election: acknowledged records may be lost",
			"partition", e.Partition.String(), "leader", e.Leader)
	}
}
