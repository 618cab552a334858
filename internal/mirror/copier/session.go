package copier

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/log"
	"ottla/protocol"
)

const lastVersionByName = 12

// fetchRequest is a Fetch whose version depends on whether all its topics have ids.
type fetchRequest struct {
	*kmsg.FetchRequest
	byName bool
}

func (r fetchRequest) MaxVersion() int16 {
	if r.byName {
		return lastVersionByName
	}
	return r.FetchRequest.MaxVersion()
}

// session turns asks into requests, and responses into replies. If it is incremental and the source grants a
// fetch session (KIP-227), both carry only what has changed.
type session struct {
	incremental bool
	id, epoch   int32 // epoch 0 asks for a new session in place of id
	round       uint64
	entries     map[*partition]*entry
	named       map[wireName]*entry
}

// wireName is a partition as a response names it: by the topic's name or by its id.
type wireName struct {
	topic     string
	id        protocol.TopicID
	partition int32
}

// entry is what both sides remember of a partition.
type entry struct {
	query    query
	reply    reply
	asked    uint64 // the latest round that wanted it
	answered uint64 // the latest round whose response had it
}

func wireNames(p *partition, q query) (byName, byID wireName) {
	return wireName{topic: p.name, partition: p.id.Partition}, wireName{id: q.route.topicID, partition: p.id.Partition}
}

// full reports whether the next request lists all its partitions.
func (s *session) full() bool { return s.epoch == 0 }

func (s *session) reset() { s.epoch = 0 }

func (s *session) request(asks []ask, partitionBytes int32) fetchRequest {
	req := fetchRequest{FetchRequest: kmsg.NewPtrFetchRequest()}
	req.MinBytes = 1
	req.UnknownTags.Set(protocol.FetchCheckedTag, nil)
	if s.incremental {
		req.SessionID, req.SessionEpoch = s.id, s.epoch
	}
	if s.full() {
		s.entries, s.named = map[*partition]*entry{}, map[wireName]*entry{}
	}
	s.round++
	for _, a := range asks {
		req.byName = req.byName || a.route.topicID == protocol.TopicID{}
		e := s.entries[a.p]
		if e == nil {
			e = new(entry)
			byName, byID := wireNames(a.p, a.query)
			if s.named[byName] != nil && !s.full() { // of an earlier leadership
				s.reset()
				return s.request(asks, partitionBytes)
			}
			s.entries[a.p], s.named[byName], s.named[byID] = e, e, e
		}
		if e.asked = s.round; e.query != a.query {
			e.query = a.query
			req.add(a, partitionBytes)
		}
	}
	if len(s.entries) > len(asks) {
		s.forgetUnasked(req)
	}
	return req
}

// add keeps the order of the asks, in which the source fills its response. A topic may so appear repeatedly.
func (r fetchRequest) add(a ask, maxBytes int32) {
	if n := len(r.Topics); n == 0 || r.Topics[n-1].Topic != a.p.name {
		r.Topics = append(r.Topics, kmsg.FetchRequestTopic{Topic: a.p.name, TopicID: a.route.topicID})
	}
	if a.maxBytes > 0 {
		maxBytes = a.maxBytes
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = a.p.id.Partition, int64(a.offset), maxBytes
	p.CurrentLeaderEpoch, p.LastFetchedEpoch = int32(a.route.epoch), int32(a.lastEpoch)
	t := &r.Topics[len(r.Topics)-1]
	t.Partitions = append(t.Partitions, p)
}

func (s *session) forgetUnasked(req fetchRequest) {
	for p, e := range s.entries {
		if e.asked == s.round {
			continue
		}
		req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{
			Topic: p.name, TopicID: e.query.route.topicID, Partitions: []int32{p.id.Partition},
		})
		byName, byID := wireNames(p, e.query)
		delete(s.entries, p)
		delete(s.named, byName)
		delete(s.named, byID)
	}
}

// receive stores a response. It returns the size of its records, and whether an offset was out of range.
func (s *session) receive(resp *kmsg.FetchResponse) (bytes int, outOfRange bool) {
	if s.id = resp.SessionID; s.incremental && s.id != 0 {
		s.epoch = s.epoch%math.MaxInt32 + 1
	} else {
		s.reset()
	}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			e := s.named[wireName{t.Topic, t.TopicID, p.Partition}]
			if e == nil {
				continue
			}
			e.answered, e.reply = s.round, reply{
				err: sourceError(p.ErrorCode), data: p.RecordBatches, start: protocol.Offset(p.LogStartOffset),
				stable: protocol.Offset(p.LastStableOffset), high: protocol.Offset(p.HighWatermark),
				diverged: e.query.lastEpoch >= 0 && p.DivergingEpoch.EndOffset >= 0,
				epochEnd: protocol.Offset(p.DivergingEpoch.EndOffset), arrival: arrivalIn(&p.UnknownTags),
			}
			bytes += len(p.RecordBatches)
			outOfRange = outOfRange || p.ErrorCode == kerr.OffsetOutOfRange.Code
		}
	}
	return bytes, outOfRange
}

// arrivalIn reads protocol.AgeTag. Without it, the records count as arriving when they are copied.
func arrivalIn(tags *kmsg.Tags) log.Arrival {
	return log.ArrivalFromAge(protocol.ParseAge(tagged.Value(tags, protocol.AgeTag)))
}

// reply hands over the reply for a partition. A response omits one whose offsets are unchanged, but a throttled
// response may omit any.
func (s *session) reply(p *partition, throttled bool) (reply, bool) {
	e := s.entries[p]
	r := e.reply
	e.reply.data, e.reply.diverged = nil, false
	return r, e.answered == s.round || e.answered > 0 && r.err == nil && !throttled
}
