// Package validation checks produced records against the schema registry.
//
// The log shows each record to a Check while it validates the batch. A Check never waits there: it notes the
// ids that it does not know, the append fails with batch.ErrUndecided, and the Check asks the registry and
// appends again. So a batch of known ids is decompressed once.
//
// The Validator remembers which ids belong to which subjects. It never remembers that one does not, so an id
// works as soon as it is registered.
package validation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/base/lru"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/format"
	"ottla/internal/registry/schema"
	"ottla/protocol"
)

const (
	maxMembers = 32_768
	// maxConcurrent bounds the lookups that producers wait for, and separately those in the background.
	maxConcurrent = 8

	// An id that is used more than refreshAfter after its last lookup is looked up in the background. After
	// staleAfter the batch waits for the answer, unless the registry has just failed.
	refreshAfter = 2 * time.Second
	staleAfter   = 5 * time.Second

	lookupTimeout  = 3 * time.Second
	confirmTimeout = time.Second // for a stale id, which passes if there is no answer
)

// Validator holds what the checks of one broker share.
type Validator struct {
	registry client.Client
	logger   *slog.Logger
	metrics  *Metrics

	parser   func(schema.Source) (schema.Schema, error)
	logPanic sync.Once // a producer could repeat the panic with every record

	members *lru.Cache[claim, *member]
	parsed  *lru.Cache[*member, verdict] // apart, so that large schemas do not push out ids

	started            time.Time
	failingUntil       atomic.Int64  // by clock
	lookups, refreshes chan struct{} // semaphores

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// claim says that an id belongs to the subject of a topic's keys or values.
type claim struct {
	topic string
	side  string // "key" or "value"
	id    schema.ID
}

func (c claim) subject() string { return c.topic + "-" + c.side }

// member is a claim that the registry has confirmed.
type member struct {
	// These tell the schema from one that is imported with its id after a permanent deletion.
	guid         schema.GUID
	registeredMs int64

	askedAt atomic.Int64 // by clock
}

// verdict is what holds for all records with one id.
type verdict struct {
	refusal error
	codec   schema.Codec // nil unless records are decoded
	indexed bool         // Protobuf's message indexes follow the id
}

// New returns a Validator, which must be closed. registry must be allowed to read every subject.
// cacheBytes bounds the parsed schemas that it keeps.
func New(registry client.Client, cacheBytes int, logger *slog.Logger, metrics *Metrics) *Validator {
	v := &Validator{
		registry: registry, logger: logger, metrics: metrics, parser: format.Parse, started: time.Now(),
		members: lru.New[claim, *member](maxMembers), parsed: lru.New[*member, verdict](cacheBytes),
		lookups: make(chan struct{}, maxConcurrent), refreshes: make(chan struct{}, maxConcurrent),
	}
	v.ctx, v.cancel = context.WithCancel(context.Background())
	return v
}

// Close ends the lookups. No Check may be in use.
func (v *Validator) Close() {
	v.cancel()
	v.running.Wait()
}

// clock is the monotonic time in nanoseconds.
func (v *Validator) clock() int64 { return int64(time.Since(v.started)) }

// remembered returns what the caches have, however old. The member is nil if that is not enough for a verdict.
func (v *Validator) remembered(c claim, decode bool) (_ *member, known verdict) {
	m, ok := v.members.Get(c)
	if ok && decode {
		known, ok = v.parsed.Get(m)
	}
	if !ok {
		return nil, verdict{}
	}
	return m, known
}

// cached returns a verdict that needs no waiting, and refreshes it if that is due.
func (v *Validator) cached(c claim, decode bool) (_ verdict, ok bool) {
	m, known := v.remembered(c, decode)
	if m == nil {
		return verdict{}, false
	}
	now := v.clock()
	switch age := time.Duration(now - m.askedAt.Load()); {
	case age > staleAfter && now >= v.failingUntil.Load():
		return verdict{}, false
	case age > refreshAfter:
		v.refresh(c, m)
	}
	return known, true
}

func (v *Validator) refresh(c claim, m *member) {
	select {
	case v.refreshes <- struct{}{}:
	default:
		return // a later batch will
	}
	m.askedAt.Store(v.clock())
	v.running.Go(func() {
		defer func() { <-v.refreshes }()
		ctx, cancel := context.WithTimeout(v.ctx, confirmTimeout)
		defer cancel()
		if _, err := v.ask(ctx, c, false); err != nil {
			v.noteFailure(err)
		}
	})
}

// lookUp returns the registry's verdict or, if there is no answer, the last one.
func (v *Validator) lookUp(ctx context.Context, c claim, decode bool) (verdict, error) {
	stale, last := v.remembered(c, decode)
	if stale != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, confirmTimeout)
		defer cancel()
	}
	answer, err := v.askInTurn(ctx, c, decode)
	if err != nil {
		if v.noteFailure(err); stale != nil {
			return last, nil
		}
	}
	return answer, err
}

