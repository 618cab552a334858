package queues

// This file lets a move task outlive the node that runs it.

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/google/uuid"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/config"
)

// resumeInterval is how often a node looks for abandoned tasks while any task is under way.
const resumeInterval = 2 * time.Second

// order is what the starter of a task asked for. It is stored while the task is active, in a config that no client
// can set or read, and is all that another node trusts when it takes the task over.
type order struct {
	TaskID      string             `json:"id"`
	Destination string             `json:"to,omitempty"`
	Rate        int                `json:"rate,omitempty"`
	TopicID     string             `json:"topic"`
	Ends        map[int32]int64    `json:"ends"` // the task moves only the records before these offsets
	User        protocol.Principal `json:"user"`
	Address     netip.AddrPort     `json:"address"`
	KeyID       string             `json:"key,omitempty"`
}

// order returns the zero order if the queue has none.
func (q *queue) order() (o order, err error) {
	err = q.decode(config.SQSMoveOrder, q.group.String(config.SQSMoveOrder), &o)
	return o, err
}

func (d *Directory) newMover(source *queue, o order, t task) *mover {
	t.Runner, t.Destination, t.Rate = uuid.NewString(), o.Destination, o.Rate
	call := &api.Call{
		Action: "StartMessageMoveTask", User: audit.Client{Principal: o.User, Address: o.Address}, KeyID: o.KeyID,
	}
	return &mover{d: d, call: call, source: source, order: o, task: t, behind: true}
}

// recount takes the messages that have left the source since the task's start as moved. Otherwise a completed task
// would seem to have lost some.
func (m *mover) recount(ctx context.Context) error {
	if !m.behind {
		return nil
	}
	now, err := m.d.askLeaders(ctx, &m.source.Queue)
	if err != nil {
		return err
	}
	visible, inFlight, delayed := now.counts()
	left := visible + inFlight + delayed
	for index, p := range now {
		left -= max(0, p.EndOffset-m.order.Ends[index])
	}
	m.task.Moved, m.behind = max(m.task.Moved, m.task.ToMove-max(0, left)), false
	return nil
}

func hasOrder(img *image.Image, group string) bool {
	return img.Config(config.Group, group)[config.SQSMoveOrder] != ""
}

// watchTask makes sure that a goroutine looks after the task of a queue.
func (d *Directory) watchTask(name string) {
	ms := d.movers
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.watched[name] || ms.ctx.Err() != nil {
		return
	}
	ms.watched[name] = true
	ms.all.Go(func() {
		for retry.Sleep(ms.ctx, resumeInterval) && d.keepWatching(name) {
			err := d.resume(ms.ctx, name)
			if err != nil && !errors.Is(err, api.ErrNoQueue) && !outlasts(err) && ms.ctx.Err() == nil {
				d.o.Logger.Warn("cannot resume a move task; trying again", "queue", name, "error", err)
			}
		}
	})
}

func (d *Directory) keepWatching(name string) bool {
	d.movers.mu.Lock()
	defer d.movers.mu.Unlock()
	if !hasOrder(d.o.Metadata.Image(), name) {
		delete(d.movers.watched, name)
	}
	return d.movers.watched[name]
}

// resume takes over an abandoned task, if this broker leads the first partition of its source.
func (d *Directory) resume(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if m, _, err := d.abandoned(ctx, name); m == nil {
		return err
	}
	return d.exclusively(ctx, name, func() error {
		m, older, err := d.abandoned(ctx, name)
		if m == nil {
			return err
		}
		d.o.Logger.Info("resuming a move task whose node has stopped", "queue", name, "task", m.task.ID)
		return d.movers.start(func() error { return m.store(ctx, older, map[string]*string{}) }, m.run)
	})
}

// abandoned returns a mover for the task that this broker should take over, or nil, and the tasks before it.
func (d *Directory) abandoned(ctx context.Context, name string) (*mover, []task, error) {
	q, err := d.lookup(ctx, name)
	if err != nil || q.layout.Partitions[0].Leader != d.o.Broker {
		return nil, nil, err
	}
	tasks, err := q.tasks()
	if err != nil || len(tasks) == 0 || !tasks[0].active() || !tasks[0].abandoned() {
		return nil, nil, err
	}
	o, err := q.order()
	if err != nil {
		return nil, nil, err
	}
	tasks[0].Status = running // the mover's first round notices a cancellation
	return d.newMover(q, o, tasks[0]), tasks[1:], nil
}
