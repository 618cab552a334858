package share

import (
	"slices"

	"ottla/group/assign"
)

// assignorName is the only assignor. It behaves like Kafka's of that name.
const assignorName = "simple"

// candidate is a member as the assignor sees it.
type candidate struct {
	id      string
	epoch   int32              // the last that it was told; a member that is behind may have died
	topics  []string           // sorted
	current []assign.Partition // its previous target
	target  []assign.Partition // the result, sorted
}

// assignSimply gives every member a target. partitions has the assignable partitions of each topic.
//
// If all members have the same subscription, the partitions of all topics are spread together.
// Otherwise each topic is spread over its subscribers.
func assignSimply(members []*candidate, topics []string, partitions map[string][]assign.Partition) {
	differs := func(m *candidate) bool { return !slices.Equal(m.topics, members[0].topics) }
	if !slices.ContainsFunc(members, differs) {
		var all []assign.Partition
		for _, topic := range topics {
			all = append(all, partitions[topic]...)
		}
		slices.SortFunc(all, assign.Compare)
		spread(members, all)
	} else {
		for _, topic := range topics {
			spread(slices.DeleteFunc(slices.Clone(members), func(m *candidate) bool {
				_, subscribed := slices.BinarySearch(m.topics, topic)
				return !subscribed
			}), partitions[topic])
		}
	}
	for _, m := range members {
		slices.SortFunc(m.target, assign.Compare)
	}
}

// spread gives each of the sorted partitions to ceil(members / partitions) members, so that every
// member has one and the members' counts differ by at most 1. Members keep what they can.
func spread(members []*candidate, partitions []assign.Partition) {
	if len(members) == 0 || len(partitions) == 0 {
		return
	}
	sharing := (len(members) + len(partitions) - 1) / len(partitions)
	least, extra := sharing*len(partitions)/len(members), sharing*len(partitions)%len(members)
	holders, load := make([][]int, len(partitions)), make([]int, len(members))
	give := func(p, m int) {
		holders[p] = append(holders[p], m)
		load[m]++
		members[m].target = append(members[m].target, partitions[p])
	}
	// keep lets member m keep partitions until it has limit.
	keep := func(m, limit int) {
		current := members[m].current
		from, _ := slices.BinarySearchFunc(current, partitions[0], assign.Compare)
		for _, had := range current[from:] {
			if load[m] >= limit || assign.Compare(had, partitions[len(partitions)-1]) > 0 {
				return
			}
			p, exists := slices.BinarySearchFunc(partitions, had, assign.Compare)
			if exists && len(holders[p]) < sharing && !slices.Contains(holders[p], m) {
				give(p, m)
			}
		}
	}
	for m := range members {
		keep(m, least)
	}
	for m := 0; m < len(members) && extra > 0; m++ {
		if keep(m, least+1); load[m] > least {
			extra--
		}
	}
	for p := range partitions {
		for len(holders[p]) < sharing {
			idlest := -1
			for m := range members {
				better := idlest < 0 || load[m] < load[idlest] ||
					load[m] == load[idlest] && members[m].epoch > members[idlest].epoch
				if better && !slices.Contains(holders[p], m) {
					idlest = m
				}
			}
			give(p, idlest)
		}
	}
}
