package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"ottla/internal/base/retry"
)

const (
	maxAttempts  = 4
	firstBackOff = 100 * time.Millisecond // tripled after each attempt
	maxBackOff   = 5 * time.Second
	maxPageKeys  = 1000 // of a list or a delete, as in S3
)

// backend makes single requests. Each returns soon after its attempt's context has ended.
type backend interface {
	put(a *attempt, key string, body io.ReaderAt, size int64) error
	get(a *attempt, key string, position int64, p []byte) error
	// list returns a function that fetches the next page. After an error it fetches the same page again.
	list(prefix string) func(*attempt) (page, error)
	// deleteLimit is the most keys that delete should be given. If it is 1, delete is called concurrently.
	deleteLimit() int
	delete(a *attempt, keys []string) error
}

type page struct {
	objects []Info
	more    bool
}

// transientError marks a failure that another attempt may not have.
type transientError struct{ error }

func (e transientError) Unwrap() error { return e.error }

// errNoBulkDelete says that the backend has lowered its deleteLimit, and that the keys must be sent again.
var errNoBulkDelete = errors.New("the store has no bulk delete")

// store adds deadlines, retries and counters to a backend.
type store struct {
	url          string
	backend      backend
	stallTimeout time.Duration
	metrics      *Metrics
}

// Put implements Bucket.
func (s *store) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if !ValidKey(key) || size < 0 {
		return fmt.Errorf("put %q of %d bytes: invalid key or size", key, size)
	}
	return s.call(ctx, OpPut, key, size, func(a *attempt) error {
		if known, ok := body.(Checksummed); ok {
			return s.backend.put(a, key, Checksummed{attemptBody{a, body}, known.CRC32C}, size)
		}
		return s.backend.put(a, key, attemptBody{a, body}, size)
	})
}

// Get implements Bucket.
func (s *store) Get(ctx context.Context, key string, position int64, p []byte) error {
	if !ValidKey(key) || position < 0 {
		return fmt.Errorf("get %q at position %d: invalid key or position", key, position)
	}
	return s.call(ctx, OpGet, key, int64(len(p)), func(a *attempt) error { return s.backend.get(a, key, position, p) })
}

// List implements Bucket. Deadlines apply to each page, so visit may take any time.
func (s *store) List(ctx context.Context, prefix string, visit func(Info) error) error {
	if !ValidKey(prefix + "x") {
		return fmt.Errorf("list %q: invalid prefix", prefix)
	}
	next := s.backend.list(prefix)
	for p := (page{more: true}); p.more; {
		err := s.call(ctx, OpList, prefix+"*", 0, func(a *attempt) (err error) {
			p, err = next(a)
			return err
		})
		if err != nil {
			return err
		}
		for _, info := range p.objects {
			if err := visit(info); err != nil {
				return err
			}
		}
	}
	return nil
}

// call makes a request that moves size bytes, and repeats it after transient failures. A request that
// timed out is repeated only once, and one that is throttled for throttlePatience.
func (s *store) call(ctx context.Context, op Op, subject string, size int64, request func(*attempt) error) error {
	timeouts, start := 0, time.Now()
	for attempts, backOff := 1, firstBackOff; ; attempts, backOff = attempts+1, min(backOff*3, maxBackOff) {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("%s %s in %s: %w", op, subject, s.url, err)
		}
		a := beginAttempt(ctx, s.stallTimeout, size)
		err := request(a)
		if bodyErr := a.end(); err != nil && bodyErr != nil {
			s.metrics.count(op, Canceled, 0)
			return fmt.Errorf("%s %s in %s: read the body: %w", op, subject, s.url, bodyErr)
		}
		outcome := outcomeOf(ctx, err)
		s.metrics.count(op, outcome, size)
		if outcome == TimedOut {
			timeouts++
		}
		if err != nil {
			err = fmt.Errorf("%s %s in %s: %w", op, subject, s.url, err)
		}
		pause := max(backOff/2+rand.N(backOff), a.retryAfter)
		mayRetry := attempts < maxAttempts || (a.throttled && time.Since(start) < throttlePatience)
		if isTransient(err) && mayRetry && timeouts < 2 && hasTimeFor(ctx, pause) {
			if attempts >= maxAttempts {
				s.metrics.finish(op, subject, outcome, err) // health reports the store while the call waits
			}
			if retry.Sleep(ctx, pause) {
				continue
			}
		}
		s.metrics.finish(op, subject, outcome, err)
		return err
	}
}

func isTransient(err error) bool { return errors.As(err, new(transientError)) }

// hasTimeFor is false if the caller's deadline would pass during a pause. The caller then gets the store's error while
// it can still report it.
func hasTimeFor(ctx context.Context, pause time.Duration) bool {
	deadline, limited := ctx.Deadline()
	return !limited || time.Until(deadline) > pause
}

func outcomeOf(ctx context.Context, err error) Outcome {
	switch {
	case err == nil:
		return Succeeded
	case errors.Is(err, ErrNotFound), errors.Is(err, ErrShort):
		return NotFound
	case errors.Is(ctx.Err(), context.Canceled), errors.Is(err, errNoBulkDelete):
		return Canceled
	case errors.Is(err, context.DeadlineExceeded):
		return TimedOut
	}
	return Failed
}
