package queues

import (
	"context"
	"slices"
	"time"

	"ottla/protocol/config"
)

// The statuses of a task.
const (
	running    = "RUNNING"
	cancelling = "CANCELLING"
	cancelled  = "CANCELLED"
	completed  = "COMPLETED"
	failed     = "FAILED"
)

const (
	keptTasks = 10
	// abandonedAfter is how long a running task may go without storing its progress.
	abandonedAfter = 30 * time.Second
	nodeStopped    = "The node that ran the task has stopped. Start another task to move the remaining messages."
)

// task is the progress of a move task, as its source queue's configs hold it for every node to see. It names no
// user, and a node resumes a task only by its order, so whoever may alter the config can at most stop a task.
type task struct {
	ID          string `json:"id"`
	Runner      string `json:"runner,omitempty"` // changes when a node takes the task over
	Status      string `json:"status"`
	Destination string `json:"to,omitempty"`   // empty: each message's own source
	Rate        int    `json:"rate,omitempty"` // messages a second; 0 is no limit
	Moved       int64  `json:"moved"`
	ToMove      int64  `json:"of"`
	StartedMs   int64  `json:"started_ms"`
	UpdatedMs   int64  `json:"updated_ms"`
	Failure     string `json:"failure,omitempty"`
}

func (t task) active() bool { return t.Status == running || t.Status == cancelling }

func (t task) abandoned() bool { return time.Since(time.UnixMilli(t.UpdatedMs)).Abs() > abandonedAfter }

// progressIsDue lets a long task write to the metadata less often.
func (t task) progressIsDue() bool {
	age := time.Since(time.UnixMilli(t.StartedMs))
	return time.Since(time.UnixMilli(t.UpdatedMs)) >= min(max(age/10, time.Second), abandonedAfter/5)
}

// tasks returns the queue's latest tasks, newest first.
func (q *queue) tasks() (tasks []task, err error) {
	o, err := q.order()
	if err != nil {
		return nil, err
	}
	err = q.decode(moveTasksConfig, q.group.String(moveTasksConfig), &tasks)
	for i, t := range tasks {
		switch resumable := i == 0 && t.ID != "" && t.ID == o.TaskID && o.TopicID == q.TopicID.String(); {
		case t.Status != running:
		case t.abandoned() && !resumable:
			tasks[i].Status, tasks[i].Failure = failed, nodeStopped
		case t.ID == q.group.String(moveCancelConfig):
			tasks[i].Status = cancelling
		}
	}
	return tasks, err
}

// store makes m's task the queue's newest, together with other changes of its configs.
func (m *mover) store(ctx context.Context, older []task, configs map[string]*string) error {
	t := m.task
	t.UpdatedMs = time.Now().UnixMilli()
	configs[moveTasksConfig] = new(encode(slices.Concat([]task{t}, older[:min(len(older), keptTasks-1)])))
	if !t.active() && hasOrder(m.d.o.Metadata.Image(), m.source.Name) {
		configs[config.SQSMoveOrder] = nil
	}
	if err := m.d.o.Metadata.SetGroupConfigs(ctx, m.source.Name, configs); err != nil {
		return err
	}
	m.task = t
	return nil
}
