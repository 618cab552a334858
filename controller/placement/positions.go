package placement

import (
	"slices"

	"ottla/protocol"
)

// positions finds a broker in a list of holders. The planner asks for every replica, and a map would take most of
// its time. So a table serves the usual ids.
type positions struct {
	low  []int32
	high map[protocol.BrokerID]int32
}

func positionsOf(holders []Holder) positions {
	const lowIDs = 2048
	p := positions{low: slices.Repeat([]int32{-1}, lowIDs), high: map[protocol.BrokerID]int32{}}
	for i, h := range holders {
		if uint(h.ID) < lowIDs {
			p.low[h.ID] = int32(i)
		} else {
			p.high[h.ID] = int32(i)
		}
	}
	return p
}

// of returns -1 for a broker that is not in the list.
func (p *positions) of(id protocol.BrokerID) int32 {
	if uint(id) < uint(len(p.low)) {
		return p.low[id]
	}
	if i, known := p.high[id]; known {
		return i
	}
	return -1
}
