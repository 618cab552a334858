package handlers

// ListOffsets (key 2), versions 0 to 11: which offset belongs to a time.
//
// Timestamp -1 is the end that the isolation level may see, -2 the log start, -3 the record with the highest timestamp, others the first record at or after them.
//
//	v0  a list of offsets (02_list_offsets_v0.go)
//	v1  one offset and its timestamp (KIP-79)
//	v2  isolation level, throttle time (KIP-98)
//	v3  throttling after the response (KIP-219)
//	v4  current leader epoch; the answer's leader epoch (KIP-320)
//	v5  OFFSET_NOT_AVAILABLE while a new leader's high watermark catches up; before that LEADER_NOT_AVAILABLE (KIP-207)
//	v6  flexible (KIP-482)
//	v7  timestamp -3 (KIP-734)
//	v8  timestamp -4, the local log start (KIP-405)
//	v9  timestamp -5, the last tiered offset, or -1 (KIP-1005)
//	v10 a time-out for what has to be looked up in tiered storage (KIP-1075)
//	v11 timestamp -6, the first offset not tiered yet, or -1 (KIP-1023)
//
// Lookups in tiered storage run in parallel while the call is parked. Those that outlast the request's
// timeout, or without one remote.list.offsets.request.timeout.ms, are REQUEST_TIMED_OUT.
//
// A client's zone replica of a diskless partition asks the leader (zones_forward.go).
//
// With replica id -2 any replica answers, up to its log end. Every other id sees what a consumer
// sees, as there are consumers that say 0 (kafka-python 3). Only the leader searches tiered storage,
// so a follower that lacks some records refuses a search by time with NOT_LEADER_OR_FOLLOWER.
//
// Differs from Apache Kafka: there an id from 0 on lets any client see up to the leader's log end; a partition named twice is answered twice, not once; an unknown isolation level is INVALID_REQUEST instead of UNKNOWN_SERVER_ERROR.

import (
	"errors"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/tagged"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/server"
)

// Timestamps that ask for a place and not for a time.
const (
	latestTimestamp        = -1
	earliestTimestamp      = -2
	maxTimestamp           = -3
	earliestLocalTimestamp = -4
	latestTieredTimestamp  = -5
	earliestPendingUpload  = -6
)

// timestampSince is the first version that knows a special timestamp.
var timestampSince = map[int64]int16{
	latestTimestamp: 0, earliestTimestamp: 0, maxTimestamp: 7, earliestLocalTimestamp: 8, latestTieredTimestamp: 9, earliestPendingUpload: 11,
}

// offsetQuery is one partition of a request.
type offsetQuery = kmsg.ListOffsetsRequestTopicPartition

const readCommitted = 1

var noTimestampOffset = log.TimestampOffset{Timestamp: protocol.NoTimestamp, Offset: protocol.NoOffset, LeaderEpoch: protocol.NoLeaderEpoch}

// promiseTimeout bounds how long an answer waits for a flush.
const promiseTimeout = time.Second

func listOffsets(r *request, req *kmsg.ListOffsetsRequest) kmsg.Response {
	p := &parkedOffsets{request: r, req: req}
	if r.version() > 0 {
		p.twice = repeatedPartitions(req.Topics)
	}
	if p.await() {
		return nil
	}
	return p.response()
}

// parkedOffsets is a ListOffsets that may wait: for tiered storage, and until everything is committed
// that a producer with acks=1 was told of before.
type parkedOffsets struct {
	*request
	req     *kmsg.ListOffsetsRequest
	twice   map[protocol.TopicPartition]bool // the partitions that req names more than once
	waiter  purgatory.Waiter                 // for the promises
	lookups map[*offsetQuery]*tieredLookup
	tiered  *lookupWait // nil without lookups and forwarded queries

	forwarded      map[*offsetQuery]*forwardedQuery
	forwarding     forwarding
	forwardsSearch bool // a leader may have to wait for tiered storage
}

