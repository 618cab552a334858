package kafka

// Many HTTP clients repeat all records of a request after any failure. This file keeps a lasting failure of one
// partition from storing the other records with each repetition.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/protocol"
)

// maxSuspects bounds the memory of a suspectTable, which keeps the partitions of deleted topics too.
const maxSuspects = 10_000

// ErrWithheld is the error of a record with which nothing is wrong.
var ErrWithheld = errors.New("the record was not written, because another one of the request failed")

// Withhold fails the records that have no error of their own.
func Withhold(records []*Record) {
	for _, r := range records {
		if r.Err == nil {
			r.Err = ErrWithheld
		}
	}
}

// suspect is a partition in which this node's last write has failed.
type suspect struct {
	leaderEpoch protocol.LeaderEpoch
	appendedAt  int64 // the offset of a batch that this leader has appended and not acknowledged, or -1
}

type suspectTable struct {
	mu          sync.Mutex
	byPartition map[Partition]suspect
}

// note takes the outcome of one attempt to write.
func (t *suspectTable) note(p Partition, epoch protocol.LeaderEpoch, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		delete(t.byPartition, p)
		return
	}
	if isBadRecord(err) || errors.Is(err, ErrThrottled) {
		return
	}
	s, known := t.byPartition[p]
	if !known || s.leaderEpoch != epoch {
		s = suspect{leaderEpoch: epoch, appendedAt: -1}
	}
	if appended, ok := errors.AsType[afterAppend](err); ok {
		s.appendedAt = max(s.appendedAt, appended.offset)
	}
	if t.byPartition == nil || len(t.byPartition) >= maxSuspects {
		t.byPartition = map[Partition]suspect{}
	}
	t.byPartition[p] = s
}

func (t *suspectTable) among(shares map[Partition][]*Record) map[Partition]suspect {
	t.mu.Lock()
	defer t.mu.Unlock()
	found := map[Partition]suspect{}
	for p := range shares {
		if s, ok := t.byPartition[p]; ok {
			found[p] = s
		}
	}
	return found
}

// AwaitPartitions reports whether all partitions of the records can take a write before waiting ends. Otherwise it sets
// the Err of the records that have to wait. ctx bounds its requests.
func (c *Client) AwaitPartitions(ctx, waiting context.Context, t *image.Topic, records []*Record, minISR int) bool {
	shares, begun := partitionRecords(t, records), time.Now()
	var obstacles map[Partition]error
	err := retrying(waiting, func() (worst error) {
		found := c.findObstacles(ctx, shares, minISR)
		if obstacles == nil || ctx.Err() == nil { // otherwise the attempt before has the better causes
			obstacles = found
		}
		for _, err := range found {
			worst = graver(worst, err)
		}
		return worst
	})
	if err != nil {
		for p, err := range obstacles {
			fail(shares[p], err)
		}
		return false
	}
	// A client that has left during a wait sends the records again. One that never reads a response does not.
	return waiting.Err() == nil || time.Since(begun) < backoff
}

func (c *Client) findObstacles(ctx context.Context, shares map[Partition][]*Record, minISR int) map[Partition]error {
	found := map[Partition]error{}
	for p := range shares {
		state, err := c.stateOf(p)
		if err != nil {
			found[p] = err
		} else if need := state.MinISR(minISR); len(state.ISR) < need {
			found[p] = protocol.Errorf(kerr.NotEnoughReplicas, "the ISR has %d replicas, but min.insync.replicas requires %d",
				len(state.ISR), need)
		}
	}
	if suspects := c.cluster.suspects.among(shares); len(found) == 0 && len(suspects) > 0 {
		return c.probe(ctx, suspects)
	}
	return found
}

// probe finds the partitions whose leader is silent or still cannot commit. A write would leave a further copy there.
func (c *Client) probe(ctx context.Context, suspects map[Partition]suspect) map[Partition]error {
	query := offsetQuery{client: c, timesMs: map[Partition]int64{}, found: Offsets{}}
	for p := range suspects {
		query.timesMs[p] = End
	}
	failure, found := query.askLeaders(ctx), map[Partition]error{}
	for p, s := range suspects {
		highWatermark, answered := query.found[p]
		state, err := c.stateOf(p)
		switch {
		case err != nil:
			found[p] = err
		case !answered && kerr.IsRetriable(failure): // any other failure is left to the write
			found[p] = failure
		case answered && state.LeaderEpoch == s.leaderEpoch && highWatermark <= s.appendedAt:
			found[p] = protocol.Errorf(kerr.RequestTimedOut,
				"the leader has yet to commit earlier records (see `ottla cluster health`)")
		}
	}
	return found
}

// ProduceTogether is Produce, except that it begins only if the user's quota covers all records, and begins with the
// suspect partitions. If one of those fails again, it withholds the other records.
func (c *Client) ProduceTogether(ctx context.Context, t *image.Topic, records []*Record, timeout time.Duration) {
	shares := partitionRecords(t, records)
	demands, err := c.reserveQuota(shares, timeout-answerTime)
	if err != nil {
		fail(records, err)
		return
	}
	defer c.cluster.throttles.release(demands)
	ctx, cancel := limit(ctx, timeout, len(demands) > 0 && len(records) > 1)
	defer cancel()
	var first []*Record
	for p := range c.cluster.suspects.among(shares) {
		first = append(first, shares[p]...)
		delete(shares, p)
	}
	if len(first) > 0 {
		c.Produce(ctx, t, first)
		records = slices.Concat(slices.Collect(maps.Values(shares))...)
	}
	if slices.ContainsFunc(first, func(r *Record) bool { return r.Err != nil }) {
		Withhold(records)
	} else if len(records) > 0 {
		c.Produce(ctx, t, records)
	}
}

// reserveQuota refuses records whose last batch would wait too long for the throttles that earlier ones cause.
func (c *Client) reserveQuota(shares map[Partition][]*Record, patience time.Duration) (map[*throttle]demand, error) {
	all, q := &c.cluster.throttles, c.cluster.ProduceQuota(c.user.Principal)
	if q.byteRate == 0 {
		return nil, nil
	}
	sizes := map[protocol.BrokerID][]int{} // of the batches for each leader
	for p, share := range shares {
		leader, err := c.leaderOf(p)
		if err != nil {
			return nil, err
		}
		sizes[leader] = append(sizes[leader], batchSizes(share)...)
	}
	demands := map[*throttle]demand{}
	for leader, batches := range sizes {
		total := 0
		for _, size := range batches {
			total += size
		}
		d := demand{all: q.timeFor(total), beforeLast: q.timeFor(total - slices.Min(batches))} // any can be the last
		if d.beforeLast > patience+c.cluster.QuotaBurst {
			return nil, protocol.Errorf(kerr.RecordListTooLarge, "the request needs %.0f seconds of the user's quota of "+
				"%.0f bytes a second; send fewer records at once", d.beforeLast.Seconds(), q.byteRate)
		}
		demands[all.get(throttleKey{c.user.Principal, leader, q})] = d
	}
	return demands, all.reserve(demands, c.cluster.QuotaBurst, patience)
}

// batchSizes estimates the batches of one partition's records.
func batchSizes(records []*Record) []int {
	const batchOverhead, recordOverhead = 150, 12 // the first includes its request
	var sizes []int
	for _, r := range records {
		if len(sizes) == 0 || sizes[len(sizes)-1] >= batchBytes {
			sizes = append(sizes, batchOverhead)
		}
		sizes[len(sizes)-1] += len(r.Key) + len(r.Value) + recordOverhead
	}
	return sizes
}