func (v *Validator) askInTurn(ctx context.Context, c claim, decode bool) (verdict, error) {
	select {
	case v.lookups <- struct{}{}:
		defer func() { <-v.lookups }()
	case <-ctx.Done():
		return verdict{}, ctx.Err()
	}
	if known, ok := v.cached(c, decode); ok { // another producer has asked meanwhile
		return known, nil
	}
	return v.ask(ctx, c, decode)
}

// ask asks the registry and updates the caches. An error means that there is no answer.
func (v *Validator) ask(ctx context.Context, c claim, decode bool) (verdict, error) {
	v.metrics.lookups.Inc()
	askedAt := v.clock()
	s, found, err := v.registry.InSubject(ctx, c.id, c.subject())
	if err != nil && !isNotFound(err) {
		return verdict{}, err
	}
	if !found || s.Deleted {
		v.members.Delete(c)
		return verdict{refusal: c.refusal(found)}, nil
	}
	m, ok := v.members.Get(c)
	if !ok || m.guid != s.GUID || m.registeredMs != s.TimestampMs {
		m = &member{guid: s.GUID, registeredMs: s.TimestampMs}
	}
	m.askedAt.Store(askedAt)
	v.members.Put(c, m, 1)
	if !decode {
		return verdict{}, nil
	}
	return v.parse(ctx, c, m, s)
}

// refusal does not say whether another subject has the id, because the producer may have no right to know.
func (c claim) refusal(deleted bool) error {
	if deleted {
		return protocol.InvalidRecordf("the %s's schema id %s has been deleted from subject %s",
			c.side, c.id, c.subject())
	}
	return protocol.InvalidRecordf("the %s's schema id %s is not registered under subject %s", c.side, c.id, c.subject())
}

func (v *Validator) parse(ctx context.Context, c claim, m *member, s api.Schema) (verdict, error) {
	if known, ok := v.parsed.Get(m); ok {
		return known, nil
	}
	unusable := func(err error) verdict {
		return verdict{refusal: broken(err, "the %s's schema %s cannot be used", c.side, c.id)}
	}
	source, err := v.registry.Source(ctx, s)
	if isNotFound(err) || errors.Is(err, schema.ErrLimit) {
		return unusable(err), nil
	} else if err != nil {
		return verdict{}, err
	}
	result := verdict{indexed: source.Type == schema.Protobuf}
	if result.codec, err = v.codecOf(source); err != nil {
		result = unusable(err)
	}
	v.parsed.Put(m, result, format.Size(source, result.codec))
	return result, nil
}

func (v *Validator) codecOf(source schema.Source) (_ schema.Codec, err error) {
	defer v.catchPanic(&err)
	return v.parser(source)
}

// catchPanic must be deferred around a format's code, so that a user's schema or record cannot stop the broker.
func (v *Validator) catchPanic(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the check failed because of a bug in ottla: %v", cause)
		v.logPanic.Do(func() {
			v.logger.Error("cannot check a record against its schema: this is a bug in ottla",
				"panic", cause, "stack", string(debug.Stack()))
		})
	}
}

func isNotFound(err error) bool { return api.CodeOf(err).Status() == http.StatusNotFound }

// noteFailure logs the first of a series of failures.
func (v *Validator) noteFailure(err error) {
	if errors.Is(err, context.Canceled) { // the producer or the node has gone
		return
	}
	if now := v.clock(); v.failingUntil.Swap(now+int64(staleAfter)) <= now {
		v.logger.Warn("cannot reach the schema registry to check records: only known schema ids are accepted",
			"error", err)
	}
}
