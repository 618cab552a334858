package quorum

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/protocol"
)

// describePlannedWork adds protocol.PlannedWorkTag to resp while there is any such work.
func (q *Machine) describePlannedWork(resp *kmsg.DescribeQuorumResponse, g *roster, rebuilds []protocol.Rebuild) {
	if !q.o.AutoManage {
		return
	}
	work := slices.Concat(decide.PlannedWork(q.env(), q.speculative, q.pacing(rebuilds)),
		g.awaitedVoters(q.wantedVoters()), q.awaitedLeaders(), q.awaitedBalance())
	if len(work) == 0 {
		return
	}
	value, err := json.Marshal(work)
	if err != nil {
		q.o.Logger.Error("cannot describe the planned work", "error", err)
		return
	}
	resp.UnknownTags.Set(protocol.PlannedWorkTag, value)
}

func (q *Machine) pacing(rebuilds []protocol.Rebuild) decide.Pacing {
	p := decide.Pacing{Starting: map[protocol.BrokerID]time.Duration{}, Copies: maxCopies}
	for _, b := range q.speculative.Brokers() {
		if p.Starting[b.ID], _ = q.warmUpLeft(b.ID); !q.hasSpace(b.ID) {
			p.Full = append(p.Full, b.ID)
		}
	}
	for _, r := range rebuilds {
		if r.State == protocol.RebuildRunning {
			p.Rebuilding = append(p.Rebuilding, r.Broker)
		}
	}
	return p
}

// waiting returns work that concerns no partitions in particular.
func waiting(kind string, left time.Duration, format string, args ...any) protocol.PlannedWork {
	return protocol.PlannedWork{
		Kind: kind, Node: -1, Waiting: true, Reason: fmt.Sprintf(format, args...), WaitMs: max(left, 0).Milliseconds(),
	}
}

// awaitedVoters names the controllers that keep the quorum from growing to want voters.
func (g *roster) awaitedVoters(want int) (work []protocol.PlannedWork) {
	if voters := len(g.voters()); voters+voterStep(voters) > min(want, len(g.controllers)) {
		return nil
	}
	for _, c := range g.controllers {
		switch m := g.member(c.RaftID); {
		case m == nil || m.Role != Learner || g.promotable(m):
		case !m.Active || m.Silent > promotableSilence:
			work = append(work, waiting(protocol.WorkVoters, 0,
				"node %d, which is to become a voter, does not answer; start it, or unregister it", c.ID))
		default:
			work = append(work, waiting(protocol.WorkVoters, 0,
				"node %d, which is to become a voter, is still copying the metadata log", c.ID))
		}
	}
	return work
}

// awaitedLeaders explains the leaderships that stay away from their preferred replicas for longer than
// the few seconds after a restart.
func (q *Machine) awaitedLeaders() (work []protocol.PlannedWork) {
	settings := q.settings(q.speculative)
	if !settings.Bool("auto.leader.rebalance.enable") {
		return nil
	}
	for _, b := range q.speculative.Brokers() {
		switch first, all := q.warmUpLeft(b.ID); {
		case !b.Active(), b.Unfit != nil:
		case !q.hasSpace(b.ID):
			if q.displaced(func(_ string, preferred protocol.BrokerID) bool { return preferred == b.ID }) {
				work = append(work,
					waiting(protocol.WorkLeaders, 0, "the disk of node %d is full; free some space", b.ID))
			}
		case all > first:
			work = append(work, waiting(protocol.WorkLeaders, all,
				"node %d has failed again soon after its return, and must stay up for longer", b.ID))
		}
	}
	left := q.placement.gone.Add(coordinatorDelay).Sub(q.now)
	internal := func(topic string, _ protocol.BrokerID) bool { return protocol.IsInternal(topic) }
	if left > 0 && q.displaced(internal) {
		work = append(work, waiting(protocol.WorkLeaders, left,
			"those of internal topics stay until no broker has left for five minutes, so that coordinators move less"))
	}
	return work
}

// displaced reports whether a matching partition has a preferred replica that is in sync and does not lead.
func (q *Machine) displaced(matches func(topic string, preferred protocol.BrokerID) bool) bool {
	for t := range q.speculative.Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if first := p.Replicas[0]; p.Leader != first && slices.Contains(p.ISR, first) && matches(t.Name, first) {
				return true
			}
		}
	}
	return false
}

// awaitedBalance explains load that was uneven at the last review, and that nothing evens out yet.
func (q *Machine) awaitedBalance() []protocol.PlannedWork {
	d := q.placement.deferred
	left := d.until.Sub(q.now)
	switch {
	case left <= 0:
		return nil
	case d.pinned:
		return []protocol.PlannedWork{waiting(protocol.WorkBalance, left,
			"manually reassigned topics are pinned, and keep the load uneven; `ottla cluster balance` moves them")}
	case d.paused:
		return []protocol.PlannedWork{waiting(protocol.WorkBalance, left,
			"a manual reassignment has paused it, or an unfinished `ottla cluster balance`; that command ends the pause")}
	}
	return []protocol.PlannedWork{waiting(protocol.WorkBalance, left,
		"the load has not been uneven for long; `ottla cluster balance` starts at once")}
}
