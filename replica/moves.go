package replica

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/meta/trash"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

// moves bring replicas to other log directories of this broker, one after the other: each would be slower beside another one (KIP-113).
type moves struct {
	wake chan struct{} // one token: there is one to begin

	mu     sync.Mutex
	queue  []*moving // the first one may be on its way
	cancel context.CancelFunc
}

// moving is a replica that is to be in another log directory.
type moving struct {
	part   *Partition
	to     protocol.DirectoryID
	after  time.Time // not before that
	agreed bool      // the controller takes it to be there already
}

// MoveTo has a replica move to another log directory of this broker, some time soon. One that is not here yet begins there when it comes. To where it is it moves if it is on its way elsewhere: that ends.
//
// Errors: REPLICA_NOT_AVAILABLE if there is no replica here; KAFKA_STORAGE_ERROR if its log is offline.
func (m *Manager) MoveTo(tp protocol.TopicPartition, to protocol.DirectoryID) error {
	p := m.named(tp)
	if p == nil || trash.IsHiddenName(tp.Topic) {
		if m.exists(tp) { // others could be made up without end
			m.o.Store.Prefer(tp, to)
		}
		return protocol.Errorf(kerr.ReplicaNotAvailable, "this broker has no replica of %s", tp)
	}
	if err := p.log.Err(); err != nil {
		return kerr.KafkaStorageError
	}
	q := &m.moves
	q.mu.Lock()
	defer q.mu.Unlock()
	at := slices.IndexFunc(q.queue, func(k *moving) bool { return k.part == p })
	if at >= 0 && q.queue[at].to == to {
		return nil
	}
	if at >= 0 {
		if at == 0 && q.cancel != nil {
			q.cancel()
		}
		q.queue = slices.Delete(q.queue, at, at+1)
	}
	if p.log.DirectoryID() != to {
		q.queue = append(q.queue, &moving{part: p, to: to})
		q.wakeUp()
	}
	return nil
}

func (q *moves) wakeUp() { async.Signal(q.wake) }

// named is the replica here of a partition, nil if there is none.
func (m *Manager) named(tp protocol.TopicPartition) *Partition {
	if t := m.topic(tp.Topic); t != nil {
		return m.table.partition(t.ID, tp.Partition)
	}
	return nil
}

// exists tells whether there is such a partition anywhere.
func (m *Manager) exists(tp protocol.TopicPartition) bool {
	t := m.topic(tp.Topic)
	return t != nil && tp.Partition >= 0 && int(tp.Partition) < len(t.Partitions)
}

// topic is what the image has of a topic; nil if there is none, or no image yet.
func (m *Manager) topic(name string) *image.Topic {
	if img := m.image.Load(); img != nil {
		return img.Topic(name)
	}
	return nil
}

// Moving is the replicas that are to be in other log directories, with these.
func (m *Manager) Moving() map[*log.Log]protocol.DirectoryID {
	q := &m.moves
	q.mu.Lock()
	defer q.mu.Unlock()
	all := map[*log.Log]protocol.DirectoryID{}
	for _, k := range q.queue {
		all[k.part.log] = k.to
	}
	return all
}

// run moves what is to be moved, until ctx ends.
func (q *moves) run(ctx context.Context, m *Manager) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for ctx.Err() == nil {
		k, moveCtx, next := q.take(ctx, time.Now())
		if k != nil {
			err := m.move(moveCtx, k)
			q.end(k, err)
			m.moved(k, err)
			continue
		}
		if !next.IsZero() {
			timer.Reset(time.Until(next))
		}
		select {
		case <-ctx.Done():
		case <-q.wake:
		case <-timer.C:
		}
	}
}

// take brings the first one to the front that may begin; nil: none may before next.
func (q *moves) take(ctx context.Context, now time.Time) (k *moving, moveCtx context.Context, next time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, k := range q.queue {
		if !now.Before(k.after) {
			q.queue = slices.Insert(slices.Delete(q.queue, i, i+1), 0, k)
			moveCtx, q.cancel = context.WithCancel(ctx)
			return k, moveCtx, next
		}
		if next.IsZero() || k.after.Before(next) {
			next = k.after
		}
	}
	return nil, nil, next
}

