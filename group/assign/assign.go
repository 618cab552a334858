// Package assign has the server-side assignors of consumer groups (KIP-848), as pure functions.
//
// An assignor gives every partition of every subscribed topic to exactly one of the topic's
// subscribers. Equal input gives equal output. Like Kafka 4.4's assignors, these ignore racks.
package assign

import (
	"bytes"
	"cmp"
	"slices"

	"ottla/protocol"
)

// Assignor returns the partitions of each member, in the order of Group.Members and sorted by Compare.
type Assignor func(Group) [][]Partition

// Group is an assignor's input.
type Group struct {
	Topics  []Topic  // sorted by id; each has at least one subscriber
	Members []Member // sorted by id
}

// Topic is a topic that exists.
type Topic struct {
	ID         protocol.TopicID
	Partitions int32
}

// Member is a member's subscription and its previous target assignment.
type Member struct {
	ID, Instance string // Instance is empty for a dynamic member
	Topics       []int  // ascending indexes into Group.Topics
	// Current may hold partitions that do not exist, that the member does not subscribe to, or that
	// an earlier member has too. They are ignored.
	Current []Partition
}

// Partition identifies a partition.
type Partition struct {
	Topic protocol.TopicID
	Index int32
}

// Compare orders partitions by topic id and index.
func Compare(a, b Partition) int {
	if a.Topic == b.Topic {
		return cmp.Compare(a.Index, b.Index)
	}
	return bytes.Compare(a.Topic[:], b.Topic[:])
}

// ByTopic yields the partition indexes of each topic in a sorted list.
func ByTopic(list []Partition) func(yield func(protocol.TopicID, []int32) bool) {
	return func(yield func(protocol.TopicID, []int32) bool) {
		indexes := make([]int32, len(list))
		for start, n := 0, 0; n < len(list); n++ {
			indexes[n] = list[n].Index
			if end := n + 1; end == len(list) || list[end].Topic != list[n].Topic {
				if !yield(list[n].Topic, indexes[start:end:end]) {
					return
				}
				start = end
			}
		}
	}
}

// nobody is the owner of an unassigned partition.
const nobody = -1

// plan is an assignment in progress. Members and topics are indexes into the Group's slices.
type plan struct {
	Group
	owners [][]int32 // by topic and partition
	load   []int     // partitions per member
}

func newPlan(g Group) *plan {
	p := &plan{Group: g, owners: make([][]int32, len(g.Topics)), load: make([]int, len(g.Members))}
	all := make([]int32, p.partitions())
	for n := range all {
		all[n] = nobody
	}
	for t, topic := range g.Topics {
		p.owners[t], all = all[:topic.Partitions], all[topic.Partitions:]
	}
	return p
}

func (p *plan) partitions() (total int) {
	for _, t := range p.Topics {
		total += int(t.Partitions)
	}
	return total
}

// give moves a partition to a member, or to nobody.
func (p *plan) give(topic, partition int, to int32) {
	if from := p.owners[topic][partition]; from != nobody {
		p.load[from]--
	}
	if p.owners[topic][partition] = to; to != nobody {
		p.load[to]++
	}
}

// subscribers lists the members of each topic, in the given order of members.
func (p *plan) subscribers(order []int32) [][]int32 {
	lists := make([][]int32, len(p.Topics))
	if p.homogeneous() {
		for t := range lists {
			lists[t] = order
		}
		return lists
	}
	for _, m := range order {
		for _, t := range p.Members[m].Topics {
			lists[t] = append(lists[t], m)
		}
	}
	return lists
}

// homogeneous reports whether every member subscribes to every topic.
func (p *plan) homogeneous() bool {
	return !slices.ContainsFunc(p.Members, func(m Member) bool { return len(m.Topics) != len(p.Topics) })
}

func (p *plan) allMembers() []int32 {
	order := make([]int32, len(p.Members))
	for m := range order {
		order[m] = int32(m)
	}
	return order
}

func (p *plan) result() [][]Partition {
	out := make([][]Partition, len(p.Members))
	all := make([]Partition, p.partitions())
	for m, n := range p.load {
		out[m], all = all[:0:n], all[n:]
	}
	for t, owners := range p.owners {
		for n, m := range owners {
			out[m] = append(out[m], Partition{p.Topics[t].ID, int32(n)})
		}
	}
	return out
}
