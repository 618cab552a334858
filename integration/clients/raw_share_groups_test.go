//go:build clients

package clients

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func shareCases() []rawCase {
	return slices.Concat([]rawCase{
		{"share: members", shareMembers}, {"share: malformed heartbeats", shareMalformed},
		{"share: topics come and go", shareTopics}, {"share: other group types", shareOtherTypes},
		{"share: offsets", shareOffsetAdministration}, {"share: deletion", shareDeletion},
		{"share: the first join", func(x *exchange) {
			x.prepareShare("s-first", 1)
			x.askAll(1, shareBeat("s-first", "a", 0, "s-first"), shareBeat("s-first", "a", -1))
		}},
		{"share: the epoch after a second reset", func(x *exchange) {
			x.prepareShare("s-reset", 1)
			x.askAll(0, alterShareOffset("s-reset", "s-reset", 0, 0), alterShareOffset("s-reset", "s-reset", 0, 0))
			x.ask(1, shareDescribe("s-reset"))
		}},
	}, shareDeliveryCases(), deadLetterCases())
}

func (x *exchange) askAll(version int16, requests ...kmsg.Request) {
	for _, req := range requests {
		x.ask(version, req)
	}
}

// shareMembers has one partition, which all members share, so the assignor has no choice.
func shareMembers(x *exchange) {
	const g = "s-members"
	x.prepareShare(g, 1)
	first := shareBeat(g, "a", 0, g)
	first.RackID = new("rack")
	x.askAll(1, shareBeat(g, "a", 1), shareBeat(g, "a", -1), shareDescribe(g), shareDescribe(""))
	x.joinAssigned(first, 1)
	x.askAll(1,
		shareBeat(g, "a", 3), shareBeat(g, "a", 2, g), shareBeat(g, "a", 3, g), shareDescribe(g),
		shareBeat(g, "a", 4), shareBeat(g, "a", 1), shareBeat(g, "x", 3), shareBeat(g, "x", -1),
		shareBeat(g, "b", 0, g), shareBeat(g, "a", 3), shareBeat(g, "a", 0, g),
		shareBeat(g, "b", 4, "s-nowhere"), shareBeat(g, "b", -1), shareDescribe(g), shareBeat(g, "a", 4),
		shareBeat(g, "a", -1), shareDescribe(g))
}

func shareMalformed(x *exchange) {
	const g = "s-malformed"
	x.coordinated(g)
	blankRack, noTopics := shareBeat(g, "a", 0, g), shareBeat(g, "a", 0)
	blankRack.RackID, noTopics.SubscribedTopicNames = new(""), []string{}
	x.askAll(1, shareBeat(g, "", 0, g), shareBeat(g, " ", 0, g), shareBeat(g, strings.Repeat("m", 37), 0, g),
		shareBeat("", "a", 0, g), blankRack, noTopics, shareBeat(g, "a", 0), shareBeat(g, "a", -2), shareDescribe(g))
}

func shareTopics(x *exchange) {
	const g, late = "s-topics", "s-topics-late"
	x.prepareShare(g, 1)
	x.askAll(1, shareBeat(g, "a", 0, late), shareBeat(g, "a", 2))
	x.topic(late, 3)
	x.published(late + "-created")
	x.joinAssigned(shareBeat(g, "a", 2), 3)
	x.ask(1, shareDescribe(g))
	x.drop(late)
	x.published(late + "-deleted")
	x.askAll(1, shareBeat(g, "a", 4), shareOffsets(g, ""), shareBeat(g, "a", -1))
}

func shareOtherTypes(x *exchange) {
	const g, simple = "s-types", "s-types-simple"
	m := x.queue(g, nil)
	x.coordinated(simple)
	x.ask(9, commitOf(simple, g, m.topic, at{0, 1}))
	x.askAll(1, shareBeat(simple, "a", 0, g), shareBeat(simple, "a", 1), shareBeat(simple, "a", -1),
		shareDescribe(simple), shareOffsets(simple, ""))
	x.askAll(0, alterShareOffset(simple, g, 0, 0), deleteShareOffsets(simple, g))
	others := func() {
		x.ask(9, commitOf(g, g, m.topic, at{0, 1}))
		x.ask(8, commitOf(g, g, m.topic, at{0, 1}))
		x.ask(9, fetchOffsets(9, g, g, m.topic, 0))
		x.ask(0, offsetDeleteOf(g, g, 0))
		x.ask(5, describeGroup(g))
		x.ask(6, describeGroup(g))
		x.ask(9, joinOf(g, "range"))
		x.ask(4, heartbeatOf(g, "a", 1))
		x.ask(5, syncOf(g, "a", 1))
		x.ask(5, leaveOf(g, kmsg.LeaveGroupRequestMember{MemberID: "a"}))
		x.ask(1, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{g}})
		x.ask(1, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: g, MemberID: "c", RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{g},
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
		x.askAll(1, streamsDescribe(g), streamsJoin(g, "c"))
	}
	others()
	m.leave()
	others()
}

func shareOffsetAdministration(x *exchange) {
	const g, fresh = "s-offsets", "s-offsets-fresh"
	m := x.queue(g, []string{fromEarliest}, numbered(3), numbered(3))
	x.askAll(1, shareOffsets(g, ""), shareOffsets(g, g, 0),
		shareOffsets(g, "s-nowhere", 0), shareOffsets("s-unknown", ""), shareOffsets("s-unknown", g, 0),
		shareOffsets("", ""))
	m.fetch()
	m.acknowledge(ack(1, 3, ackAccept))
	m.awaitLag(3)
	x.askAll(0, shareOffsets(g, ""), alterShareOffset(g, g, 0, 0), deleteShareOffsets(g, g))
	m.leave()
	x.askAll(0, alterShareOffset(g, g, 7, 0), alterShareOffset(g, "s-nowhere", 0, 0), alterShareOffset("", g, 0, 0),
		alterShareOffset(g, g, 0, 2))
	m.awaitLag(4)
	x.ask(1, shareOffsets(g, g, 0))
	m = m.another("b")
	m.fetch()
	m.leave()
	x.askAll(0, deleteShareOffsets(g, g, "s-nowhere", g+"-prepared"), deleteShareOffsets(g, g),
		deleteShareOffsets("s-unknown", g), deleteShareOffsets("", g))
	x.askAll(1, shareOffsets(g, ""), shareOffsets(g, g, 0))
	m = m.another("c")
	m.fetch()
	m.leave()

	x.coordinated(fresh)
	x.ask(0, alterShareOffset(fresh, g, 0, 4))
	x.initialized(fresh, 1)
	x.askAll(1, shareOffsets(fresh, ""), shareDescribe(fresh))
}

func shareDeletion(x *exchange) {
	const g = "s-deletion"
	m := x.queue(g, []string{fromEarliest}, numbered(2))
	m.fetch()
	m.acknowledge(ack(0, 1, ackAccept))
	x.ask(2, deleteGroup(g))
	m.leave()
	x.askAll(2, deleteGroup(g), deleteGroup(g))
	x.askAll(1, shareDescribe(g), shareOffsets(g, ""), shareOffsets(g, g, 0))
	m = m.another("b")
	m.fetch()
	m.leave()
}
