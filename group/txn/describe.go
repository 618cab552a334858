package txn

import (
	"encoding/binary"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/internal/base/tagged"
	"ottla/protocol"
)

// read looks at the shard of an id.
func (c *Coordinator) read(id string, look func(*Shard, protocol.Offset, time.Time), failed func(error)) {
	c.on(id, failed, func(shard int32) { c.shards.Read(shard, look, failed) })
}

// describe answers a DescribeTransactions; an error is the id's that it concerns.
func (c *Coordinator) describe(req *kmsg.DescribeTransactionsRequest, done func(kmsg.Response)) {
	resp := req.ResponseKind().(*kmsg.DescribeTransactionsResponse)
	resp.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(req.TransactionalIDs))
	whole := async.Gather(len(req.TransactionalIDs), func() { done(resp) })
	for n, id := range req.TransactionalIDs {
		out := &resp.TransactionStates[n]
		out.TransactionalID = id
		fail := func(err error) {
			out.ErrorCode = protocol.ErrorCode(err)
			whole()
		}
		c.read(id, func(s *Shard, committed protocol.Offset, _ time.Time) {
			t, _ := s.all.GetAt(int64(committed), id)
			if t == nil {
				fail(kerr.TransactionalIDNotFound)
				return
			}
			out.State, out.TimeoutMillis, out.StartTimestamp = t.state.String(), t.timeoutMs, t.startMs
			out.ProducerID, out.ProducerEpoch = int64(t.producer), int16(t.epoch)
			byTopic(t.partitions, func(topic string, partitions []int32) {
				out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: topic, Partitions: partitions})
			})
			whole()
		}, fail)
	}
}

// filter is what a ListTransactions asks for.
type filter struct {
	req    *kmsg.ListTransactionsRequest
	states []kmsg.TransactionState
	ids    *regexp.Regexp // nil: all
}

// newFilter reads a request, and tells which states it names that do not exist.
func newFilter(req *kmsg.ListTransactionsRequest) (f filter, unknown []string, err error) {
	f.req = req
	for _, name := range req.StateFilters {
		s := kmsg.TransactionStateEmpty
		for s <= kmsg.TransactionStatePrepareEpochFence && s.String() != name {
			s++
		}
		if s > kmsg.TransactionStatePrepareEpochFence {
			unknown = append(unknown, name)
			continue
		}
		f.states = append(f.states, s)
	}
	if p := req.TransactionalIDPattern; p != nil && *p != "" {
		f.ids, err = regexp.Compile(`^(?:` + *p + `)$`)
	}
	if err != nil {
		err = protocol.Errorf(kerr.InvalidRegularExpression, "%s", err)
	}
	return f, unknown, err
}

func (f *filter) takes(id string, t *transaction, now time.Time) bool {
	switch r := f.req; {
	case len(r.ProducerIDFilters) > 0 && !slices.Contains(r.ProducerIDFilters, int64(t.producer)),
		len(r.StateFilters) > 0 && !slices.Contains(f.states, t.state),
		r.DurationFilterMillis >= 0 && now.UnixMilli()-t.startMs <= r.DurationFilterMillis,
		f.ids != nil && !f.ids.MatchString(id):
		return false
	}
	return true
}

// list answers a ListTransactions out of the shards that are led here. One that is still loading makes the answer an error: a list with a part missing would pass for the whole.
func (c *Coordinator) list(req *kmsg.ListTransactionsRequest, done func(kmsg.Response)) {
	resp := req.ResponseKind().(*kmsg.ListTransactionsResponse)
	f, unknown, err := newFilter(req)
	if resp.UnknownStateFilters = unknown; err != nil {
		resp.ErrorCode = protocol.ErrorCode(err)
		done(resp)
		return
	}
	var covered []byte
	c.shards.ReadAll(func(shard int32, s *Shard, committed protocol.Offset, now time.Time) {
		covered = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(covered, uint32(shard)), uint32(c.ledIn(shard, s)))
		for id, t := range s.all.AllAt(int64(committed)) {
			if f.takes(id, t, now) {
				resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{TransactionalID: id, ProducerID: int64(t.producer), TransactionState: t.state.String()})
			}
		}
	}, func(err error) {
		if err != nil {
			resp.ErrorCode, resp.TransactionStates = protocol.ErrorCode(err), nil
		}
		if tagged.Has(&req.UnknownTags, coveredTag) {
			resp.UnknownTags.Set(coveredTag, covered)
		}
		done(resp)
	})
}

// coveredTag is a field of our own in ListTransactions: in a request it asks which partitions of __transaction_state the list is of, and in the answer it tells. A list has no word for one that its broker leads and has not heard of
// yet, and would pass for the whole.
const coveredTag = 10_000

// askCovered has the answer to req tell what Covered reads.
func askCovered(req *kmsg.ListTransactionsRequest) { req.UnknownTags.Set(coveredTag, nil) }

// Covered is the partitions of __transaction_state that a list is of, with the epochs of the leaderships that gave it.
func Covered(resp *kmsg.ListTransactionsResponse) map[int32]protocol.LeaderEpoch {
	all := map[int32]protocol.LeaderEpoch{}
	resp.UnknownTags.Each(func(tag uint32, b []byte) {
		for ; tag == coveredTag && len(b) >= 8; b = b[8:] {
			all[int32(binary.BigEndian.Uint32(b))] = protocol.LeaderEpoch(binary.BigEndian.Uint32(b[4:]))
		}
	})
	return all
}
