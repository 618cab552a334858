package share

import (
	"slices"

	"ottla/internal/base/nullable"
)

// Consuming returns, for each of the sorted topic names, the groups that have state for the topic or are
// about to get it. That includes a queue that has yet to take up the successor of a deleted topic.
func (gs *Groups) Consuming(topics []string) map[string][]string {
	groups, cluster := map[string][]string{}, gs.Cluster()
	for id, g := range gs.groups.All() {
		p, names := nullable.Or(g.partitions.Get(), partitionStates{}), map[string]bool{}
		for _, set := range []topicSet{p.initializing, p.initialized} {
			for topic, entry := range set {
				if t, exists := cluster.TopicByID(topic); exists {
					entry.name = t.Name
				} else if _, _, trashed := cluster.Locate(topic); trashed && !followsNames(cluster, id) {
					continue
				}
				if _, asked := slices.BinarySearch(topics, entry.name); asked {
					names[entry.name] = true
				}
			}
		}
		for name := range names {
			groups[name] = append(groups[name], id)
		}
	}
	return groups
}