// end takes k out of the queue, unless it has to wait.
func (q *moves) end(k *moving, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.cancel()
	q.cancel = nil
	if errors.Is(err, errNotYet) {
		k.after = time.Now().Add(placesPause)
		return
	}
	if at := slices.Index(q.queue, k); at >= 0 {
		q.queue = slices.Delete(q.queue, at, at+1)
	}
}

var errNotYet = errors.New("the replica cannot move yet")

// move brings one replica to its new directory. One that is not in sync yet waits: until then the cluster notes no directory for it.
func (m *Manager) move(ctx context.Context, k *moving) error {
	l := k.part.log
	state := m.state(k.part)
	switch {
	case state == nil || m.table.partition(l.TopicID(), l.TopicPartition().Partition) != k.part:
		return log.ErrClosed
	case state.Directories[slices.Index(state.Replicas, m.o.Broker)] == image.Copying:
		return errNotYet
	}
	err := m.o.Store.Move(ctx, l, k.to, log.MoveOptions{Rate: m.moveRate, Decided: func() error { return m.agree(ctx, k) }})
	if errors.Is(err, kerr.ReplicaNotAvailable) { // what an earlier move has left is being removed
		return errNotYet
	}
	return err
}

// state is what the image says of a replica here; nil if it has none.
func (m *Manager) state(p *Partition) *image.Partition {
	state := m.image.Load().Partition(p.log.TopicID(), p.log.TopicPartition().Partition)
	if state == nil || !hosts(state, m.o.Broker) {
		return nil
	}
	return state
}

func (m *Manager) moveRate() int64 {
	img := m.image.Load()
	v := config.Values{Static: m.o.Settings().Static, DynamicDefault: img.Config(config.Broker, ""), DynamicBroker: img.Config(config.Broker, m.name)}
	return v.Int("replica.alter.log.dirs.io.max.bytes.per.second")
}

// agree has the controller take the replica to be in its new directory, and waits for that.
func (m *Manager) agree(ctx context.Context, k *moving) error {
	if m.o.Controller == nil {
		return nil
	}
	m.moves.mu.Lock()
	k.agreed = true
	m.moves.mu.Unlock()
	l := k.part.log
	for {
		answered := make(chan error, 1)
		m.o.Controller.Assign(k.to, []protocol.TopicIDPartition{{ID: l.TopicID(), Partition: l.TopicPartition().Partition}}, func(each []error, err error) {
			if err == nil {
				err = each[0]
			}
			answered <- err
		})
		select {
		case err := <-answered:
			if !errors.Is(err, kerr.NotController) && !errors.Is(err, kerr.RequestTimedOut) {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		if !retry.Sleep(ctx, placesPause) {
			return ctx.Err()
		}
	}
}

// agreed tells whether a replica is about to be where the controller takes it to be.
func (q *moves) agreed(p *Partition) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.queue, func(k *moving) bool { return k.part == p && k.agreed })
}

// moved has the controller told if the replica is not where it was to be.
func (m *Manager) moved(k *moving, err error) {
	if err != nil && !errors.Is(err, errNotYet) {
		m.o.Logger.Warn("cannot move replica to another log directory",
			slog.String("partition", k.part.log.TopicPartition().String()), slog.String("directory_id", k.to.String()),
			slog.Any("error", err))
	}
	if state := m.state(k.part); state != nil {
		m.places.check(k.part, state)
	}
}

// resumeMoves goes on with what the last run has not finished.
func (m *Manager) resumeMoves() {
	for tp, to := range m.o.Store.Futures() {
		if err := m.MoveTo(tp, to); err != nil {
			m.o.Logger.Warn("cannot resume moving replica to another log directory",
				slog.String("partition", tp.String()), slog.Any("error", err))
		}
	}
}
