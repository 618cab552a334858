package clusteradmin

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"ottla/protocol"
)

var t0 = protocol.TopicPartition{Topic: "t"}

// fiveNodes returns active nodes 1 to 5, with the given ones replaced.
func fiveNodes(special map[int32]replicaNode) map[int32]replicaNode {
	nodes := map[int32]replicaNode{1: {}, 2: {}, 3: {}, 4: {}, 5: {}}
	maps.Copy(nodes, special)
	return nodes
}

func TestPlanChoosesReplicas(t *testing.T) {
	type nodes = map[int32]replicaNode
	down, drained, leaving := replicaNode{state: nodeDown}, replicaNode{state: nodeDrained},
		replicaNode{state: nodeDecommissioned}
	east, west := replicaNode{rack: "east"}, replicaNode{rack: "west"}
	all := []int32{1, 2, 3}
	for name, c := range map[string]struct {
		nodes   nodes
		leader  int32
		isr     []int32
		factor  int
		want    []int32
		refusal string
	}{
		"keeps the leader":              {nil, 3, all, 1, []int32{3}, ""},
		"keeps the preferred leader":    {nil, 3, all, 2, []int32{1, 3}, ""},
		"drops what is out of sync":     {nil, 1, []int32{1, 3}, 2, []int32{1, 3}, ""},
		"drops a dead node":             {nodes{2: down}, 1, []int32{1}, 2, []int32{1, 3}, ""},
		"drops a drained leader":        {nodes{1: drained}, 1, all, 2, []int32{2, 3}, ""},
		"drops decommissioned first":    {nodes{2: leaving, 3: drained}, 1, all, 2, []int32{1, 3}, ""},
		"keeps the only in-sync one":    {nodes{2: leaving}, 2, []int32{2}, 1, []int32{2}, ""},
		"keeps two racks":               {nodes{1: east, 2: east, 3: west}, 1, all, 2, []int32{1, 3}, ""},
		"adds in an unused rack":        {nodes{1: east, 2: east, 3: east, 4: east, 5: west}, 1, all, 4, []int32{1, 2, 3, 5}, ""},
		"adds on an active node":        {nodes{4: drained}, 1, all, 4, []int32{1, 2, 3, 5}, ""},
		"leaves the right factor alone": {nil, 1, all, 3, nil, ""},
		"too few nodes":                 {nodes{4: down}, 1, all, 5, nil, "at most 4 replicas"},
		"would keep a dead node":        {nodes{2: down, 3: down}, 1, []int32{1}, 2, nil, "only 1 replica on nodes that are up"},
		"offline":                       {nil, -1, nil, 1, nil, "t-0 has no leader"},
	} {
		m := &replicaMap{nodes: fiveNodes(c.nodes),
			partitions: []replicaSet{{TopicPartition: t0, leader: c.leader, replicas: all, isr: c.isr}}}
		plan, err := planReplication(m, []string{"t"}, c.factor)
		if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: error %v, want %q", name, err, c.refusal)
		}
		if !slices.Equal(plan[t0], c.want) {
			t.Errorf("%s: replicas %v, want %v", name, plan[t0], c.want)
		}
	}
}

func TestPlanSpreadsReplicasEvenly(t *testing.T) {
	const partitions = 30
	for from := 1; from <= 5; from++ {
		for to := 1; to <= 5; to++ {
			m := &replicaMap{nodes: fiveNodes(nil)}
			for n := range int32(partitions) {
				p := replicaSet{TopicPartition: protocol.TopicPartition{Topic: "t", Partition: n}, leader: n/6 + 1}
				for k := range int32(from) {
					p.replicas = append(p.replicas, (n/6+k)%5+1)
				}
				p.isr = p.replicas
				m.partitions = append(m.partitions, p)
			}
			plan, err := planReplication(m, []string{"t"}, to)
			if err != nil || from != to && len(plan) != partitions {
				t.Fatalf("%d to %d: %d partitions change, %v", from, to, len(plan), err)
			}
			load := map[int32]int{}
			for _, replicas := range plan {
				for _, id := range replicas {
					load[id]++
				}
			}
			for id, n := range load {
				if n != partitions*to/5 {
					t.Errorf("%d to %d: node %d has %d replicas: %v", from, to, id, n, load)
				}
			}
		}
	}
}

func TestMinISRWarning(t *testing.T) {
	for _, c := range []struct {
		minISR, factor int
		want           string
	}{
		{1, 1, ""}, {1, 2, ""}, {2, 3, ""},
		{2, 1, "on that replica only"},
		{2, 2, "fail while any replica is down"},
		{3, 2, "caps it at the 2 replicas"},
	} {
		got := minISRWarning("t", c.minISR, c.factor)
		if (got == nil) != (c.want == "") || (got != nil && !strings.Contains(got.Text, c.want)) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestWaitEndsWhenNewReplicasAreInSync(t *testing.T) {
	state := func(replicas, isr []int32, reassigning bool) *replicaMap {
		return &replicaMap{partitions: []replicaSet{{t0, 1, replicas, isr, reassigning}}}
	}
	one, two := []int32{1}, []int32{1, 2}
	before, copying := state(one, one, false), state(two, one, true)
	for name, c := range map[string]struct {
		states []*replicaMap // the last one repeats
		want   string
	}{
		"complete":  {[]*replicaMap{before, copying, state(two, one, false), state(two, two, false)}, ""},
		"cancelled": {[]*replicaMap{copying, before}, "cancelled or replaced"},
		"deleted":   {[]*replicaMap{copying, {}}, "a topic was deleted"},
	} {
		synctest.Test(t, func(t *testing.T) {
			reads := 0
			w := newReplicationWait(before, []string{"t"}, map[protocol.TopicPartition][]int32{t0: two}, 2)
			err := w.run(t.Context(), func(int, int) {}, func(context.Context) (*replicaMap, error) {
				reads++
				return c.states[min(reads, len(c.states))-1], nil
			})
			if reads < len(c.states) || (err != nil) != (c.want != "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: %v after %d reads", name, err, reads)
			}
		})
	}
}
