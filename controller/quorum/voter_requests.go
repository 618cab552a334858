package quorum

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
)

// serveVoterRequest makes the changes that AddRaftVoter or RemoveRaftVoter (KIP-853) asks for, or replies with the
// refusal. Both keep the rules of roster.plan. Codes and messages are Apache Kafka's where it has the same case.
func (q *Machine) serveVoterRequest(s submission, changes []Change, refusal error) {
	if refusal != nil {
		q.replyAfterCommit(pending{reply: voterReply(s.request, refusal), done: s.done})
		return
	}
	q.ChangeMembers(changes, func(err error) {
		switch {
		case errors.Is(err, ErrNotController):
			s.done(nil, err)
		case errors.Is(err, errChanging):
			s.done(voterReply(s.request, errPreviousVoter), nil)
		default:
			s.done(voterReply(s.request, err), nil)
		}
	})
}

func voterReply(req kmsg.Request, err error) kmsg.Response {
	resp := req.ResponseKind()
	code, text := protocol.ErrorCode(err), protocol.ErrorMessage(err)
	if err == nil {
		text = new("NONE") // as Kafka says it
	}
	switch r := resp.(type) {
	case *kmsg.AddRaftVoterResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	case *kmsg.RemoveRaftVoterResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	}
	return resp
}

var errPreviousVoter = protocol.Errorf(kerr.RequestTimedOut, "Request timed out waiting for leader to handle previous voter change request")

func (q *Machine) addVoter(r *kmsg.AddRaftVoterRequest) ([]Change, error) {
	g, err := q.rosterForRequest("Add", r.ClusterID, r.VoterID, r.VoterDirectoryID)
	if err != nil {
		return nil, err
	}
	key := replicaKey(r.VoterID, r.VoterDirectoryID)
	c := g.node(r.VoterID)
	switch {
	case c != nil && q.isVoter(c.ID):
		return nil, protocol.Errorf(kerr.DuplicateVoter, "The voter id for %s is already part of the set of voters %s.", key, g.voterKeys())
	case c == nil || c.Directory != protocol.DirectoryID(r.VoterDirectoryID):
		return nil, protocol.Errorf(kerr.RequestTimedOut, "New voter %s is not ready to receive requests", key)
	case g.decommissioned(c.RaftID):
		return nil, protocol.Errorf(kerr.InvalidRequest, "Cannot add voter %s: the node is being decommissioned.", key)
	}
	candidates := g.candidates()
	if !slices.Contains(candidates, c.RaftID) {
		return nil, protocol.Errorf(kerr.RequestTimedOut, "Aborted add voter operation for %s since it is lagging behind", key)
	}
	changes, err := g.adding(c.RaftID, candidates, q.wantedVoters(), key)
	if err != nil {
		return nil, err
	}
	next := g.after(changes...)
	for _, other := range next.candidates() {
		if next.spreadsBetter(c.RaftID, other) {
			return nil, protocol.Errorf(kerr.InvalidRequest,
				"Cannot add voter %s: the vote would move on to node %d, whose rack has fewer voters. "+
					"Add that node instead, or drain it first.", key, g.nodeID(other))
		}
	}
	return changes, nil
}

// adding returns the changes that make the candidate id a voter and keep the number of voters odd.
func (g *roster) adding(id uint64, candidates []uint64, want int, key string) ([]Change, error) {
	voters := g.voters()
	for _, m := range voters {
		if g.lost(m) {
			return []Change{{id, Voter}, g.demote(m)}, nil
		}
	}
	if !g.knowsVoters() {
		return nil, protocol.Errorf(kerr.RequestTimedOut,
			"Cannot add voter %s until every current voter has registered. Retry later.", key)
	}
	others := slices.DeleteFunc(candidates, func(other uint64) bool { return other == id })
	switch {
	case len(voters) >= want:
		return nil, protocol.Errorf(kerr.InvalidRequest,
			"Cannot add voter %s: the quorum already has the %d voters that ottla.quorum.voters allows. "+
				"Raise that setting, or remove a voter so that a learner replaces it.",
			key, len(voters))
	case len(voters)%2 == 0:
		return []Change{{id, Voter}}, nil
	case len(others) == 0:
		return nil, protocol.Errorf(kerr.InvalidRequest,
			"Cannot add voter %s alone: %d voters tolerate no more failures than %d. "+
				"Start another controller, and both will become voters.",
			key, len(voters)+1, len(voters))
	}
	in := Change{id, Voter}
	return []Change{in, g.after(in).promote(others)}, nil
}

func (q *Machine) removeVoter(r *kmsg.RemoveRaftVoterRequest) ([]Change, error) {
	g, err := q.rosterForRequest("Remove", r.ClusterID, r.VoterID, r.VoterDirectoryID)
	if err != nil {
		return nil, err
	}
	key := replicaKey(r.VoterID, r.VoterDirectoryID)
	c := g.node(r.VoterID)
	if c == nil || c.Directory != protocol.DirectoryID(r.VoterDirectoryID) || !q.isVoter(c.ID) {
		return nil, protocol.Errorf(kerr.VoterNotFound, "Cannot remove voter %s from the set of voters %s", key, g.voterKeys())
	}
	return g.removing(c.RaftID, key)
}

// removing returns the changes that give a voter's vote to a learner. It refuses those that spread would undo.
func (g *roster) removing(id uint64, key string) ([]Change, error) {
	candidates := g.candidates()
	if len(candidates) == 0 {
		return nil, protocol.Errorf(kerr.InvalidRequest,
			"Cannot remove voter %s: no other controller is ready to replace it, and %d voters would be left. "+
				"Start another controller, or lower ottla.quorum.voters.",
			key, len(g.voters())-1)
	}
	out := Change{id, Learner}
	in := g.after(out).promote(candidates)
	if !g.sites[id].stopping && len(g.after(in, out).crowded(id)) > 0 {
		return nil, protocol.Errorf(kerr.InvalidRequest,
			"Cannot remove voter %s: it would get its vote back, because rack %q would have too few voters. "+
				"Start another controller in that rack, or run `ottla cluster drain %d` first.",
			key, g.sites[id].rack, g.nodeID(id))
	}
	return []Change{in, out}, nil
}

// rosterForRequest returns the roster, if the request is valid and no change is in progress.
func (q *Machine) rosterForRequest(verb string, clusterID *string, id int32, dir protocol.DirectoryID) (*roster, error) {
	switch {
	case clusterID != nil && *clusterID != q.o.ClusterID:
		return nil, protocol.Errorf(kerr.InconsistentClusterID, "The given id %q doesn't match the cluster id %q", *clusterID, q.o.ClusterID)
	case id < 0 || dir.IsZero():
		return nil, protocol.Errorf(kerr.InvalidRequest, "%s voter request didn't include a valid voter", verb)
	case q.changing():
		return nil, errPreviousVoter
	}
	return q.newRoster(q.controllers()), nil
}

// voterKeys formats the voters as Kafka does.
func (g *roster) voterKeys() string {
	var keys []string
	for _, c := range g.controllers {
		if m := g.member(c.RaftID); m != nil && m.Role == Voter {
			keys = append(keys, keyOf(c))
		}
	}
	return "[" + strings.Join(keys, ", ") + "]"
}

func keyOf(c *image.Controller) string { return replicaKey(int32(c.ID), c.Directory) }

func replicaKey(id int32, directory [16]byte) string {
	return fmt.Sprintf("ReplicaKey(id=%d, directoryId=%s)", id, protocol.DirectoryID(directory))
}