// await parks the call if there is something to wait for.
func (p *parkedOffsets) await() bool {
	type promise struct {
		waiters *purgatory.List
		end     protocol.Offset
	}
	var promises []promise
	img := p.Controller.Image()
	for _, t := range p.req.Topics {
		topic, allowed := img.Topic(t.Topic), p.maySee(t.Topic) // response audits a denial
		for i := range t.Partitions {
			q := &t.Partitions[i]
			if allowed && p.forwardQuery(img, topic, q) {
				continue
			}
			part, err := p.leader(topic, allowed, q.Partition)
			if err != nil || q.Timestamp == earliestTimestamp ||
				p.twice[protocol.TopicPartition{Topic: t.Topic, Partition: q.Partition}] {
				continue
			}
			if end := part.Promised(); end > part.Offsets().HighWatermark {
				promises = append(promises, promise{part.Waiters(), end})
			}
			p.startLookup(part, q, img.HasPointers(t.Topic))
		}
	}
	pending := len(p.lookups)+len(p.forwarded) > 0
	if len(promises) == 0 && !pending {
		return false
	}
	p.call.Park(p)
	var waker purgatory.Waker = p.call
	if pending {
		waker = p.followLookups()
	}
	p.Purgatory.Start(&p.waiter, waker, p.call.Received.Add(promiseTimeout))
	for _, promised := range promises {
		p.waiter.Offset(promised.waiters, promised.end)
	}
	p.waiter.Arm(0)
	return true
}

// forwardQuery leaves q to the leader if this broker is the client's zone replica, and reports whether it did.
func (p *parkedOffsets) forwardQuery(img *image.Image, topic *image.Topic, q *offsetQuery) bool {
	if p.req.ReplicaID == debuggingReplica || !p.knowsTimestamp(q.Timestamp) {
		return false
	}
	forwarded := p.forwardIfZoned(&p.forwarding, p.call, img, topic, q.Partition, leaderQuery{
		API: kmsg.ListOffsets, Timestamp: q.Timestamp, Isolation: p.req.IsolationLevel,
		CurrentEpoch: protocol.LeaderEpoch(q.CurrentLeaderEpoch),
	})
	if forwarded == nil {
		return false
	}
	if p.forwarded == nil {
		p.forwarded = map[*offsetQuery]*forwardedQuery{}
	}
	p.forwarded[q] = forwarded
	p.forwardsSearch = p.forwardsSearch || q.Timestamp >= 0 || q.Timestamp == maxTimestamp
	return true
}

func (p *parkedOffsets) Finish(c *server.Call) {
	p.waiter.Finish()
	if p.tiered != nil {
		p.tiered.waiter.Finish()
		p.tiered.watch.stop()
	}
	p.fill(c, p.response())
}

func (p *parkedOffsets) response() kmsg.Response {
	r, req, twice, listOffset := p.request, p.req, p.twice, p.listOffset
	listOffsetsV0 := p.listOffsetsV0
	type in = offsetQuery
	type out = kmsg.ListOffsetsResponseTopicPartition
	img := r.Controller.Image()
	whole := checkIsolation(req.IsolationLevel)
	fail := func(p *in, err error) out {
		o := kmsg.NewListOffsetsResponseTopicPartition()
		if r.version() < 5 && errors.Is(err, kerr.OffsetNotAvailable) {
			err = kerr.LeaderNotAvailable
		}
		if !r.knowsTimestamp(p.Timestamp) && (errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.NotLeaderForPartition)) {
			err = kerr.UnsupportedVersion // whoever leads it, and whether anybody does: asking elsewhere would not help
		}
		o.Partition, o.ErrorCode = p.Partition, r.code(err)
		return o
	}

	resp := kmsg.NewPtrListOffsetsResponse()
	for _, t := range req.Topics {
		if len(t.Partitions) == 0 && r.version() > 0 {
			continue // not in the answer, as in Apache Kafka's
		}
		answer := kmsg.NewListOffsetsResponseTopic()
		answer.Topic = t.Topic
		topic, allowed := img.Topic(t.Topic), r.mayTopic(protocol.OpDescribe, t.Topic)
		call := func(p *in) (out, error) {
			if r.version() == 0 {
				return listOffsetsV0(topic.ID, p)
			}
			repeated := twice[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}]
			return listOffset(topic.ID, p, repeated)
		}
		if whole != nil {
			answer.Partitions = failAll(t.Partitions, whole, fail)
		} else {
			answer.Partitions = walkReplicas(topic, allowed, t.Partitions, func(p *in) int32 { return p.Partition }, call, fail)
		}
		resp.Topics = append(resp.Topics, answer)
	}
	return resp
}

