package tier

// This file serves the reads of range objects on the followers of diskless partitions.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/remote"
	"ottla/log"
	"ottla/protocol"
)

const (
	// An excerpt is used for half the delete delay, but within these bounds. A failure lasts for the lower one.
	minExcerptAge, maxExcerptAge = time.Second, 5 * time.Minute
	// maxExcerpts bounds the excerpts of one partition, whose consumers may be far apart.
	maxExcerpts = 16
)

// FollowerOptions configure a FollowerReader. All but Go are required.
type FollowerOptions struct {
	// Excerpt is catalog.Client.Excerpt.
	Excerpt     func(context.Context, protocol.TopicIDPartition, protocol.Offset) (catalog.Entry, error)
	Cache       *remote.Cache
	DeleteDelay func() time.Duration
	// Go starts a load, which blocks only in Excerpt. nil means a goroutine.
	Go func(func())
}

// FollowerReader reads range objects without a claim, by excerpts of catalog entries that it loads on demand.
type FollowerReader struct {
	o      FollowerOptions
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	loads  sync.WaitGroup

	mu         sync.Mutex
	partitions map[protocol.TopicIDPartition]*followed
	purged     time.Time
}

// followed is what a FollowerReader knows about one partition.
type followed struct {
	excerpts []*excerpt    // oldest first
	loading  chan struct{} // nil unless a load is running
	loaded   time.Time     // when the latest load ended
	err      error         // of that load
}

// excerpt is immutable.
type excerpt struct {
	catalog.Entry
	loaded, expires time.Time
}

// answers reports whether e decides a read. An excerpt from before a compaction does not: it could show a value
// whose tombstone the next excerpt lacks.
func (e *excerpt) answers(from, cleaned protocol.Offset) bool {
	r := e.Ranges
	return from < e.Start || e.Cleaned >= cleaned && len(r) > 0 && r[0].Base <= from && from < r[len(r)-1].Next
}

// NewFollowerReader returns a reader. Close must follow.
func NewFollowerReader(o FollowerOptions) *FollowerReader {
	r := &FollowerReader{o: o, partitions: map[protocol.TopicIDPartition]*followed{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if o.Go == nil {
		r.o.Go = r.loads.Go
	}
	return r
}

// Close cancels the loads, and waits for them.
func (r *FollowerReader) Close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.loads.Wait()
}

// Read is Partition.Read for the log of a follower.
func (r *FollowerReader) Read(l *log.Log, o log.ReadOptions, limit protocol.Offset, out *log.ReadResult) error {
	id := protocol.TopicIDPartition{ID: l.TopicID(), Partition: l.TopicPartition().Partition}
	for {
		e, err := r.find(id, o.From, l.TierState().Cleaned)
		if err != nil {
			return err
		}
		if o.From < e.Start {
			return protocol.Errorf(kerr.OffsetOutOfRange, "offset %d is below the log start offset %d", o.From, e.Start)
		}
		err = r.o.Cache.Read(id, e.Ranges, o, limit, out)
		_, pending := errors.AsType[*log.PendingError](err)
		if err == nil || pending || time.Since(e.loaded) < minExcerptAge {
			return err
		}
		r.forget(id, e) // a Trim or a Replace may have taken the object
	}
}

// find returns the newest excerpt that answers a read, or starts to load one.
func (r *FollowerReader) find(id protocol.TopicIDPartition, from, cleaned protocol.Offset) (*excerpt, error) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.purge(now)
	p := r.partitions[id]
	if p == nil {
		p = &followed{}
		r.partitions[id] = p
	}
	for _, e := range slices.Backward(p.excerpts) {
		if now.Before(e.expires) && e.answers(from, cleaned) {
			return e, nil
		}
	}
	switch {
	case r.ctx.Err() != nil:
		return nil, kerr.NotLeaderForPartition
	case p.err != nil && now.Sub(p.loaded) < minExcerptAge:
		return nil, protocol.Errorf(kerr.KafkaStorageError, "cannot look up the objects in the catalog: %v", p.err)
	case p.loading == nil:
		p.loading = make(chan struct{})
		r.o.Go(func() { r.load(p, id, from, cleaned) })
	}
	return nil, &log.PendingError{Ready: p.loading}
}

func (r *FollowerReader) load(p *followed, id protocol.TopicIDPartition, from, cleaned protocol.Offset) {
	ctx, cancel := context.WithTimeout(r.ctx, catalogPatience)
	defer cancel()
	entry, err := r.o.Excerpt(ctx, id, from)
	e := &excerpt{Entry: entry, loaded: time.Now()}
	e.expires = e.loaded.Add(min(max(r.o.DeleteDelay()/2, minExcerptAge), maxExcerptAge))
	if err == nil && !e.answers(from, cleaned) {
		err = fmt.Errorf("it has no current object for offset %d", from)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		p.excerpts = append(p.excerpts[max(0, len(p.excerpts)+1-maxExcerpts):], e)
	}
	close(p.loading)
	p.loading, p.loaded, p.err = nil, e.loaded, err
}

func (r *FollowerReader) forget(id protocol.TopicIDPartition, e *excerpt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.partitions[id]; p != nil {
		p.excerpts = slices.DeleteFunc(p.excerpts, func(other *excerpt) bool { return other == e })
	}
}

// purge drops the partitions whose excerpts have all expired. The caller holds mu.
func (r *FollowerReader) purge(now time.Time) {
	if now.Sub(r.purged) < maxExcerptAge {
		return
	}
	r.purged = now
	maps.DeleteFunc(r.partitions, func(_ protocol.TopicIDPartition, p *followed) bool {
		return p.loading == nil && now.Sub(p.loaded) >= maxExcerptAge
	})
}
