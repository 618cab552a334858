package streams

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestLargeAssignmentIsWrittenInPartsThatFitABatch(t *testing.T) {
	const members, subtopologies = 48, 100
	s := newShard(t)
	s.metadata.setConfig("streams.initial.rebalance.delay.ms", "3000")
	var topology []subtopology
	for n := range subtopologies {
		topic := fmt.Sprint("in", n)
		s.metadata.setTopic(topic, members)
		topology = append(topology, subtopology{SubtopologyID: fmt.Sprintf("%0255d", n), SourceTopics: []string{topic}})
	}
	ids := make([]string, members)
	for n := range ids {
		ids[n] = strings.Repeat("m", n+1)
		s.must(join(ids[n], topology))
	}
	s.pass(3 * time.Second)
	for round := range 2 {
		for _, id := range ids {
			req := beat(id, s.member(id).epoch)
			if round == 0 && id == ids[1] { // a part is lost, and then the coordinator
				s.failing = true
				if _, err := s.send(req); err == nil {
					t.Fatal("the heartbeat wrote nothing")
				}
				s.failing = false
				s.load(s.log)
			}
			start, size := len(s.log), 0
			s.must(req)
			for _, r := range s.log[start:] {
				size += len(r.Key) + len(r.Value)
			}
			if size > 1<<20 {
				t.Fatalf("a heartbeat wrote %d bytes", size)
			}
		}
	}
	g, _ := s.groups.Get("g")
	if state := g.state(latest); state != stateStable || g.holders.Len() != members*subtopologies {
		t.Fatalf("the group is %s, and %d tasks have a holder", state, g.holders.Len())
	}
	for task, holders := range g.holders.All() {
		if len(holders) != 1 {
			t.Fatalf("task %s has the holders %v", task, holders)
		}
	}
}

func TestStaticMemberRepeatsAJoinWhoseResponseWasLost(t *testing.T) {
	s := newShard(t)
	static := func(member string) *request {
		req := join(member, stateless)
		req.InstanceID = new("i")
		return req
	}
	for range 2 {
		wantTasks(t, s.must(static("a")), 2, "[0_0 0_1 0_2 0_3]")
	}
	if _, err := s.send(static("b")); !errors.Is(err, kerr.UnreleasedInstanceID) {
		t.Fatalf("another member's join: %v", err)
	}
}
