package placement

import (
	"slices"

	"ottla/protocol"
)

// Lead is a partition that had better be led by another of its replicas.
type Lead struct {
	Partition int // of the list
	From, To  protocol.BrokerID
}

// Of is the partition's replicas with the new preferred leader first.
func (l Lead) Of(replicas []protocol.BrokerID) []protocol.BrokerID {
	at := slices.Index(replicas, l.To)
	out := slices.Delete(slices.Clone(replicas), at, at+1)
	return slices.Insert(out, 0, l.To)
}

// Leaders says which partitions had better have another preferred leader, no more than so many: those of brokers that are to lead nothing, and those of brokers that lead more than others. Each change brings the numbers of
// two brokers nearer to each other and passes neither, so none is ever taken back. Who is only out of service for a while keeps its partitions, and has them back then.
func Leaders(holders []Holder, held []Held, most int) (leads []Lead) {
	type state struct {
		takes, idle bool
		count       int
	}
	states, position := make([]state, 1+len(holders)), positionsOf(holders) // the first is for unknown brokers
	stateOf := func(id protocol.BrokerID) *state { return &states[1+position.of(id)] }
	takers, total := 0, 0
	for _, h := range holders {
		s := stateOf(h.ID)
		s.takes, s.idle = h.takes() && !h.Idle, h.Idle || h.Leaving
		if s.takes {
			takers++
		}
	}
	for n := range held {
		if first := stateOf(held[n].Replicas[0]); first.takes {
			first.count++
			total++
		}
	}
	slack := 1 // what two may differ by
	if takers > 0 {
		slack = max(slack, int(even*float64(total)/float64(takers)))
	}
	for n := range held {
		if len(leads) == most {
			break
		}
		p := &held[n]
		from := stateOf(p.Replicas[0])
		if p.Fixed || p.Moving || !from.takes && !from.idle {
			continue
		}
		var to *state
		at := 0
		for i, id := range p.Replicas[1:] {
			if s := stateOf(id); s.takes && (to == nil || s.count < to.count) {
				to, at = s, i+1
			}
		}
		if to == nil || from.takes && from.count-to.count <= slack {
			continue
		}
		if from.takes {
			from.count--
		}
		to.count++
		leads = append(leads, Lead{Partition: n, From: p.Replicas[0], To: p.Replicas[at]})
	}
	return leads
}
