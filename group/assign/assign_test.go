package assign

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"ottla/protocol"
)

func groupOf(members int, partitions ...int32) Group {
	var g Group
	var all []int
	for t, n := range partitions {
		g.Topics = append(g.Topics, Topic{protocol.TopicID{14: byte(t >> 8), 15: byte(t)}, n})
		all = append(all, t)
	}
	for m := range members {
		g.Members = append(g.Members, Member{ID: fmt.Sprintf("m%04d", m), Topics: all})
	}
	return g
}

// randomGroup has current assignments with gaps, duplicates and partitions that do not exist.
func randomGroup(r *rand.Rand, homogeneous bool) Group {
	partitions := make([]int32, 1+r.IntN(5))
	for t := range partitions {
		partitions[t] = 1 + r.Int32N(12)
	}
	g := groupOf(1+r.IntN(7), partitions...)
	for m := range g.Members {
		member := &g.Members[m]
		if !homogeneous {
			member.Topics = slices.DeleteFunc(slices.Clone(member.Topics),
				func(t int) bool { return t%len(g.Members) != m && r.IntN(2) == 0 })
		}
		for range r.IntN(15) {
			member.Current = append(member.Current, Partition{protocol.TopicID{15: byte(r.IntN(6))}, r.Int32N(14) - 1})
		}
	}
	return g
}

func checkComplete(t *testing.T, g Group, result [][]Partition) {
	t.Helper()
	owned := map[Partition]bool{}
	for m, partitions := range result {
		for _, p := range partitions {
			topic := int(p.Topic[15])
			if owned[p] || !slices.Contains(g.Members[m].Topics, topic) || p.Index >= g.Topics[topic].Partitions {
				t.Fatalf("member %d must not have %v in %+v", m, p, g)
			}
			owned[p] = true
		}
		if !slices.IsSortedFunc(partitions, Compare) {
			t.Fatalf("not sorted: %v", partitions)
		}
	}
	if want := newPlan(g).partitions(); len(owned) != want {
		t.Fatalf("%d of %d partitions are assigned in %+v", len(owned), want, g)
	}
}

func withCurrent(g Group, result [][]Partition) Group {
	g.Members = slices.Clone(g.Members)
	for m := range result {
		g.Members[m].Current = result[m]
	}
	return g
}

func TestAssignmentsAreCompleteAndUniformOnesBalancedAndStable(t *testing.T) {
	r := rand.New(rand.NewPCG(8, 48))
	for n := range 2000 {
		g := randomGroup(r, n%2 == 0)
		checkComplete(t, g, Range(g))
		result := Uniform(g)
		checkComplete(t, g, result)
		for from, partitions := range result {
			for _, p := range partitions {
				for to, other := range g.Members {
					if slices.Contains(other.Topics, int(p.Topic[15])) && len(result[from]) > len(result[to])+1 {
						t.Fatalf("%v should move from member %d to %d in %+v", p, from, to, g)
					}
				}
			}
		}
		if again := Uniform(withCurrent(g, result)); !reflect.DeepEqual(again, result) {
			t.Fatalf("an unchanged group is reassigned from %v to %v", result, again)
		}
	}
}

func TestUniformMovesOnlyWhatANewMemberGets(t *testing.T) {
	for members := 1; members < 12; members++ {
		before := Uniform(groupOf(members, 7, 30, 1))
		after := Uniform(withCurrent(groupOf(members+1, 7, 30, 1), before))
		for m := range before {
			for _, p := range after[m] {
				if !slices.Contains(before[m], p) {
					t.Fatalf("of %d members, member %d got %v", members, m, p)
				}
			}
		}
		if want := 38 / (members + 1); len(after[members]) != want {
			t.Errorf("member %d got %d partitions, want %d", members, len(after[members]), want)
		}
	}
}

func TestRangeCopartitionsTopicsAndPutsStaticMembersFirst(t *testing.T) {
	g := groupOf(3, 4, 4)
	g.Members[1].Instance, g.Members[2].Instance = "b", "a"
	var got [][]int32
	for _, partitions := range Range(g) {
		var indexes []int32
		for _, p := range partitions {
			indexes = append(indexes, p.Index)
		}
		got = append(got, indexes)
	}
	if want := [][]int32{{3, 3}, {2, 2}, {0, 1, 0, 1}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// One member has all 10,000 partitions of 100 topics, and 999 have joined.
func BenchmarkAssignors(b *testing.B) {
	partitions := slices.Repeat([]int32{100}, 100)
	same := withCurrent(groupOf(1000, partitions...), Uniform(groupOf(1, partitions...)))
	mixed := withCurrent(same, nil)
	for m := 1; m < len(mixed.Members); m++ {
		mixed.Members[m].Topics = mixed.Members[m].Topics[m%50 : m%50+50]
	}
	for _, c := range []struct {
		name     string
		assignor Assignor
		group    Group
	}{{"uniform", Uniform, same}, {"uniform-mixed", Uniform, mixed}, {"range", Range, same}} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				c.assignor(c.group)
			}
		})
	}
}
