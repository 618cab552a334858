package share

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
	"ottla/log/timeline"
	"ottla/protocol"
)

// The member epochs that have a meaning of their own in a heartbeat.
const (
	joinEpoch  = 0
	leaveEpoch = -1
)

const (
	maxRackBytes = 1024
	// waitingHeartbeat is the heartbeat interval of a group that waits for partitions to be initialized.
	waitingHeartbeat = 200 * time.Millisecond
)

// Validate checks a heartbeat as far as that is possible without the group, and sorts its topic names.
func Validate(req *kmsg.ShareGroupHeartbeatRequest) error {
	if err := kind.CheckIDs(&req.MemberID, &req.GroupID, nil, req.RackID); err != nil {
		return err
	}
	switch {
	case req.MemberEpoch == joinEpoch && len(req.SubscribedTopicNames) == 0:
		return kind.InvalidRequest("SubscribedTopicNames must be set in first request.")
	case req.MemberEpoch < leaveEpoch:
		return kind.InvalidRequest("MemberEpoch is invalid.")
	case req.MemberEpoch == leaveEpoch:
		return nil // a member can always leave
	case len(nullable.OrEmpty(req.RackID)) > maxRackBytes:
		return kind.InvalidRequest("RackId can't be longer than %d bytes.", maxRackBytes)
	}
	slices.Sort(req.SubscribedTopicNames)
	req.SubscribedTopicNames = slices.Compact(req.SubscribedTopicNames)
	return kind.CheckSubscription(req.SubscribedTopicNames)
}

// Outcome is the decision about an accepted heartbeat.
type Outcome struct {
	Effects runtime.Effects
	// Response may be sent once Effects are committed.
	Response *kmsg.ShareGroupHeartbeatResponse
	// Premature means that a joining member got nothing while partitions are being initialized. The
	// caller may wait for that, and then answer with the outcome of the same join once more.
	Premature bool
}

// Heartbeat decides a ShareGroupHeartbeat that has passed Validate. An error has Kafka's code and
// message, and means that nothing has changed.
func (gs *Groups) Heartbeat(
	now time.Time, client protocol.Client, req *kmsg.ShareGroupHeartbeatRequest,
) (Outcome, error) {
	g, err := gs.find(req.GroupID)
	switch {
	case err == nil:
	case gs.Exists(req.GroupID) || req.MemberEpoch == leaveEpoch:
		return Outcome{}, err
	case req.MemberEpoch != joinEpoch:
		return Outcome{}, protocol.Errorf(kerr.GroupIDNotFound, "Share group %s not found.", req.GroupID)
	default:
		g = newGroup(timeline.New(), req.GroupID)
	}
	if req.MemberEpoch != joinEpoch && !g.hasMember(req.MemberID) {
		return Outcome{}, kind.UnknownMember(g.id, req.MemberID)
	}
	if req.MemberEpoch != leaveEpoch {
		return gs.begin(g, now).heartbeat(client, req)
	}
	return Outcome{
		Effects: gs.remove(g, now, fmt.Sprintf("member %s left", req.MemberID), req.MemberID),
		Response: &kmsg.ShareGroupHeartbeatResponse{
			Version: req.Version, MemberID: &req.MemberID, MemberEpoch: leaveEpoch,
		},
	}, nil
}

// find returns a share group, or GROUP_ID_NOT_FOUND with the reason.
func (gs *Groups) find(id string) (*group, error) {
	switch g, ok := gs.groups.Get(id); {
	case ok:
		return g, nil
	case gs.Exists(id):
		return nil, kind.NotOfType(id, GroupType)
	}
	return nil, kind.NotFound(id)
}

// heartbeat decides a join or a regular heartbeat.
func (c *change) heartbeat(client protocol.Client, req *kmsg.ShareGroupHeartbeatRequest) (Outcome, error) {
	l, id, joining := c.gs.liveOf(c.g.id, c.cluster), req.MemberID, req.MemberEpoch == joinEpoch
	stored, _ := c.g.assignments.Get(id)
	before := nullable.Or(stored, assignment{previousEpoch: -1})
	if !c.g.hasMember(id) && c.g.subscriptions.Len() >= l.settings.maxSize {
		return Outcome{}, kind.GroupFull(GroupType, l.settings.maxSize)
	}
	if err := checkEpoch(before, req.MemberEpoch); err != nil {
		return Outcome{}, err
	}
	if s := c.gs.heard(l, id, c.now); joining {
		s.joined = c.now
	}
	topics, reason := c.subscribe(client, req)
	hasWork, urgent := c.review(l, reason)
	if c.target.epoch < c.info.epoch && (joining || urgent || c.untilAssignment(l) == 0) {
		c.assignTargets()
	}
	after := before
	if before.epoch != c.target.epoch || reason != "" {
		after = c.reconcile(id, before, topics)
		l.progressed = c.now
	}

	out := Outcome{
		Effects:   c.effects(),
		Premature: joining && len(after.partitions) == 0 && len(c.partitions.initializing) > 0,
		Response: &kmsg.ShareGroupHeartbeatResponse{
			Version: req.Version, MemberID: &req.MemberID, MemberEpoch: after.epoch,
			HeartbeatIntervalMillis: int32(c.heartbeatInterval(l).Milliseconds()),
		},
	}
	// A client sends all fields again after an error, when it may have missed an assignment.
	if req.SubscribedTopicNames != nil || !slices.Equal(before.partitions, after.partitions) ||
		req.MemberEpoch != before.epoch {
		out.Response.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for topic, indexes := range assign.ByTopic(after.partitions) {
			out.Response.Assignment.TopicPartitions = append(out.Response.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: topic, Partitions: indexes})
		}
		out.Effects.Ordered = true
	}
	if hasWork {
		out.Effects = runtime.Join(out.Effects, runtime.Effects{Ordered: true, Committed: func() { c.gs.HasWork(c.g.id) }})
	}
	return out, nil
}

