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

// byHand decides AddRaftVoter and RemoveRaftVoter (KIP-853) in the ways of the policy: voters come and go so that there are 1, 3 or 5. It answers with the change, or returns what is to
// be answered instead. False: it is another request. Codes and words are those of Apache Kafka where it has the case.
func (q *Machine) byHand(s submission) (refused *pending, ok bool) {
	var changes []Change
	var err error
	switch r := s.request.(type) {
	case *kmsg.AddRaftVoterRequest:
		changes, err = q.addVoter(r)
	case *kmsg.RemoveRaftVoterRequest:
		changes, err = q.removeVoter(r)
	default:
		return nil, false
	}
	if err != nil {
		return &pending{reply: voterReply(s.request, err), done: s.done}, true
	}
	q.ChangeMembers(changes, func(err error) {
		switch {
		case errors.Is(err, ErrNotController):
			s.done(nil, err)
		case errors.Is(err, ErrChanging):
			s.done(voterReply(s.request, errPreviousVoter), nil)
		default:
			s.done(voterReply(s.request, err), nil)
		}
	})
	return nil, true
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
	g, err := q.roster("Add", r.ClusterID, r.VoterID, r.VoterDirectoryID)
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

// adding is a change after which the candidate id is a voter.
func (g *roster) adding(id uint64, candidates []uint64, want int, key string) ([]Change, error) {
	voters := g.voters()
	for _, m := range voters {
		if g.lost(m) {
			return []Change{{id, Voter}, g.instead(m)}, nil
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
	g, err := q.roster("Remove", r.ClusterID, r.VoterID, r.VoterDirectoryID)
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

// removing is a change that gives a voter's vote to a learner. It refuses one that spread would undo.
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

// roster is the members as they are now, if the request is for this cluster, names a voter, and nothing is changing them. what begins the words of a refusal.
func (q *Machine) roster(what string, clusterID *string, id int32, directory protocol.DirectoryID) (*roster, error) {
	switch {
	case clusterID != nil && *clusterID != q.o.ClusterID:
		return nil, protocol.Errorf(kerr.InconsistentClusterID, "The given id %q doesn't match the cluster id %q", *clusterID, q.o.ClusterID)
	case id < 0 || directory.IsZero():
		return nil, protocol.Errorf(kerr.InvalidRequest, "%s voter request didn't include a valid voter", what)
	case q.changing():
		return nil, errPreviousVoter
	}
	return q.newRoster(q.controllers()), nil
}

// voterKeys is the voters in Kafka's words.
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
