package clusteradmin

import (
	"cmp"
	"fmt"
	"slices"

	"ottla/internal/admin"
	"ottla/protocol"
)

// nodeFitness says how suitable a node is for replicas, from best to worst.
type nodeFitness int

const (
	nodeActive nodeFitness = iota
	nodeDrained
	nodeDecommissioned
	nodeDown // fenced, or not registered
)

// replicaMap is the part of a cluster's state from which a change of replication factor is planned.
type replicaMap struct {
	nodes      map[int32]replicaNode
	partitions []replicaSet // of all topics, sorted
}

type replicaNode struct {
	state nodeFitness
	rack  string
}

// replicaSet is one partition.
type replicaSet struct {
	protocol.TopicPartition
	leader int32 // -1: none
	// replicas leaves out those that a reassignment in progress is removing.
	replicas, isr []int32
	reassigning   bool
}

func (m *replicaMap) state(id int32) nodeFitness {
	if n, registered := m.nodes[id]; registered {
		return n.state
	}
	return nodeDown
}

// planRounds is how often each partition's replicas are chosen. The first round cannot see the choices
// for later partitions, and the others even out what that leaves.
const planRounds = 4

// planReplication returns the new replicas of each partition of the topics that does not have factor
// replicas yet. It only adds or only removes replicas, so no data is copied needlessly. It returns
// an error, and no plan, if any partition cannot be changed safely.
func planReplication(m *replicaMap, topics []string, factor int) (map[protocol.TopicPartition][]int32, error) {
	pl := planner{replicaMap: m, factor: factor, load: map[int32]int{}, topicLoad: map[topicOnNode]int{}}
	selected := map[string]bool{}
	for _, topic := range topics {
		selected[topic] = true
	}
	var changing []*replicaSet
	plan := map[protocol.TopicPartition][]int32{}
	for i := range m.partitions {
		p := &m.partitions[i]
		pl.addLoad(p.Topic, p.replicas, 1)
		if !selected[p.Topic] || len(p.replicas) == factor {
			continue
		}
		if err := pl.check(p); err != nil {
			return nil, err
		}
		changing, plan[p.TopicPartition] = append(changing, p), p.replicas
	}
	for range planRounds {
		for _, p := range changing {
			pl.addLoad(p.Topic, plan[p.TopicPartition], -1)
			plan[p.TopicPartition] = pl.choose(p)
			pl.addLoad(p.Topic, plan[p.TopicPartition], 1)
		}
	}
	return plan, nil
}

type topicOnNode struct {
	topic string
	node  int32
}

// planner counts each node's replicas as they will be once the plan so far is carried out.
type planner struct {
	*replicaMap
	factor    int
	load      map[int32]int
	topicLoad map[topicOnNode]int
}

func (pl *planner) addLoad(topic string, replicas []int32, n int) {
	for _, id := range replicas {
		pl.load[id] += n
		pl.topicLoad[topicOnNode{topic, id}] += n
	}
}

// check refuses a change that could not finish, or that might remove the only complete replica.
func (pl *planner) check(p *replicaSet) error {
	if p.leader < 0 {
		return fmt.Errorf(`partition %s has no leader; bring it back first ("ottla cluster health" shows why)`, p)
	}
	if pl.factor > len(p.replicas) {
		if most := len(p.replicas) + len(pl.candidates(p)); most < pl.factor {
			return fmt.Errorf("partition %s can have at most %s: a new replica needs a node that is up and is "+
				"not drained or decommissioned; add a node, or choose a lower factor", p, admin.Quantity(most, "replica"))
		}
		return nil
	}
	up := slices.DeleteFunc(slices.Clone(p.replicas), func(id int32) bool { return pl.state(id) == nodeDown })
	if len(up) < pl.factor {
		return fmt.Errorf("partition %s has only %s on nodes that are up; start the other nodes, "+
			"or choose a lower factor", p, admin.Quantity(len(up), "replica"))
	}
	return nil
}

// candidates are the nodes that may get a new replica of p.
func (pl *planner) candidates(p *replicaSet) (ids []int32) {
	for id, n := range pl.nodes {
		if n.state == nodeActive && !slices.Contains(p.replicas, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// choose returns p's new replicas. Those that stay keep their order and new ones follow them, so the
// preferred leader changes only if it is removed.
func (pl *planner) choose(p *replicaSet) []int32 {
	if pl.factor > len(p.replicas) {
		return pl.fill(p, slices.Clone(p.replicas), pl.candidates(p))
	}
	kept := pl.fill(p, nil, slices.Clone(p.replicas))
	return slices.DeleteFunc(slices.Clone(p.replicas), func(id int32) bool { return !slices.Contains(kept, id) })
}

// fill moves the best nodes from pool to chosen until there are enough.
func (pl *planner) fill(p *replicaSet, chosen, pool []int32) []int32 {
	for len(chosen) < pl.factor {
		best := slices.MinFunc(pool, func(a, b int32) int {
			return cmp.Or(slices.Compare(pl.rank(p, chosen, a), pl.rank(p, chosen, b)), cmp.Compare(a, b))
		})
		chosen = append(chosen, best)
		pool = slices.DeleteFunc(pool, func(id int32) bool { return id == best })
	}
	return chosen
}

// rank scores a node as the next replica of p. Lower is better, and earlier elements weigh more.
func (pl *planner) rank(p *replicaSet, chosen []int32, id int32) []int {
	penalty := func(applies bool) int {
		if applies {
			return 1
		}
		return 0
	}
	sameRack := 0
	for _, other := range chosen {
		sameRack += penalty(pl.nodes[other].rack == pl.nodes[id].rack)
	}
	return []int{
		penalty(pl.state(id) == nodeDown),
		penalty(!slices.Contains(p.isr, id)),
		int(pl.state(id)),
		penalty(id != p.leader),
		sameRack,
		penalty(id != p.replicas[0]),
		pl.topicLoad[topicOnNode{p.Topic, id}],
		pl.load[id],
	}
}
