package delivery

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/fair"
	"ottla/protocol"
	"ottla/protocol/sharefetch"
)

type sessionKey struct{ group, member string }

// session is a member's share session on this broker: the partitions that it fetches from, and the
// epoch of its next request.
type session struct {
	sessionKey
	principal protocol.Principal
	// ended is closed when the session leaves the cache.
	ended chan struct{}
	// closed is set before the member's records are released. A fetch reads it under the partition's
	// lock, so it cannot acquire records that the release has missed.
	closed atomic.Bool
	// replaced says that a new session of the member has taken over its records.
	replaced atomic.Bool
	// acquiredAt is when the member last acquired records, in epoch nanoseconds.
	acquiredAt atomic.Int64
	configs    configCache

	// Guarded by sessions.mu.
	epoch      int32
	fetches    int                 // ShareFetch requests after the first
	partitions []*sessionPartition // replaced, never changed in place
	index      map[protocol.TopicIDPartition]struct{}
	latest     *request // the last request that may wait for records
}

// sessionPartition is one partition of a session.
type sessionPartition struct {
	protocol.TopicIDPartition
	// added is the tick of Manager.ticks at which it joined the session. See partition.confirmed.
	added uint64
	// reported is false while the next response must mention the partition even without records: after
	// it was added, and after an error.
	reported atomic.Bool
}

// sessions is the cache of share sessions. It evicts none: a session ends with its connection.
type sessions struct {
	maxSessions, maxPartitions int

	mu         sync.Mutex
	byMember   map[sessionKey]*session
	partitions int // of all sessions
}

// entered is a request's view of its session.
type entered struct {
	*session
	partitions []*sessionPartition
	rotation   int // session.fetches
	opened     bool
	// previous is the session's earlier request, which should stop waiting for records.
	previous *request
}

// enter checks a request against its session and applies its changes to it. Nothing changes if it
// fails. tick marks the partitions that are added.
func (c *sessions) enter(req *sharefetch.Request, r *request, tick uint64) (entered, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.byMember[sessionKey{req.Group, req.Member}]
	switch opens := req.Epoch == sharefetch.OpenEpoch; {
	case opens && req.Fetch == nil:
		return entered{}, kerr.InvalidShareSessionEpoch
	case opens && len(req.Acknowledgements) > 0:
		return entered{}, kerr.InvalidRequest
	case s != nil && s.principal != req.Principal:
		return entered{}, protocol.Errorf(kerr.ShareSessionNotFound,
			"The share session of this member id belongs to another principal.")
	case opens:
		return c.open(req, r, s, tick)
	case s == nil:
		return entered{}, kerr.ShareSessionNotFound
	case req.Epoch == sharefetch.CloseEpoch:
		return entered{session: s}, nil
	case req.Epoch != s.epoch:
		return entered{}, kerr.InvalidShareSessionEpoch
	}
	if req.Fetch != nil && !c.change(s, req.Fetch, tick) {
		return entered{}, c.errTooManyPartitions()
	}
	if s.epoch == math.MaxInt32 {
		s.epoch = 0
	}
	s.epoch++
	e := entered{session: s, partitions: s.partitions}
	if req.Fetch != nil {
		s.fetches++
		e.rotation, e.previous, s.latest = s.fetches, s.latest, r
	}
	return e, nil
}

// open starts a session, in place of old if that is not nil. As in Kafka, the member keeps its records.
func (c *sessions) open(req *sharefetch.Request, r *request, old *session, tick uint64) (entered, error) {
	one := func(string, *session) int64 { return 1 }
	if old == nil && !c.fits(req.Group, len(c.byMember)+1, c.maxSessions, one) {
		return entered{}, kerr.ShareSessionLimitReached
	}
	s := &session{
		sessionKey: sessionKey{req.Group, req.Member}, principal: req.Principal, ended: make(chan struct{}),
		epoch: 1, index: map[protocol.TopicIDPartition]struct{}{}, latest: r,
	}
	if !c.change(s, &sharefetch.Fetch{Added: req.Fetch.Added}, tick) {
		return entered{}, c.errTooManyPartitions()
	}
	e := entered{session: s, partitions: s.partitions, opened: true}
	if old != nil {
		old.replaced.Store(true)
		e.previous = c.removeLocked(old)
	}
	c.byMember[s.sessionKey] = s
	return e, nil
}

// fits reports whether a group may raise the use of a limit to total. Groups that hold much of it leave a reserve.
// use tells how much of the limit a session holds.
func (c *sessions) fits(group string, total, limit int, use func(string, *session) int64) bool {
	if total <= limit-fair.Reserve(limit) {
		return true
	}
	return total <= limit && !fair.Fills(fair.Held(group, c.byGroup, use), int64(total))
}

// byGroup yields each session with its group.
func (c *sessions) byGroup(yield func(string, *session) bool) {
	for key, s := range c.byMember {
		if !yield(key.group, s) {
			return
		}
	}
}

func (c *sessions) errTooManyPartitions() error {
	return protocol.Errorf(kerr.ShareSessionLimitReached,
		"The share sessions of this broker may hold %d partitions in all. The limit grows with its memory.",
		c.maxPartitions)
}

// change adds and forgets partitions. It returns false, and changes nothing, if there is no space.
func (c *sessions) change(s *session, f *sharefetch.Fetch, tick uint64) bool {
	var added []*sessionPartition
	for _, p := range f.Added {
		if _, known := s.index[p]; !known {
			s.index[p] = struct{}{}
			added = append(added, &sessionPartition{TopicIDPartition: p, added: tick})
		}
	}
	partitions := func(_ string, s *session) int64 { return int64(len(s.partitions)) }
	if len(added) > 0 && !c.fits(s.group, c.partitions+len(added), c.maxPartitions, partitions) {
		for _, p := range added {
			delete(s.index, p.TopicIDPartition)
		}
		return false
	}
	if len(added) == 0 && len(f.Forgotten) == 0 {
		return true
	}
	for _, p := range f.Forgotten {
		delete(s.index, p)
	}
	next := slices.DeleteFunc(slices.Concat(s.partitions, added), func(p *sessionPartition) bool {
		_, kept := s.index[p.TopicIDPartition]
		return !kept
	})
	c.partitions += len(next) - len(s.partitions)
	s.partitions = next
	return true
}

// remove takes s out of the cache, and returns its last fetch. It returns false if s had left already.
func (c *sessions) remove(s *session) (latest *request, removed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byMember[s.sessionKey] != s {
		return nil, false
	}
	return c.removeLocked(s), true
}

func (c *sessions) removeLocked(s *session) (latest *request) {
	delete(c.byMember, s.sessionKey)
	c.partitions -= len(s.partitions)
	s.closed.Store(true)
	close(s.ended)
	latest, s.latest = s.latest, nil
	return latest
}

func (c *sessions) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.byMember)
}