// checkEpoch also accepts the previous epoch, because the response with the current one may be lost.
func checkEpoch(a assignment, sent int32) error {
	switch {
	case sent == joinEpoch || sent == a.epoch:
		return nil
	case sent > a.epoch:
		return kind.FencedEpoch(GroupType, sent, a.epoch, "")
	case sent == a.previousEpoch:
		return nil
	}
	return kind.FencedEpoch(GroupType, sent, a.epoch,
		fmt.Sprintf(", and it does not match the previous member epoch (%d)", a.previousEpoch))
}

// subscribe stores what a heartbeat says about its member. It returns the member's topics and, if they
// have changed, the reason for a new group epoch.
func (c *change) subscribe(
	client protocol.Client, req *kmsg.ShareGroupHeartbeatRequest,
) (topics []string, reason string) {
	old, known := c.g.subscriptions.Get(req.MemberID)
	s := nullable.Or(old, subscription{})
	if s.client = client; req.RackID != nil {
		s.rack = req.RackID
	}
	if req.SubscribedTopicNames != nil {
		s.topics = req.SubscribedTopicNames
	}
	switch {
	case !known:
		reason = fmt.Sprintf("member %s joined", req.MemberID)
	case s.equal(old):
		return s.topics, ""
	case !slices.Equal(s.topics, old.topics):
		reason = fmt.Sprintf("member %s changed its subscription", req.MemberID)
	}
	c.setMember(req.MemberID, new(s))
	return s.topics, reason
}

// review brings the group epoch and the list of partitions up to date with the subscribed topics. It
// costs nothing while its inputs are unchanged. hasWork means that there is something to ask of the
// share coordinator, and urgent that initialized partitions wait for their first assignment.
func (c *change) review(l *liveGroup, reason string) (hasWork, urgent bool) {
	inputs := reviewed{c.cluster.Versions().Topics, c.g.info.Get(), c.g.target.Get(), c.g.partitions.Get()}
	if reason == "" && l.reviewed == inputs {
		return false, false
	}
	topics, written := c.subscribedTopics(), len(c.records)
	if reason == "" && kind.MetadataHash(c.cluster, slices.Values(topics)) != c.info.metadataHash {
		reason = "a subscribed topic was created or deleted, or got more partitions"
	}
	if reason == "" && c.target.epoch >= c.info.epoch && c.hasUnassigned(topics) {
		reason, urgent = "the state of new partitions was initialized", true
	}
	if reason != "" {
		c.startEpoch(c.info.epoch+1, reason)
	}
	c.initializeMissing(topics)
	if len(c.records) == written {
		l.reviewed = inputs
	}
	return !c.partitions.isSettled() || !l.verified, urgent
}

// untilAssignment is what remains of the assignment interval. A timestamp in the future is from
// another coordinator's clock, and must not hold the group up.
func (c *change) untilAssignment(l *liveGroup) time.Duration {
	age := c.now.Sub(time.UnixMilli(c.target.assignedAtMs))
	if c.target.assignedAtMs == 0 || age < 0 {
		return 0
	}
	return max(l.settings.assignmentInterval-age, 0)
}

// heartbeatInterval is shorter while the member's next assignment is about to be ready. Waiting for
// the share coordinator does that for two normal intervals at most, so an outage causes no lasting load.
func (c *change) heartbeatInterval(l *liveGroup) time.Duration {
	switch normal := l.settings.heartbeat; {
	case c.target.epoch < c.info.epoch:
		return min(normal, max(c.untilAssignment(l), waitingHeartbeat))
	case len(c.partitions.initializing) > 0 && c.now.Sub(l.began) < 2*normal:
		return min(normal, waitingHeartbeat)
	default:
		return normal
	}
}

// reconcile gives a member its target at once. Partitions may be shared, so nobody has to revoke first.
func (c *change) reconcile(member string, before assignment, topics []string) assignment {
	target, changed := c.targets[member]
	if !changed {
		target = c.g.targetOf(member)
	}
	after := before
	if before.epoch != c.target.epoch {
		after.epoch, after.previousEpoch = c.target.epoch, before.epoch
	}
	after.partitions = slices.DeleteFunc(slices.Clone(target), func(p assign.Partition) bool {
		t, exists := c.cluster.TopicByID(p.Topic)
		_, subscribed := slices.BinarySearch(topics, t.Name)
		return !exists || !subscribed
	})
	if after.epoch != before.epoch || !slices.Equal(after.partitions, before.partitions) {
		c.writeForMember(assignmentRecord, member, after.encode())
	}
	return after
}
