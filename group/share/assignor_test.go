package share

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"ottla/group/assign"
	"ottla/protocol"
)

func partitionsOf(topic byte, count int) (list []assign.Partition) {
	for index := range count {
		list = append(list, assign.Partition{Topic: protocol.TopicID{topic}, Index: int32(index)})
	}
	return list
}

// reassign starts from the members' last targets, and returns how many partitions they lost.
func reassign(members []*candidate, partitions map[string][]assign.Partition) (lost int) {
	for _, m := range members {
		m.current, m.target = m.target, nil
	}
	assignSimply(members, []string{"a", "b"}, partitions)
	for _, m := range members {
		for _, p := range m.current {
			if !slices.Contains(m.target, p) {
				lost++
			}
		}
	}
	return lost
}

func TestAssignmentsStayBalancedWhileMembersAndPartitionsChange(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var members []*candidate
	for step := range 2000 {
		if n := random.IntN(12); n < len(members) && len(members) > 1 {
			members = slices.Delete(members, n, n+1)
		} else {
			members = append(members, &candidate{id: fmt.Sprint(step), topics: []string{"a", "b"}})
		}
		a, b := 1+step/7%5, step/50%9
		partitions := map[string][]assign.Partition{"a": partitionsOf(1, a), "b": partitionsOf(2, b)}
		reassign(members, partitions)
		holders, loads := map[assign.Partition]int{}, []int{}
		for _, m := range members {
			loads = append(loads, len(slices.Compact(slices.Clone(m.target))))
			for _, p := range m.target {
				holders[p]++
			}
		}
		if slices.Min(loads) == 0 || slices.Max(loads)-slices.Min(loads) > 1 || len(holders) != a+b {
			t.Fatalf("step %d: loads %v over %d of %d partitions", step, loads, len(holders), a+b)
		}
		for p, n := range holders {
			if want := (len(members) + a + b - 1) / (a + b); n != want {
				t.Fatalf("step %d: %v has %d members, want %d", step, p, n, want)
			}
		}
		if lost := reassign(members, partitions); lost > 0 {
			t.Fatalf("step %d: %d partitions moved although nothing changed", step, lost)
		}
	}
}

func TestANewMemberTakesOnlyItsShare(t *testing.T) {
	partitions := map[string][]assign.Partition{"a": partitionsOf(1, 12)}
	var members []*candidate
	for n, want := range []int{0, 6, 4, 3, 2} {
		members = append(members, &candidate{id: fmt.Sprint(n), topics: []string{"a"}})
		if lost := reassign(members, partitions); lost != want {
			t.Errorf("member %d took %d partitions, want %d", n, lost, want)
		}
	}
}

func TestEachTopicIsSpreadOverItsSubscribers(t *testing.T) {
	a, b := partitionsOf(1, 2), partitionsOf(2, 1)
	members := []*candidate{{topics: []string{"a"}}, {topics: []string{"a", "b"}}, {topics: []string{"b"}}}
	reassign(members, map[string][]assign.Partition{"a": a, "b": b})
	for n, want := range [][]assign.Partition{{a[0]}, {a[1], b[0]}, {b[0]}} {
		if !slices.Equal(members[n].target, want) {
			t.Errorf("member %d has %v, want %v", n, members[n].target, want)
		}
	}
}
