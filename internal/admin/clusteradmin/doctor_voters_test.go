package clusteradmin

import (
	"strings"
	"testing"

	"ottla/internal/health"
)

func TestDoctorWarnsOfSeveralNodesWithOneVoter(t *testing.T) {
	q := &Quorum{Voters: []QuorumReplica{{ID: 7}}}
	got := diagnoseVoters(q, 2)
	if len(got) != 1 || got[0].Status != StatusWarning || !strings.Contains(got[0].Message, "node 7 is the only voter") {
		t.Errorf("%+v", got)
	}
	for name, got := range map[string][]Diagnosis{
		"one node": diagnoseVoters(q, 1), "no quorum": diagnoseVoters(nil, 2),
		"three voters":    diagnoseVoters(&Quorum{Voters: make([]QuorumReplica, 3)}, 3),
		"voters changing": diagnoseVoters(&Quorum{Voters: q.Voters, facts: health.Quorum{Changing: true}}, 3),
	} {
		if len(got) > 0 {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
