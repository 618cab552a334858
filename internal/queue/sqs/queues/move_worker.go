package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/retry"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

const (
	maxMovers = 100 // of a node
	moveBatch = 100
	// roundTimeout bounds the move of one batch, so that its leases and the stored progress outlast it.
	roundTimeout = abandonedAfter * 2 / 3
	// stallTimeout is how long a task waits for messages that are delayed or held by a consumer.
	stallTimeout = 2 * time.Minute
	// outagePause follows a batch that may have been sent.
	outagePause = 10 * time.Second
	// stopGrace is how long a batch may go on when its node stops, so that its messages are not sent twice.
	stopGrace = 3 * time.Second
)

var (
	errStopping   = api.ServiceUnavailable.Errorf(nodeStopped)
	errNotMoved   = errors.New("cannot move a batch")
	errSuperseded = errors.New("the source queue no longer lists the task as active on this node")
)

// movers are the goroutines of this node's move tasks.
type movers struct {
	ctx     context.Context
	stop    context.CancelCauseFunc
	mu      sync.Mutex      // orders start and stop, and guards watched
	watched map[string]bool // the queues whose task a goroutine is ready to resume
	slots   chan struct{}
	all     sync.WaitGroup
}

func newMovers() *movers {
	ctx, stop := context.WithCancelCause(context.Background())
	return &movers{ctx: ctx, stop: stop, slots: make(chan struct{}, maxMovers), watched: map[string]bool{}}
}

// start reserves a goroutine, and gives it to run if prepare succeeds.
func (ms *movers) start(prepare func() error, run func(context.Context)) error {
	select {
	case ms.slots <- struct{}{}:
	default:
		return api.OverLimit.Errorf("This node runs %d move tasks, which is the limit.", maxMovers)
	}
	err := prepare()
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if err = errors.Join(err, context.Cause(ms.ctx)); err != nil {
		<-ms.slots
		return err
	}
	ms.all.Go(func() {
		run(ms.ctx)
		<-ms.slots
	})
	return nil
}

// Close stops this node's move tasks after their present batch, and waits for them.
func (d *Directory) Close() {
	d.movers.mu.Lock()
	d.movers.stop(errStopping)
	d.movers.mu.Unlock()
	d.movers.all.Wait()
}

// mover runs one task, with the rights that its caller has at each moment.
type mover struct {
	d      *Directory
	call   *api.Call
	source *queue
	order  order
	task   task
	behind bool // the task is resumed, and its stored count may lack the last batches of its earlier node
	// checked has the queues that have passed checkOtherReaders.
	checked []string
}

