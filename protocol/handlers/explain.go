package handlers

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// GroupExplainer tells operators what Kafka's protocol has no words for: who a rebalance waits for, and why there was one. A coordinator may be one.
type GroupExplainer interface {
	// Explain describes a group. Errors: NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS, GROUP_ID_NOT_FOUND, COORDINATOR_NOT_AVAILABLE; that of ctx.
	Explain(ctx context.Context, group string) (GroupExplanation, error)
}

// GroupExplanation is a group at one moment.
type GroupExplanation struct {
	Group string `json:"group"`
	// State is Kafka's: Empty, PreparingRebalance, CompletingRebalance, Stable. Since is when it began; zero if that was before this broker coordinated the group.
	State      string            `json:"state"`
	Since      time.Time         `json:"since,omitzero"`
	Generation int32             `json:"generation"`
	Leader     string            `json:"leader,omitempty"` // member id
	Members    []ExplainedMember `json:"members"`
	// Rebalance is the one under way, or the last; nil if this broker has seen none.
	Rebalance *ExplainedRebalance `json:"rebalance,omitempty"`
	// Type is classic, consumer, streams or share. For all but classic, Generation is the group epoch, and
	// AssignmentEpoch the group epoch for which the target assignment was computed.
	Type            string `json:"type,omitempty"`
	AssignmentEpoch int32  `json:"assignment_epoch,omitempty"`
	Assignor        string `json:"assignor,omitempty"`
	// Incarnation changes when the group is deleted and created again, and when a coordinator loads it.
	Incarnation string `json:"incarnation,omitempty"`
	// PendingOffsets has the open transactions that hold offsets of the group, by producer id.
	PendingOffsets []PendingOffsets `json:"pending_offsets,omitempty"`
	// Refusal is nil unless the coordinator has refused a request of the group for its size in the last hour.
	Refusal *ExplainedRefusal `json:"refusal,omitempty"`
}

// PendingOffsets names the partitions ("orders-3") whose offsets wait for a producer's transaction. A consumer that
// requires stable offsets cannot start to read them (KIP-447).
type PendingOffsets struct {
	Producer   int64    `json:"producer"`
	Partitions []string `json:"partitions"`
}

// ExplainedRefusal is a request that was too large.
type ExplainedRefusal struct {
	At    time.Time `json:"at"`
	Cause string    `json:"cause"`
}

// ExplainedMember is one member of a group.
type ExplainedMember struct {
	ID         string    `json:"id"`
	InstanceID *string   `json:"instance_id,omitempty"`
	ClientID   string    `json:"client_id"`
	Host       string    `json:"host"` // "/127.0.0.1", as Kafka writes it
	Joined     time.Time `json:"joined,omitzero"`
	// Awaited says that the group cannot go on without it: in PreparingRebalance it has not joined again, in CompletingRebalance it is the leader, whose assignment is missing.
	Awaited bool `json:"awaited"`
	// Epoch and Pending are set in consumer and streams groups. Pending is nil if the member has
	// exactly its target assignment.
	Epoch   int32              `json:"epoch,omitempty"`
	Pending *PendingAssignment `json:"pending,omitempty"`
}

// PendingAssignment is what separates a member from its target assignment, as names of partitions
// ("orders-3") or of tasks ("0_1").
type PendingAssignment struct {
	// Revoking is what the member was told at Since to give up. It is removed at Deadline.
	Revoking []string  `json:"revoking,omitempty"`
	Since    time.Time `json:"since,omitzero"`
	Deadline time.Time `json:"deadline,omitzero"`
	// Awaiting is what the member has yet to be given.
	Awaiting []string `json:"awaiting,omitempty"`
}

// ExplainedRebalance is one rebalance.
type ExplainedRebalance struct {
	Reason string    `json:"reason"` // in words: who joined, left or fell silent
	Began  time.Time `json:"began"`
	Ended  time.Time `json:"ended,omitzero"` // zero while it is under way; of a group that its last member leaves it is when it began
	// Deadline is when those who have not come by then are put out; zero once it is over.
	Deadline time.Time `json:"deadline,omitzero"`
}

// ExplainGroups serves GET ?group=NAME over HTTP with a GroupExplanation in JSON. 404: there is no such group; 421: another broker coordinates it; 503: ask again later.
func ExplainGroups(e GroupExplainer) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		group := r.URL.Query().Get("group")
		if group == "" {
			http.Error(w, "missing query parameter: add ?group=NAME", http.StatusBadRequest)
			return
		}
		explanation, err := e.Explain(r.Context(), group)
		if err != nil {
			http.Error(w, *protocol.ErrorMessage(err), explainStatus(err))
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(explanation) // fails only if the reader has gone
	})
}

func explainStatus(err error) int {
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return http.StatusNotFound
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return http.StatusForbidden
	case errors.Is(err, kerr.NotCoordinator):
		return http.StatusMisdirectedRequest
	case errors.Is(err, kerr.CoordinatorLoadInProgress), errors.Is(err, kerr.CoordinatorNotAvailable), errors.Is(err, context.Canceled):
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}
