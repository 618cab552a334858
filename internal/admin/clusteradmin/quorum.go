package clusteradmin

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/marker"
	"ottla/internal/base/retry"
	"ottla/internal/base/tagged"
	"ottla/internal/health"
)

// Quorum is the metadata quorum as its leader sees it (KIP-595).
type Quorum struct {
	Leader        int32           `json:"leader"`
	Epoch         int32           `json:"epoch"`
	HighWatermark int64           `json:"high_watermark"`
	Voters        []QuorumReplica `json:"voters"`
	Observers     []QuorumReplica `json:"observers"` // non-voters that the leader lists as controllers
	Followers     []QuorumReplica `json:"followers"` // all other non-voters

	addresses  map[int32]string // of the controllers that the leader lists
	facts      health.Quorum
	successors []int32 // from marker.SuccessorsTag; nil without one
}

// QuorumReplica is one node's copy of the metadata log.
type QuorumReplica struct {
	ID     int32 `json:"id"`      // -1: a voter whose data directory was lost
	LogEnd int64 `json:"log_end"` // -1: unknown
	// CaughtUp is when the replica last had the leader's whole log; nil if that is unknown.
	CaughtUp *time.Time `json:"caught_up"`

	directory [16]byte
}

// describeQuorum asks the quorum's leader, to which any node forwards the request. Without a
// leader the request waits until it times out.
func describeQuorum(ctx context.Context, r kmsg.Requestor) (*Quorum, error) {
	resp, err := health.QuorumRequest().RequestWith(ctx, r)
	var facts *health.Quorum
	if err == nil {
		facts, err = health.ReadQuorum(resp)
	}
	if err != nil {
		return nil, fmt.Errorf("describe quorum: %w", err)
	}
	q := newQuorum(&resp.Topics[0].Partitions[0], resp.Nodes)
	q.facts = *facts
	if value, found := tagged.Find(&resp.UnknownTags, marker.SuccessorsTag); found {
		q.successors = make([]int32, len(value)/4)
		for i := range q.successors {
			q.successors[i] = int32(binary.BigEndian.Uint32(value[4*i:]))
		}
	}
	return q, nil
}

func newQuorum(p *kmsg.DescribeQuorumResponseTopicPartition, nodes []kmsg.DescribeQuorumResponseNode) *Quorum {
	q := &Quorum{
		Leader: p.LeaderID, Epoch: p.LeaderEpoch, HighWatermark: p.HighWatermark,
		Voters: quorumReplicas(p.CurrentVoters), Observers: []QuorumReplica{}, Followers: []QuorumReplica{},
		addresses: map[int32]string{},
	}
	for _, n := range nodes {
		q.addresses[n.NodeID] = ""
		if len(n.Listeners) > 0 {
			q.addresses[n.NodeID] = admin.JoinHostPort(n.Listeners[0].Host, n.Listeners[0].Port)
		}
	}
	for _, r := range quorumReplicas(p.Observers) {
		if _, controller := q.addresses[r.ID]; controller {
			q.Observers = append(q.Observers, r)
		} else {
			q.Followers = append(q.Followers, r)
		}
	}
	return q
}

func quorumReplicas(states []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) []QuorumReplica {
	replicas := []QuorumReplica{}
	for _, s := range states {
		r := QuorumReplica{
			ID: s.ReplicaID, LogEnd: s.LogEndOffset, directory: s.ReplicaDirectoryID,
		}
		if s.LastCaughtUpTimestamp >= 0 {
			r.CaughtUp = new(time.UnixMilli(s.LastCaughtUpTimestamp).UTC())
		}
		replicas = append(replicas, r)
	}
	return replicas
}

// voter returns the voter with the given node id, or nil.
func (q *Quorum) voter(id int32) *QuorumReplica {
	if i := slices.IndexFunc(q.Voters, func(r QuorumReplica) bool { return r.ID == id }); i >= 0 {
		return &q.Voters[i]
	}
	return nil
}