func (m *mover) run(ctx context.Context) {
	err := m.moveAll(ctx)
	resumable := hasOrder(m.d.o.Metadata.Image(), m.source.Name)
	if err != nil && (ctx.Err() == nil || !resumable) {
		m.task.Status, m.task.Failure = failed, fmt.Sprintf("%.400s", err)
		if ctx.Err() != nil {
			m.task.Failure = nodeStopped
		} else if errors.Is(err, api.ErrNoQueue) {
			m.task.Failure = api.ErrNoQueue.Code
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaderPatience)
	defer cancel()
	logger := m.d.o.Logger.With("queue", m.source.Name, "task", m.task.ID, "status", m.task.Status,
		"moved", m.task.Moved, "failure", m.task.Failure)
	switch err := m.synchronize(ctx, true); {
	case errors.Is(err, errSuperseded):
		logger.Info("a move task has ended on this node", "reason", err)
	case err != nil:
		logger.Warn("a move task has stopped, and its progress could not be stored", "error", err)
	case m.task.Status == running:
		logger.Info("a move task waits for a node to resume it")
	default:
		logger.Info("a move task has ended")
	}
}

func (m *mover) moveAll(ctx context.Context) error {
	for progressed := time.Now(); ; {
		began, before := time.Now(), m.task.Moved
		err := m.round(ctx)
		outage := outlasts(err)
		if err != nil && !outage || m.task.Status != running {
			return err
		}
		var wait time.Duration
		switch moved := m.task.Moved - before; {
		case outage && !errors.Is(err, errNotMoved): // nothing was sent, so waiting does no harm
			progressed, wait = time.Now(), time.Second
		case moved > 0:
			if progressed = time.Now(); m.task.Rate > 0 {
				sent := min(moved, int64(m.task.Rate)) // the rest comes from a recount
				wait = time.Duration(sent) * time.Second / time.Duration(m.task.Rate)
			}
		case time.Since(progressed) > stallTimeout:
			return cmp.Or[error](err, api.UnsupportedOperation.Errorf("The remaining messages are delayed or in flight."))
		case outage:
			wait = outagePause
		default:
			wait = retryPause
		}
		if !retry.Sleep(ctx, wait-time.Since(began)) {
			return context.Cause(ctx)
		}
	}
}

// round moves one batch, or finds that the task is at its end.
func (m *mover) round(stopping context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(stopping), roundTimeout)
	defer cancel()
	defer context.AfterFunc(stopping, func() {
		retry.Sleep(ctx, stopGrace) // it ends early with the round
		cancel()
	})()
	if err := m.synchronize(ctx, false); err != nil || m.task.Status != running {
		return err
	}
	if err := m.checkCaller(); err != nil {
		return err
	}
	if err := m.recount(ctx); err != nil {
		return err
	}
	// Without KeyRuns a batch has one record of each key, so none can overtake one whose send has failed.
	demand := lease.Demand{
		Holder: "move task " + m.task.ID, Duration: abandonedAfter, MaxRecords: moveBatch, MaxBytes: api.MaxMessageBytes,
	}
	if m.task.Rate > 0 {
		demand.MaxRecords = max(m.task.Rate/10, 1)
	}
	records, err := m.d.o.Receiver.Receive(ctx, &m.source.Queue, demand, 0)
	if err != nil {
		return err
	}
	before := m.task.Moved
	switch err := m.move(ctx, records); {
	case errors.Is(err, kerr.ThrottlingQuotaExceeded): // the leader has appended nothing, and frees ids in time
		return err
	case outlasts(err):
		return fmt.Errorf("%w: %w", errNotMoved, err)
	case err != nil || m.task.Moved > before:
		return err
	}
	return m.checkCompleted(ctx)
}

// checkCaller cannot use Call.Recheck, because a task may outlast its request's signature.
func (m *mover) checkCaller() error {
	signed := m.call.KeyID != "" && m.call.User.Principal != protocol.Anonymous
	if signed && m.d.o.Metadata.Image().AccessKey(m.call.KeyID) == nil {
		return api.AccessDenied.Errorf("The access key that started the task was deleted.")
	}
	return m.d.requireConsumer(m.call, m.source)
}

// outlasts reports whether a task goes on after err, as it does through the failure of another node.
func outlasts(err error) bool {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e.Code == api.ServiceUnavailable.Code
	}
	return isOutage(err) || errors.Is(err, context.DeadlineExceeded)
}

func (m *mover) checkCompleted(ctx context.Context) error {
	now, err := m.d.askLeaders(ctx, &m.source.Queue)
	if err != nil {
		return err
	}
	for index, p := range now {
		if max(p.StartOffset, 0) < min(p.EndOffset, m.order.Ends[index]) {
			return nil
		}
	}
	m.task.Status = completed
	return nil
}

func (m *mover) storedTasks(ctx context.Context) ([]task, error) {
	q, err := m.d.lookup(ctx, m.source.Name)
	if err != nil {
		return nil, err
	}
	return q.tasks()
}

// synchronize takes notice of a cancellation, and stores the progress when that is due. Of two tasks that
// different nodes start or resume at once, the one that was stored first ends here.
func (m *mover) synchronize(ctx context.Context, last bool) error {
	due := last || m.task.progressIsDue()
	if due { // a node that was cut off must not overwrite its successor's progress
		if err := m.d.o.Metadata.CatchUp(ctx); err != nil {
			return err
		}
	}
	switch stored, err := m.storedTasks(ctx); {
	case err != nil:
		return err
	case len(stored) == 0 || stored[0].ID != m.task.ID || stored[0].Runner != m.task.Runner || !stored[0].active():
		return errSuperseded
	case m.task.Status == running && stored[0].Status == cancelling:
		m.task.Status = cancelled
		if last {
			return m.store(ctx, stored[1:], map[string]*string{})
		}
	case due:
		return m.store(ctx, stored[1:], map[string]*string{})
	}
	return nil
}
