package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/audit"
)

const (
	fetchBytes = 256 << 10 // from each leader, or one larger batch
	fetchWait  = 500 * time.Millisecond
	// stallTime is how long a partition may fail before that is reported. It covers a leader change.
	stallTime = 20 * time.Second
)

// OutOfRangeError says that a partition does not have a Reader's position.
type OutOfRangeError struct {
	Partition Partition
	Offset    int64
}

func (e *OutOfRangeError) Error() string {
	return fmt.Sprintf("partition %s does not have offset %d", e.Partition, e.Offset)
}

// Visit gets a record that is valid during the call. If it returns false, the record stays unread.
type Visit func(Partition, *batch.Record) bool

// Reader fetches only while it is read, and holds at most one response of each leader. It has its own connections,
// because a waiting or throttled fetch holds up other requests. It is not safe for concurrent use.
type Reader struct {
	client    *Client
	isolation Isolation
	cursors   map[Partition]*cursor
	fetching  map[protocol.BrokerID]bool
	results   chan *fetch
	current   *fetch // a response that is partly read
	round     int    // counts the calls of Refresh

	quota      Quota                           // as of the connections
	mutedUntil map[protocol.BrokerID]time.Time // the end of each leader's throttle
}

type cursor struct {
	next int64
	end  int64 // as the leader has last told it in this round, or unknownEnd
	// floor is the first position or the last committed one, and furthest is the highest position before an Undo.
	floor, furthest int64
	outage
}

const unknownEnd = math.MaxInt64

// outage is a run of retriable failures.
type outage struct {
	failure error
	since   time.Time
}

func (o *outage) note(failure error) {
	if o.failure == nil || errors.Is(o.failure, ErrThrottled) != errors.Is(failure, ErrThrottled) {
		o.since = time.Now()
	}
	o.failure = failure
}

func (o *outage) lasting() error {
	if time.Since(o.since) < stallTime {
		return nil
	}
	return o.failure
}

// fetch is one request with its outcome.
type fetch struct {
	leader     protocol.BrokerID
	round      int
	offsets    map[Partition]int64
	hurried    bool
	answers    map[protocol.TopicIDPartition]*kmsg.FetchResponseTopicPartition
	mutedUntil time.Time
	err        error
}

// NewReader returns a Reader without partitions, which the caller must close.
func (c *Cluster) NewReader(user audit.Client, level Isolation) (*Reader, error) {
	client, err := c.Connect(user)
	if err != nil {
		return nil, err
	}
	r := &Reader{isolation: level, cursors: map[Partition]*cursor{}}
	r.use(client)
	return r, nil
}

// use begins on new connections, and forgets the fetches and failures of any earlier ones.
func (r *Reader) use(client *Client) {
	r.client, r.quota = client, client.fetchQuota()
	r.current, r.results = nil, make(chan *fetch)
	r.fetching, r.mutedUntil = map[protocol.BrokerID]bool{}, map[protocol.BrokerID]time.Time{}
	for _, c := range r.cursors {
		c.outage = outage{}
	}
}

// Close ends the fetches in flight.
func (r *Reader) Close() { r.client.Close() }

// ListOffsets is Client.ListOffsets on the Reader's connections, so that it holds up no other request of the user.
func (r *Reader) ListOffsets(ctx context.Context, timestampMs int64, level Isolation, of ...Partition) (Offsets, error) {
	return r.client.ListOffsets(ctx, timestampMs, level, of...)
}

// SetPosition adds a partition, or moves within it.
func (r *Reader) SetPosition(p Partition, offset int64) {
	r.cursors[p] = &cursor{next: offset, end: unknownEnd, floor: offset}
}

// Remove stops reading a partition.
func (r *Reader) Remove(p Partition) { delete(r.cursors, p) }

func (r *Reader) position(p Partition) int64 {
	if c := r.cursors[p]; c != nil {
		return c.next
	}
	return -1
}

// Positions returns the next offset of each partition.
func (r *Reader) Positions() map[Partition]int64 {
	positions := make(map[Partition]int64, len(r.cursors))
	for p, c := range r.cursors {
		positions[p] = c.next
	}
	return positions
}

// Refresh forgets where the partitions end.
func (r *Reader) Refresh() {
	r.round++
	for _, c := range r.cursors {
		c.end = unknownEnd
	}
}

// CaughtUp reports whether all records have been read that existed at the last Refresh.
func (r *Reader) CaughtUp() bool {
	for _, c := range r.cursors {
		if c.next < c.end {
			return false
		}
	}
	return true
}

// Stalled returns the retriable error of a partition that has been failing for long, or a long throttle, or nil.
func (r *Reader) Stalled() error {
	for p, c := range r.cursors {
		if c.lasting() != nil {
			return fmt.Errorf("cannot read partition %s at offset %d: %w", p, c.next, c.failure)
		}
	}
	for p := range r.cursors {
		leader, _ := r.client.leaderOf(p) // Read reports the error
		if wait := time.Until(r.mutedUntil[leader]); wait > stallTime {
			return throttledFor(wait)
		}
	}
	return nil
}

