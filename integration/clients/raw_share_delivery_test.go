//go:build clients

package clients

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func shareDeliveryCases() []rawCase {
	return []rawCase{
		{"share: sessions v1", func(x *exchange) { shareSessions(x, 1) }},
		{"share: sessions v2", func(x *exchange) { shareSessions(x, 2) }},
		{"share: malformed fetches", shareMalformedFetches}, {"share: unknown partitions", shareUnknownPartitions},
		{"share: a lost connection", shareLostConnection}, {"share: acknowledgement types", shareAcknowledgements},
		{"share: invalid acknowledgements", shareInvalidAcknowledgements}, {"share: renewal", shareRenewal},
		{"share: acquire modes", shareAcquireModes}, {"share: record locks", shareRecordLocks},
		{"share: delivery limit", shareDeliveryLimit}, {"share: lock expiry", shareLockExpiry},
		{"share: isolation levels", shareIsolation}, {"share: offset reset", shareOffsetReset},
		{"share: deleted records", shareDeletedRecords},
	}
}

func shareSessions(x *exchange, v int16) {
	m := x.queue(fmt.Sprint("s-sessions-", v), []string{fromEarliest}, numbered(2), numbered(2), numbered(2))
	m.version = v
	m.fetch(inEpoch(1))
	m.fetch(inEpoch(shareSessionClose))
	m.acknowledge() // in epoch 0
	m.fetch(acknowledging(ack(0, 0, ackAccept)))
	m.fetch(atMost(2))
	m.fetch(inEpoch(5))
	stale := m.acknowledgement(ack(0, 1, ackAccept))
	stale.ShareSessionEpoch = 5
	m.ask(stale)
	m.fetch(atMost(2), func(r *shareFetch) { r.Topics = nil }) // the session remembers the partition
	m.fetch(atMost(0), briefly, acknowledging(ack(0, 1, ackAccept)))
	m.fetch(briefly, func(r *shareFetch) {
		r.Topics = nil
		r.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: m.topic, Partitions: []int32{0}}}
	})
	m.fetch(atMost(2), inEpoch(0)) // a new session keeps the member's locks
	m.fetch(briefly)
	m.fetch(briefly)
	m.fetch(inEpoch(shareSessionClose), acknowledging(ack(2, 2, ackAccept)))
	m.fetch(inEpoch(1))
	m.awaitLag(3)
	m.leave()
}

func shareMalformedFetches(x *exchange) {
	m := x.queue("s-malformed-fetches", []string{fromEarliest})
	for _, change := range []func(*shareFetch){
		func(r *shareFetch) { r.GroupID = nil },
		func(r *shareFetch) { r.MemberID = nil },
		func(r *shareFetch) { r.MemberID = new("") },
		func(r *shareFetch) { r.MemberID = new(strings.Repeat("m", 37)) },
		func(r *shareFetch) { r.ShareSessionEpoch = -2 },
		func(r *shareFetch) { r.IsRenewAck = true },
	} {
		m.fetch(briefly, change)
	}
	for _, change := range []func(*kmsg.ShareAcknowledgeRequest){
		func(r *kmsg.ShareAcknowledgeRequest) { r.GroupID = nil },
		func(r *kmsg.ShareAcknowledgeRequest) { r.MemberID = new("") },
		func(r *kmsg.ShareAcknowledgeRequest) { r.ShareSessionEpoch = 1 },
		func(r *kmsg.ShareAcknowledgeRequest) { r.ShareSessionEpoch = shareSessionClose },
	} {
		req := m.acknowledgement(ack(0, 0, ackAccept))
		change(req)
		m.ask(req)
	}
	m.leave()
}

func shareUnknownPartitions(x *exchange) {
	m := x.queue("s-unknown-partitions", []string{fromEarliest}, numbered(1))
	m.fetch(briefly, func(r *shareFetch) { r.Topics[0].TopicID = nowhere })
	m.fetch(briefly, inEpoch(0), func(r *shareFetch) { r.Topics[0].Partitions[0].Partition = 7 })
	m.fetch(inEpoch(0))
	noTopic := m.acknowledgement(ack(0, 0, ackAccept))
	noTopic.Topics[0].TopicID = nowhere
	m.ask(noTopic)
	noPartition := m.acknowledgement(ack(0, 0, ackAccept))
	noPartition.Topics[0].Partitions[0].Partition = 7
	m.ask(noPartition)
	m.leave()
}

func shareLostConnection(x *exchange) {
	a := x.queue("s-lost", []string{fromEarliest}, numbered(2))
	b := a.another("b")
	a.fetch()
	b.fetch(briefly)
	a.conn.hangUp()
	b.fetchReleased()
	a.fetch()
	b.leave()
	a.epoch = 0
	a.fetchReleased()
	a.leave()
}

func shareAcknowledgements(x *exchange) {
	m := x.queue("s-acks", []string{fromEarliest}, numbered(5), numbered(2), numbered(2))
	m.fetch()
	m.acknowledge(ack(0, 4, ackAccept, ackRelease, ackReject, ackGap, ackRelease), ack(5, 6, ackRelease))
	m.awaitLag(6)
	m.fetch()
	m.acknowledge(ack(1, 1, ackAccept), ack(4, 6, ackReject))
	m.awaitLag(2)
	m.fetch(briefly, acknowledging(ack(7, 8, ackAccept)))
	m.awaitLag(0)
	m.leave()
}