// listOffset answers for one partition, which the request may have named more than once.
func (p *parkedOffsets) listOffset(id protocol.TopicID, q *offsetQuery,
	repeated bool) (kmsg.ListOffsetsResponseTopicPartition, error) {
	r, req := p.request, p.req
	o := kmsg.NewListOffsetsResponseTopicPartition()
	anyReplica := req.ReplicaID == debuggingReplica
	var leader Partition
	var err error
	forwarded := p.forwarded[q]
	if !anyReplica && forwarded == nil {
		if leader, err = r.Partitions.Leader(id, q.Partition); err != nil {
			return o, err
		}
	}
	var found log.TimestampOffset
	switch {
	case repeated:
		err = kerr.InvalidRequest
	case !r.knowsTimestamp(q.Timestamp):
		err = kerr.UnsupportedVersion
	case forwarded != nil:
		found, err = forwarded.result()
	case anyReplica:
		found, err = lookUpReplica(r.Partitions, id, q)
	default:
		found, err = lookUp(leader, req.IsolationLevel, q)
	}
	if pendingUntil(err) != nil {
		found, err = p.outcome(q)
	}
	if err != nil {
		return o, err
	}
	o.Partition = q.Partition
	o.Timestamp, o.Offset, o.LeaderEpoch = found.Timestamp, int64(found.Offset), int32(found.LeaderEpoch)
	return o, nil
}

// knowsTimestamp tells whether the request's version has this special timestamp, if it is one.
func (r *request) knowsTimestamp(t int64) bool {
	since, special := timestampSince[t]
	return t >= 0 || special && r.version() >= since
}

func lookUp(part Partition, isolation int8, p *kmsg.ListOffsetsRequestTopicPartition) (log.TimestampOffset, error) {
	at := part.Offsets()
	if at.Epoch == protocol.NoLeaderEpoch {
		return log.TimestampOffset{}, kerr.NotLeaderForPartition
	}
	if err := checkEpoch(p.CurrentLeaderEpoch, at.Epoch); err != nil {
		return log.TimestampOffset{}, err
	}
	found := noTimestampOffset
	switch p.Timestamp {
	case latestTimestamp:
		if at.HighWatermark < at.EpochStart {
			return found, kerr.OffsetNotAvailable
		}
		found.Offset, found.LeaderEpoch = at.HighWatermark, at.Epoch
		if isolation == readCommitted {
			found.Offset = at.LastStable
		}
	case earliestTimestamp:
		found.Offset, found.LeaderEpoch = at.LogStart, epochAt(part, at)
	default:
		if !tagged.Has(&p.UnknownTags, protocol.ByArrivalTag) {
			return part.OffsetForTimestamp(p.Timestamp, isolation)
		}
		var err error
		found.Offset, err = part.OffsetForArrival(p.Timestamp)
		return found, err
	}
	return found, nil
}

// epochAt is the leader epoch that holds the log start: the first one that ends beyond it. Epochs end in their order, so it is searched by halving.
func epochAt(part Partition, at log.Offsets) protocol.LeaderEpoch {
	e := sort.Search(int(at.Epoch), func(e int) bool {
		_, end, err := part.EpochEnd(protocol.NoLeaderEpoch, protocol.LeaderEpoch(e))
		return err == nil && end > at.LogStart
	})
	return protocol.LeaderEpoch(e)
}

func checkIsolation(level int8) error {
	if level != 0 && level != readCommitted {
		return kerr.InvalidRequest
	}
	return nil
}

func repeatedPartitions(topics []kmsg.ListOffsetsRequestTopic) map[protocol.TopicPartition]bool {
	var all []protocol.TopicPartition
	for _, t := range topics {
		for _, p := range t.Partitions {
			all = append(all, protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition})
		}
	}
	return repeated(all, func(tp *protocol.TopicPartition) protocol.TopicPartition { return *tp })
}
