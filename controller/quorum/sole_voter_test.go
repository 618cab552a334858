package quorum

import "testing"

// Whichever node loses power at whichever tick of the change, no metadata is lost and the quorum
// has a leader again. Left alone, the change ends with the learner as the only voter.
func TestASoleVoterHandsItsVoteToALearner(t *testing.T) {
	const undisturbed = -1
	for crashAt := undisturbed; crashAt < 24; crashAt++ {
		c := of(t, uint64(100+crashAt), 1)
		old, learner := c.nodes[0], c.add(true)
		c.change(Change{learner.raftID, Learner})
		c.retention(1)
		c.until("the learner has the log", c.level)

		answered := false
		old.ChangeMembers([]Change{{learner.raftID, Voter}, {old.raftID, Learner}}, func(err error) {
			if answered = true; err != nil && crashAt == undisturbed {
				t.Fatal(err)
			}
		})
		old.turn()
		if crashAt != undisturbed {
			c.run(crashAt / 2)
			victim := c.nodes[crashAt%2]
			victim.crash()
			victim.start()
		}
		c.until("one voter leads", func() bool { return c.level() && c.leader().soleVoter() && !c.leader().changing() })
		if got := c.leader().retention(); got != "1" {
			t.Fatalf("crash at %d: the leader has retention %q", crashAt, got)
		}
		if crashAt == undisturbed {
			if !answered || c.leader() != learner {
				t.Fatalf("answered: %v; node %d leads", answered, c.leader().id)
			}
			old.kill()
		}
		c.retention(2)
	}
}