func shareInvalidAcknowledgements(x *exchange) {
	a := x.queue("s-invalid-acks", []string{fromEarliest}, numbered(4), numbered(2))
	b := a.another("b")
	a.fetch(atMost(4))
	b.fetch()
	for _, acks := range [][]shareAck{
		{ack(1, 0, ackAccept)}, {ack(0, 1)}, {ack(0, 2, ackAccept, ackAccept)}, {ack(0, 0, 5)}, {ack(0, 0, -1)},
		{ack(2, 3, ackAccept), ack(0, 1, ackAccept)}, {ack(0, 0, ackRenew)},
		{ack(4, 5, ackAccept)}, {ack(4, 4, ackAccept)}, {ack(9, 9, ackAccept)}, {ack(2, 9, ackAccept)},
		{ack(1, 1, ackAccept), ack(4, 4, ackAccept)}, // fails as a whole
		{ack(1, 1, ackAccept)}, {ack(1, 1, ackAccept)}, {ack(0, 0, ackAccept)}, {ack(0, 0, ackAccept)},
	} {
		a.acknowledge(acks...)
	}
	a.fetch(briefly, acknowledging(ack(4, 5, ackAccept)))
	a.awaitLag(4)
	a.leave()
	b.leave()
}

func shareRenewal(x *exchange) {
	for _, enable := range []string{"true", "false"} {
		m := x.queue("s-renew-"+enable, []string{fromEarliest, "share.renew.acknowledge.enable=" + enable}, numbered(2))
		m.fetch()
		renewal := m.acknowledgement(ack(0, 1, ackRenew))
		renewal.IsRenewAck = true
		m.ask(renewal)
		m.fetch(acknowledging(ack(0, 1, ackAccept, ackRenew)), atMost(0), func(r *shareFetch) {
			r.IsRenewAck, r.MaxWaitMillis, r.MinBytes, r.MaxBytes = true, 0, 0, 0
		})
		m.version = 1
		m.acknowledge(ack(1, 1, ackRenew))
		m.leave()
	}
}

func shareAcquireModes(x *exchange) {
	m := x.queue("s-modes", []string{fromEarliest}, numbered(5), numbered(5), numbered(5), numbered(2), numbered(2),
		numbered(2), numbered(2))
	m.fetch(atMost(2))
	m.fetch(exactly(2))
	m.fetch(exactly(4))
	m.fetch(atMost(1))
	m.fetch(func(r *shareFetch) { r.MaxBytes = 1 })
	m.fetch(func(r *shareFetch) { r.BatchSize = 2 })
	m.acknowledge(ack(0, 4, ackRelease))
	m.fetch(exactly(3))
	m.leave()
}

func shareRecordLocks(x *exchange) {
	m := x.queue("s-locks", []string{fromEarliest, "share.partition.max.record.locks=100"},
		numbered(60), numbered(60), numbered(60))
	m.fetch()
	m.fetch(briefly)
	m.acknowledge(ack(0, 59, ackAccept))
	m.fetch()
	m.leave()
}

// shareDeliveryLimit releases one record until it is archived.
func shareDeliveryLimit(x *exchange) {
	m := x.queue("s-limit", []string{fromEarliest, "share.delivery.count.limit=3"}, numbered(1))
	for range 3 {
		m.fetch()
		m.acknowledge(ack(0, 0, ackRelease))
	}
	m.fetch(briefly)
	m.awaitLag(0)
	m.leave()
}

func shareLockExpiry(x *exchange) {
	a := x.queue("s-expiry", []string{fromEarliest, "share.record.lock.duration.ms=1000"}, numbered(2))
	b := a.another("b")
	a.fetch()
	b.fetch()
	a.acknowledge(ack(0, 1, ackAccept))
	b.acknowledge(ack(0, 1, ackAccept))
	b.awaitLag(0)
	a.leave()
	b.leave()
}

// shareIsolation has a committed, an aborted and an open transaction, each followed by a plain record.
func shareIsolation(x *exchange) {
	for _, level := range []string{"read_committed", "read_uncommitted"} {
		g := "s-" + level
		m := x.queue(g, []string{fromEarliest, "share.isolation.level=" + level})
		for n, outcome := range []string{"commit", "abort", "open"} {
			i := x.transact(g + outcome)
			i.concluded(3, i.additionOf(i.epoch, g, 0))
			i.produce(9, g, m.topic, 0, i.epoch, 0)
			if outcome != "open" {
				i.end(3, i.epoch, outcome == "commit")
				x.awaitEnd(g, int64(3*n+2))
			}
			x.fill(g, 0, batchOf("after "+outcome))
		}
		m.drain(map[string]int64{"read_committed": 5, "read_uncommitted": 7}[level])
		m.fetch(briefly)
		m.leave()
	}
}

func (x *exchange) awaitEnd(topic string, end int64) {
	eventually("the end of "+topic, func() error {
		if got := must[*kmsg.ListOffsetsResponse](x, 5, listOf(topic, -1)).Topics[0].Partitions[0].Offset; got != end {
			return fmt.Errorf("offset %d, want %d", got, end)
		}
		return nil
	})
}

func shareOffsetReset(x *exchange) {
	recent := numbered(1).with(func(b *batch) { b.first = time.Now().UnixMilli(); b.max = b.first })
	m := x.queue("s-by-duration", []string{"share.auto.offset.reset=by_duration:PT1H"}, numbered(2), recent)
	m.fetch()
	m.leave()

	m = x.queue("s-latest", nil, numbered(2))
	m.fetch(func(r *shareFetch) { r.MaxWaitMillis = 1000 })
	x.fill(m.group, 0, numbered(1))
	m.fetch()
	m.acknowledge(ack(2, 2, ackAccept))
	m.awaitLag(0)
	m.leave()
}

func shareDeletedRecords(x *exchange) {
	m := x.queue("s-deleted-records", []string{fromEarliest}, numbered(2), numbered(2), numbered(2))
	m.fetch(atMost(2))
	m.acknowledge(ack(0, 1, ackAccept))
	x.ask(2, deleteOf(m.group, 0, 4))
	m.drain(5)
	m.leave()
}