func (q *Quorum) nonVoters() []QuorumReplica { return slices.Concat(q.Observers, q.Followers) }

// quorumDirectory returns the directory id of a node's metadata log. Voter changes name it beside
// the node id, so that a node with a replaced disk counts as a different voter (KIP-853).
func quorumDirectory(ctx context.Context, r kmsg.Requestor, id int32) ([16]byte, error) {
	q, err := describeQuorum(ctx, r)
	if err != nil {
		return [16]byte{}, err
	}
	for _, replica := range slices.Concat(q.Voters, q.nonVoters()) {
		if replica.ID == id {
			return replica.directory, nil
		}
	}
	return [16]byte{}, fmt.Errorf("node %d is not a member of the metadata quorum; see `ottla cluster describe`", id)
}

// AddVoter makes a controller a voter.
func AddVoter(ctx context.Context, r kmsg.Requestor, id int32) error {
	directory, err := quorumDirectory(ctx, r, id)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID, req.TimeoutMillis = id, directory, 30_000
	resp, err := req.RequestWith(ctx, r)
	if err == nil {
		err = admin.ErrorWithMessage(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return fmt.Errorf("add voter %d: %w", id, err)
	}
	return nil
}

// RemoveVoter gives a voter's vote to another controller, and returns when the quorum no longer
// needs the node. If no other controller has caught up, the error is INVALID_REQUEST.
func RemoveVoter(ctx context.Context, r kmsg.Requestor, id int32) error {
	directory, err := quorumDirectory(ctx, r, id)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = id, directory
	resp, err := req.RequestWith(ctx, r)
	if err == nil {
		err = admin.ErrorWithMessage(resp.ErrorCode, resp.ErrorMessage)
	}
	if err == nil {
		err = awaitNonVoter(ctx, r, id)
	}
	if err != nil {
		return fmt.Errorf("remove voter %d: %w", id, err)
	}
	return nil
}

// voterChangeTimeout is how long a change of the voters may be held up by another one, or by a
// controller that is still catching up.
const voterChangeTimeout = 30 * time.Second

// awaitNonVoter waits for the end of a voter's removal. The leader answers RemoveRaftVoter when the
// joint configuration begins, and until that ends the old voters count too.
func awaitNonVoter(ctx context.Context, r kmsg.Requestor, id int32) error {
	for deadline := time.Now().Add(voterChangeTimeout); time.Now().Before(deadline); {
		if q, err := describeQuorum(ctx, r); err != nil || q.voter(id) == nil {
			return err
		}
		if !retry.Sleep(ctx, admin.PollInterval) {
			return ctx.Err()
		}
	}
	return errors.New("the change has begun but not finished; keep the node running and see `ottla cluster health`")
}

// Unregister removes a node's controller and broker registrations. The controller goes first: that
// step is refused for a voter (INVALID_REQUEST), and then nothing has changed.
func Unregister(ctx context.Context, r kmsg.Requestor, id int32) error {
	controller := kmsg.NewPtrUnregisterControllerRequest()
	controller.ControllerID = id
	controllerResp, err := controller.RequestWith(ctx, r)
	if err == nil {
		err = admin.ErrorWithMessage(controllerResp.ErrorCode, controllerResp.ErrorMessage)
	}
	wasController := err == nil
	if err != nil && !errors.Is(err, kerr.ControllerIDNotRegistered) {
		return fmt.Errorf("unregister node %d: %w", id, err)
	}
	broker := kmsg.NewPtrUnregisterBrokerRequest()
	broker.BrokerID = id
	brokerResp, err := broker.RequestWith(ctx, r)
	if err == nil {
		err = admin.ErrorWithMessage(brokerResp.ErrorCode, brokerResp.ErrorMessage)
	}
	if err == nil || wasController && errors.Is(err, kerr.BrokerIDNotRegistered) {
		return nil
	}
	return fmt.Errorf("unregister node %d: %w", id, err)
}
