package txn

import (
	"fmt"
	"time"

	"ottla/group/internal/budget"
	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// Shard is the machine of one partition of __transaction_state.
type Shard struct {
	runtime.Plain
	settings Settings
	epoch    protocol.LeaderEpoch // of the leadership
	timeline *timeline.Timeline
	all      *timeline.Map[string, *transaction]
	open     *timeline.Map[string, struct{}] // ids of all with an open transaction

	bytes   *timeline.Value[int64] // of all; see bytesOf
	account budget.Account

	committing *timeline.Value[int] // of all; see countCommitting

	shell

	// Soft state: the next coordinator makes its own.
	loaded     bool // all that was replayed is committed
	endings    map[string]*ending
	unfinished []*ending // whose markers are written, and whose last record is not
	waiting    line
	nextAborts time.Time // when open transactions are looked through
	nextExpiry time.Time // when ids are
}

// shell is what a shard has done by others. None of it waits.
type shell struct {
	begin   func(*ending)                              // have markers written, and complete called afterwards
	version func() int16                               // of transactions, as the cluster has it
	aborted func(id string, t *transaction, err error) // tell that a transaction had run out of time; err: it could not be aborted yet
}

func newShard(s Settings, sh shell, t *timeline.Timeline) *Shard {
	return &Shard{settings: s, timeline: t, all: timeline.NewMap[string, *transaction](t), open: timeline.NewMap[string, struct{}](t), shell: sh, endings: map[string]*ending{},
		waiting: line{byID: map[string][]*waiter{}}, bytes: timeline.NewValue[int64](t, 0),
		committing: timeline.NewValue(t, 0)}
}

// Apply replays a record.
func (s *Shard) Apply(at protocol.Offset, r runtime.Record) error {
	id, t, ok, err := parse(r)
	switch {
	case err != nil:
		return fmt.Errorf("record %d of %s: %w", at, Topic, err)
	case !ok:
		return nil
	}
	before, _ := s.all.Get(id)
	s.bytes.Set(s.bytes.Get() + bytesOf(id, t) - bytesOf(id, before))
	s.committing.Set(s.committing.Get() + countCommitting(t) - countCommitting(before))
	if t == nil {
		s.all.Delete(id)
	} else {
		s.all.Set(id, t)
	}
	if t != nil && t.open() {
		s.open.Set(id, struct{}{})
	} else {
		s.open.Delete(id)
	}
	return nil
}

// Loaded goes on with what the coordinator before has not finished, once that is committed. What is decided until then is not among it.
func (s *Shard) Loaded(now time.Time) runtime.Effects {
	s.nextAborts, s.nextExpiry = now.Add(s.settings.AbortCheck), now.Add(s.settings.ExpiryCheck)
	ending := map[string]*transaction{}
	for id, t := range s.all.All() {
		if t.ending() {
			ending[id] = t
		}
	}
	return runtime.Effects{Committed: func() {
		s.loaded = true
		for id, t := range ending {
			s.end(id, t)
		}
	}}
}

// Deadline is when somebody has waited for long enough, or the next look for what is too old is due.
// The runtime asks at the end of every turn, so this is also where the shard publishes its size.
func (s *Shard) Deadline() time.Time {
	s.account.Publish(s.bytes.Get())
	next := s.waiting.deadline()
	earlier := func(t time.Time) {
		if next.IsZero() || t.Before(next) {
			next = t
		}
	}
	if len(s.unfinished) > 0 {
		earlier(time.Unix(0, 1)) // at once: the runtime makes the pauses
	}
	if s.open.Len() > 0 {
		earlier(s.nextAborts)
	}
	if s.all.Len() > 0 {
		earlier(s.nextExpiry)
	}
	return next
}

// Expire does what is due.
func (s *Shard) Expire(now time.Time) runtime.Effects {
	s.waiting.expire(now)
	var all several
	for _, e := range s.takeUnfinished() {
		all.add(s.complete(e, now))
	}
	if !now.Before(s.nextAborts) {
		s.abortTimedOut(now, &all)
	}
	if !now.Before(s.nextExpiry) {
		s.expire(now, &all)
	}
	return all.effects()
}

// Close answers who waits, and leaves markers to the next coordinator.
func (s *Shard) Close(err error) {
	for _, e := range s.endings {
		e.stopped.Store(true)
	}
	s.waiting.close(err)
	s.account.Close()
}

// settled tells whether what is known of an id is committed.
func (s *Shard) settled(id string) bool {
	now, _ := s.all.Get(id)
	committed, _ := s.all.GetAt(s.timeline.Committed(), id)
	return s.loaded && now == committed
}

// answer has done called when what is known of an id is committed. If it is not yet, it is written once more: the answer is to have no more to say than that.
func (s *Shard) answer(id string, done func(error)) runtime.Effects {
	if s.settled(id) {
		return runtime.Effects{Committed: func() { done(nil) }}
	}
	t, _ := s.all.Get(id)
	return s.write(id, t, done)
}

// write makes t what is known of an id, and has done called.
func (s *Shard) write(id string, t *transaction, done func(error)) runtime.Effects {
	return runtime.Effects{Records: []runtime.Record{record(id, t)}, Committed: func() { done(nil) }, Failed: done}
}

// several is the effects of decisions that time takes together. What is too much for one append is decided the next time.
type several struct {
	all  []runtime.Effects
	size int
}

// maxExpire bounds the bytes that are written for time's sake at once.
const maxExpire = 256 << 10

func (a *several) full() bool { return a.size >= maxExpire }

func (a *several) add(e runtime.Effects) {
	a.all = append(a.all, e)
	for _, r := range e.Records {
		a.size += len(r.Key) + len(r.Value)
	}
}

func (a *several) effects() runtime.Effects {
	var out runtime.Effects
	for _, e := range a.all {
		out.Records = append(out.Records, e.Records...)
	}
	out.Committed = func() {
		for _, e := range a.all {
			if e.Committed != nil {
				e.Committed()
			}
		}
	}
	out.Failed = func(err error) {
		for _, e := range a.all {
			if e.Failed != nil {
				e.Failed(err)
			}
		}
	}
	return out
}