// Read visits the records of the next response, if one arrives within wait. It returns no retriable error.
func (r *Reader) Read(ctx context.Context, wait time.Duration, visit Visit) error {
	if err := r.applyQuota(); err != nil {
		return err
	}
	for _, until := range r.mutedUntil {
		if left := time.Until(until); left > 0 {
			wait = min(wait, left)
		}
	}
	if err := r.startFetches(); err != nil {
		return err
	}
	if r.current == nil {
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		case r.current = <-r.results:
		}
	}
	if r.current == nil || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	r.mutedUntil[r.current.leader] = r.current.mutedUntil
	err := r.deliver(r.current, visit)
	if len(r.current.offsets) == 0 {
		delete(r.fetching, r.current.leader)
		r.current = nil
	}
	return err
}

// applyQuota replaces the connections after a change of the quota, because they would stay muted.
func (r *Reader) applyQuota() error {
	if r.client.fetchQuota() == r.quota {
		return nil
	}
	fresh, err := r.client.cluster.Connect(r.client.user)
	if err != nil {
		return err
	}
	r.client.Close()
	r.use(fresh)
	return nil
}

func (r *Reader) startFetches() error {
	fetches := map[protocol.BrokerID]*fetch{}
	for p, c := range r.cursors {
		leader, err := r.client.leaderOf(p)
		switch {
		case errors.Is(err, ErrDeleted):
			return fmt.Errorf("cannot read topic %s: %w", p.Topic, err)
		case err != nil:
			c.note(err)
		case !r.fetching[leader] && !time.Now().Before(r.mutedUntil[leader]):
			if fetches[leader] == nil {
				fetches[leader] = &fetch{leader: leader, round: r.round, offsets: map[Partition]int64{}}
			}
			f := fetches[leader]
			f.offsets[p], f.hurried = c.next, f.hurried || c.end == unknownEnd
		}
	}
	for leader, f := range fetches {
		r.fetching[leader] = true
		go f.run(r.client, r.isolation, r.results)
	}
	return nil
}

func (f *fetch) request(level Isolation) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxBytes, req.IsolationLevel, req.SessionEpoch = 1, fetchBytes, int8(level), -1
	if !f.hurried {
		req.MaxWaitMillis = int32(fetchWait.Milliseconds())
	}
	req.UnknownTags.Set(protocol.FetchCheckedTag, nil)      // so the leader notices corruption, and repairs it
	for t, indexes := range byTopic(maps.Keys(f.offsets)) { // in random order, so that no partition starves
		topic := kmsg.FetchRequestTopic{Topic: t.name, TopicID: t.id}
		for _, index := range indexes {
			asked := kmsg.NewFetchRequestTopicPartition()
			asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = index, f.offsets[t.partition(index)], fetchBytes
			topic.Partitions = append(topic.Partitions, asked)
		}
		req.Topics = append(req.Topics, topic)
	}
	return req
}

func (f *fetch) run(client *Client, level Isolation, results chan<- *fetch) {
	ctx := client.Context()
	resp, err := client.ask(ctx, f.leader, f.request(level))
	failed := false
	if err == nil {
		fetched := resp.(*kmsg.FetchResponse)
		err = kerr.ErrorForCode(fetched.ErrorCode)
		f.mutedUntil = time.Now().Add(time.Duration(fetched.ThrottleMillis) * time.Millisecond)
		if fetched.ThrottleMillis > 0 && len(fetched.Topics) == 0 {
			err = ErrThrottled
		}
		f.answers = map[protocol.TopicIDPartition]*kmsg.FetchResponseTopicPartition{}
		for _, t := range fetched.Topics {
			for _, p := range t.Partitions {
				f.answers[protocol.TopicIDPartition{ID: t.TopicID, Partition: p.Partition}] = &p
				failed = failed || p.ErrorCode != 0
			}
		}
	}
	f.err = err
	if failed || err != nil {
		retry.Sleep(ctx, backoff)
	}
	select {
	case results <- f:
	case <-ctx.Done():
	}
}

// deliver leaves in f.offsets what is still to be read.
func (r *Reader) deliver(f *fetch, visit Visit) error {
	for p, offset := range f.offsets {
		c, answer, err := r.cursors[p], f.answers[protocol.TopicIDPartition{ID: p.ID, Partition: p.Index}], f.err
		delete(f.offsets, p)
		if c == nil || c.next != offset {
			continue
		}
		if answer != nil {
			err = kerr.ErrorForCode(answer.ErrorCode)
		}
		c.note(err)
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange):
			return &OutOfRangeError{p, offset}
		case err != nil && !kerr.IsRetriable(err) && !errors.Is(err, ErrThrottled):
			return fmt.Errorf("cannot read partition %s: %w", p, err)
		case err != nil || answer == nil:
			continue
		}
		if f.round == r.round {
			c.end = answer.HighWatermark
			if r.isolation == ReadCommitted {
				c.end = answer.LastStableOffset
			}
		}
		stopped, err := c.walk(p, answer, visit)
		if err != nil {
			return err
		}
		if stopped {
			f.offsets[p] = c.next
			return nil
		}
	}
	return nil
}

func (c *cursor) walk(p Partition, answer *kmsg.FetchResponseTopicPartition, visit Visit) (stopped bool, _ error) {
	fetched := admin.Fetched{Batches: answer.RecordBatches, Aborted: answer.AbortedTransactions}
	next, err := fetched.Walk(c.next, math.MaxInt64, func(record *batch.Record) bool {
		stopped = !visit(p, record)
		if !stopped {
			c.next = int64(record.Offset) + 1
		}
		return !stopped
	})
	if err != nil {
		return true, fmt.Errorf("cannot read partition %s: %w", p, err)
	}
	if !stopped {
		c.next = next // past markers and aborted records
	}
	return stopped, nil
}
