package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/remedy"
	"ottla/internal/base/retry"
)

// checkEnoughControllers fails if a voter leaves, and fewer controllers than voters would be left.
func (r Removal) checkEnoughControllers(ctx context.Context, cl *kgo.Client, l *layout) error {
	q, err := describeQuorum(ctx, cl)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(r.Nodes, func(id int32) bool { return q.voter(id) != nil }) {
		return nil
	}
	remaining := 0
	for _, n := range slices.Concat(q.Voters, q.nonVoters()) {
		mayVote := q.voter(n.ID) != nil || slices.Contains(q.successors, n.ID)
		if mayVote && n.ID >= 0 && !slices.Contains(r.Nodes, n.ID) && !l.isDecommissioned(n.ID) {
			remaining++
		}
	}
	voters := len(q.Voters)
	if wanted, err := strconv.Atoi(l.defaults["ottla.quorum.voters"]); err == nil {
		voters = min(voters, wanted) // the quorum may be about to shrink
	}
	if remaining >= voters {
		return nil
	}
	return remedy.Sprintf("cannot decommission node %s: that leaves %s for a metadata quorum of %s; %s",
		nodeList(r.Nodes, " and node "), admin.Quantity(remaining, "controller"), admin.Quantity(voters, "voter"),
		quorumRemedy(remaining))
}

// releaseVote returns once the node is not a voter. For a non-voter it changes and reports nothing.
func (r Removal) releaseVote(ctx context.Context, cl *kgo.Client, id int32) error {
	q, err := describeQuorum(ctx, cl)
	if err != nil || q.voter(id) == nil {
		return err
	}
	deadline := time.Now().Add(voterChangeTimeout)
	for {
		refusal := RemoveVoter(ctx, cl, id)
		if refusal != nil && !retry.Sleep(ctx, admin.PollInterval) {
			return ctx.Err()
		}
		q, err = describeQuorum(ctx, cl)
		switch {
		case err != nil:
			return err
		case q.voter(id) == nil:
			r.Progress(DecommissionProgress{Node: id, Step: VoteRemoved})
			return nil
		case errors.Is(refusal, kerr.InvalidRequest) && (!q.mayLoseVoter() || time.Now().After(deadline)):
			return remedy.Sprintf("node %d is empty but still a voter of the metadata quorum, and no other controller "+
				"can take its vote; keep it running if it is up, %s, then run the command again",
				id, quorumRemedy(len(q.Voters)-1))
		case refusal != nil && time.Now().After(deadline):
			return fmt.Errorf("node %d is empty but still a voter; keep it running and run the command again: %w",
				id, refusal)
		}
	}
}

func (q *Quorum) mayLoseVoter() bool { return q.facts.Changing || len(q.nonVoters()) > 0 }

// quorumRemedy tells the operator how to get a quorum that fits the remaining controllers.
func quorumRemedy(remaining int) *remedy.Message {
	const add = "add a node with the controller role"
	if remaining <= 0 {
		return remedy.Sprintf(add)
	}
	odd := remaining - 1 + remaining%2
	return remedy.Sprintf(add+", or shrink the quorum with %s", remedy.SetConfig.On("ottla.quorum.voters", odd))
}
