package cluster

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A fourth node joins three that hold 12 equal partitions beside many empty ones. It takes a quarter of
// each kind, not the large ones alone, and every copy goes straight to it.
func TestAJoiningNodeGetsAnEvenShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4)
		c.start(0, c.config(0))
		for i := 1; i < 3; i++ {
			c.start(i, c.config(i, c.address(0)))
		}
		n := c.nodes[0]
		topics := map[string]int32{"large": 12, "empty": 24}
		for name, partitions := range topics {
			if _, err := n.admin(t).CreateTopic(t.Context(), partitions, 3, nil, name); err != nil {
				t.Fatal(err)
			}
		}
		for p := range topics["large"] {
			heavyRecords(t, n, "large", p, 2)
		}
		c.start(3, c.config(3, c.address(0)))

		// Each node's share is three quarters of the partitions, and balancing leaves a gap of a tenth of it.
		wanted := map[string][2]int{"large": {9, 9}, "empty": {17, 19}}
		admin, left := n.admin(t), map[string]bool{}
		var held map[string][]int
		for range 150 {
			time.Sleep(time.Second)
			details, err := admin.ListTopics(t.Context(), "large", "empty")
			if err != nil {
				t.Fatal(err)
			}
			held = map[string][]int{"large": make([]int, 4), "empty": make([]int, 4)}
			for name, topic := range details {
				for _, p := range topic.Partitions {
					for i := range c.nodes {
						replica := fmt.Sprintf("%s-%d on node %d", name, p.Partition, i+1)
						if !slices.Contains(p.Replicas, int32(i+1)) {
							left[replica] = i < 3
							continue
						}
						if held[name][i]++; left[replica] {
							t.Fatalf("%s was removed and has been copied back", replica)
						}
					}
				}
			}
		}
		for name, counts := range held {
			if w := wanted[name]; slices.Min(counts) < w[0] || slices.Max(counts) > w[1] {
				t.Errorf("the nodes hold %v replicas of %s, want %d to %d each", counts, name, w[0], w[1])
			}
		}
	})
}
