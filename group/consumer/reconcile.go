package consumer

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/protocol"
)

// report is the partitions that a member says it owns. nil means that it has not said.
type report []kmsg.ConsumerGroupHeartbeatRequestTopic

// mayOwnAny reports whether the member has not confirmed that it is rid of all these partitions.
func (r report) mayOwnAny(list []held) bool {
	if r == nil {
		return true
	}
	for _, t := range r {
		for _, index := range t.Partitions {
			if contains(list, assign.Partition{Topic: t.TopicID, Index: index}) {
				return true
			}
		}
	}
	return false
}

// within reports whether the member has confirmed that it owns nothing but these partitions.
func (r report) within(list []held) bool {
	for _, t := range r {
		for _, index := range t.Partitions {
			if !contains(list, assign.Partition{Topic: t.TopicID, Index: index}) {
				return false
			}
		}
	}
	return r != nil
}

// reconcile moves a member one step towards its target assignment, and returns it as it is then.
// resubscribed means that this request changed the member's subscription.
func (c *change) reconcile(m *member, owned report, resubscribed bool) *member {
	var next progress
	switch waiting := len(m.revoking) > 0 && owned.mayOwnAny(m.revoking); {
	case !waiting && !m.reconciledTo(c.epochs.assignment):
		next = c.advance(m, owned)
	case resubscribed:
		next = c.dropUnsubscribed(m, owned)
	default:
		return m
	}
	if next.equal(&m.progress) {
		return m
	}
	updated := &member{id: m.id, subscription: m.subscription, progress: next}
	c.writeProgress(updated)
	return updated
}

// advance takes the next step for a member that has no revocation outstanding.
func (c *change) advance(m *member, owned report) progress {
	target, _ := c.target(m.id)
	subscribes := c.subscriptionTest(m)
	next := progress{epoch: m.epoch, previousEpoch: m.epoch}
	var lost []held
	for _, h := range m.assigned {
		if _, ok := slices.BinarySearchFunc(target, h.Partition, assign.Compare); ok && subscribes(h.Topic) {
			next.assigned = append(next.assigned, h)
		} else {
			lost = append(lost, h)
		}
	}
	if len(lost) > 0 && owned.mayOwnAny(lost) {
		next.state, next.revoking = unrevoked, lost
		return next
	}
	next.epoch = c.epochs.assignment
	for _, p := range target {
		switch _, taken := c.g.owners.Get(p); {
		case contains(m.assigned, p) || !subscribes(p.Topic):
		case taken && !contains(m.revoking, p):
			next.state = unreleased
		default:
			next.assigned = append(next.assigned, held{p, next.epoch})
		}
	}
	slices.SortFunc(next.assigned, compareHeld)
	return next
}

// dropUnsubscribed revokes the topics that the member has left, without waiting for a new target.
func (c *change) dropUnsubscribed(m *member, owned report) progress {
	subscribes := c.subscriptionTest(m)
	next := progress{epoch: m.epoch, previousEpoch: m.epoch, state: m.state, revoking: slices.Clone(m.revoking)}
	for _, h := range m.assigned {
		if subscribes(h.Topic) {
			next.assigned = append(next.assigned, h)
		} else {
			next.revoking = append(next.revoking, h)
		}
	}
	if len(next.assigned) == len(m.assigned) {
		return m.progress
	}
	slices.SortFunc(next.revoking, compareHeld)
	if owned.mayOwnAny(next.revoking) {
		next.state = unrevoked
	} else {
		next.revoking = nil
	}
	return next
}

// subscriptionTest returns a test for the existing topics that a member subscribes to. It remembers
// its last answer, because callers walk lists that are sorted by topic.
func (c *change) subscriptionTest(m *member) func(protocol.TopicID) bool {
	matched, _ := c.matching(m.regex)
	var last protocol.TopicID
	subscribed := false
	return func(id protocol.TopicID) bool {
		if id != last {
			t, exists := c.cluster.TopicByID(id)
			_, byName := slices.BinarySearch(m.topics, t.Name)
			_, byRegex := slices.BinarySearch(matched, t.Name)
			last, subscribed = id, exists && (byName || byRegex)
		}
		return subscribed
	}
}
