package assign

import (
	"bytes"
	"cmp"
	"container/heap"
	"slices"

	"ottla/protocol"
)

// Uniform balances the number of partitions per member, and leaves partitions with their current
// owners where the balance allows. If all members have the same subscription, their counts differ by
// at most one, and no such assignment moves fewer partitions.
func Uniform(g Group) [][]Partition {
	p := newPlan(g)
	p.keepCurrent()
	switch {
	case len(g.Members) == 0:
	case p.homogeneous():
		p.fillQuotas()
	default:
		p.balanceByTopic()
	}
	return p.result()
}

func (p *plan) keepCurrent() {
	for m, member := range p.Members {
		topic, subscribed := 0, false
		for n, c := range member.Current {
			if n == 0 || c.Topic != member.Current[n-1].Topic {
				topic, subscribed = p.subscribed(&member, c.Topic)
			}
			if subscribed && c.Index >= 0 && c.Index < p.Topics[topic].Partitions && p.owners[topic][c.Index] == nobody {
				p.give(topic, int(c.Index), int32(m))
			}
		}
	}
}

func (p *plan) subscribed(m *Member, id protocol.TopicID) (topic int, ok bool) {
	at, ok := slices.BinarySearchFunc(m.Topics, id, func(t int, id protocol.TopicID) int {
		return bytes.Compare(p.Topics[t].ID[:], id[:])
	})
	if !ok {
		return 0, false
	}
	return m.Topics[at], true
}

// fillQuotas balances a homogeneous group. The larger quotas go to the members that have the most.
func (p *plan) fillQuotas() {
	order := p.allMembers()
	slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(p.load[b], p.load[a]) })
	total, quota := p.partitions(), make([]int, len(order))
	for rank, m := range order {
		if quota[m] = total / len(order); rank < total%len(order) {
			quota[m]++
		}
	}
	p.releaseExcess(quota)
	// Dealing the free partitions out in turns spreads each topic over many members.
	open := slices.DeleteFunc(order, func(m int32) bool { return p.load[m] == quota[m] })
	next := 0
	for t, owners := range p.owners {
		for n, owner := range owners {
			if owner != nobody {
				continue
			}
			next %= len(open)
			m := open[next]
			if p.give(t, n, m); p.load[m] < quota[m] {
				next++
			} else {
				open[next] = open[len(open)-1]
				open = open[:len(open)-1]
			}
		}
	}
}

// releaseExcess takes from each member what exceeds its quota, evenly over the member's partitions so
// that it does not end up with all of one topic.
func (p *plan) releaseExcess(quota []int) {
	had, credit := slices.Clone(p.load), make([]int, len(p.load))
	for t, owners := range p.owners {
		for n, m := range owners {
			if m == nobody || had[m] <= quota[m] {
				continue
			}
			if credit[m] += had[m] - quota[m]; credit[m] >= had[m] {
				credit[m] -= had[m]
				p.give(t, n, nobody)
			}
		}
	}
}

// maxPasses bounds the time for a heterogeneous group. Each pass improves the balance, and long
// chains of overlapping subscriptions are the only input that needs this many.
const maxPasses = 32

// balanceByTopic balances a heterogeneous group, until no partition could move to a subscriber that
// has at least two fewer than its owner.
func (p *plan) balanceByTopic() {
	subscribers := p.subscribers(p.allMembers())
	topics := make([]int, len(p.Topics))
	for t := range topics {
		topics[t] = t
	}
	// Topics with few subscribers leave the least choice, so they go first.
	slices.SortStableFunc(topics, func(a, b int) int { return cmp.Compare(len(subscribers[a]), len(subscribers[b])) })
	var takers, givers loadHeap
	for _, t := range topics {
		if !slices.Contains(p.owners[t], nobody) {
			continue
		}
		takers.reset(subscribers[t], p.load, 1)
		for n, owner := range p.owners[t] {
			if owner == nobody {
				p.give(t, n, takers.top())
				takers.shift()
			}
		}
	}
	// At first only members above the average give, because the others would have to take again.
	floor := (p.partitions() + len(p.Members) - 1) / len(p.Members)
	for range maxPasses {
		moved := false
		for _, t := range topics {
			moved = p.balanceTopic(t, subscribers[t], floor, &takers, &givers) || moved
		}
		if !moved && floor == 0 {
			return
		}
		floor = 0
	}
}

// balanceTopic moves partitions of one topic from its most loaded owners to its least loaded
// subscribers. Members with at most floor partitions give none.
func (p *plan) balanceTopic(t int, subscribers []int32, floor int, takers, givers *loadHeap) (moved bool) {
	least, most := p.load[subscribers[0]], 0
	for _, m := range subscribers {
		least = min(least, p.load[m])
	}
	for _, m := range p.owners[t] {
		most = max(most, p.load[m])
	}
	if most <= max(least+1, floor) {
		return false
	}
	held := map[int32][]int{}
	var owners []int32
	for n, m := range p.owners[t] {
		if held[m] == nil {
			owners = append(owners, m)
		}
		held[m] = append(held[m], n)
	}
	takers.reset(subscribers, p.load, 1)
	givers.reset(owners, p.load, -1)
	for givers.Len() > 0 {
		from, to := givers.top(), takers.top()
		if p.load[from] <= max(p.load[to]+1, floor) {
			break
		}
		last := len(held[from]) - 1
		p.give(t, held[from][last], to)
		moved = true
		takers.shift()
		if held[from] = held[from][:last]; last == 0 {
			heap.Pop(givers)
		} else {
			givers.shift()
		}
	}
	return moved
}

// loadHeap orders members by a key: their load, or its negation for the most loaded first.
type loadHeap []loadEntry

type loadEntry struct {
	key    int
	member int32
}

func (h *loadHeap) reset(members []int32, load []int, sign int) {
	*h = (*h)[:0]
	for _, m := range members {
		*h = append(*h, loadEntry{sign * load[m], m})
	}
	heap.Init(h)
}

func (h *loadHeap) top() int32 { return (*h)[0].member }

// shift notes that the top member took, or gave, one partition.
func (h *loadHeap) shift() {
	(*h)[0].key++
	heap.Fix(h, 0)
}

func (h *loadHeap) Len() int      { return len(*h) }
func (h *loadHeap) Swap(a, b int) { (*h)[a], (*h)[b] = (*h)[b], (*h)[a] }
func (h *loadHeap) Push(x any)    { *h = append(*h, x.(loadEntry)) }

func (h *loadHeap) Less(a, b int) bool {
	x, y := (*h)[a], (*h)[b]
	return x.key < y.key || x.key == y.key && x.member < y.member
}

func (h *loadHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
