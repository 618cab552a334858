package queues

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

const maxMoveRate = 500

type startMoveRequest struct {
	Source      string `json:"SourceArn"`
	Destination string `json:"DestinationArn"`
	Rate        *int   `json:"MaxNumberOfMessagesPerSecond"`
}

type taskHandle struct {
	TaskHandle string `json:",omitempty"`
}

// handleContents is a task handle before base64. It is no secret: cancelling checks the ACLs.
type handleContents struct {
	ID     string `json:"taskId"`
	Source string `json:"sourceArn"`
}

func newHandle(id, sourceARN string) taskHandle {
	return taskHandle{base64.StdEncoding.EncodeToString([]byte(encode(handleContents{id, sourceARN})))}
}

func (d *Directory) openARN(ctx context.Context, c *api.Call, parameter, arn string) (*queue, error) {
	name, ok := nameInARN(arn)
	if arn == "" {
		return nil, api.Missing(parameter)
	} else if !ok {
		return nil, api.Invalid(parameter, arn, "It is not the ARN of a queue")
	}
	q, err := d.open(ctx, c, name)
	if !errors.Is(err, api.ErrNoQueue) {
		return q, err
	}
	missing := api.ResourceNotFound.Errorf(
		"The resource that you specified for the %s parameter doesn't exist.", parameter)
	if d.o.Metadata.Image().Topic(name) != nil && d.o.Allowed(c.User, protocol.OpDescribe, onTopic(name)) {
		missing.Message += " To make its topic a queue, run: ottla queue create " + name + " --no-dead-letters"
	}
	return nil, missing
}

func (d *Directory) requireConsumer(c *api.Call, q *queue) error {
	return d.require(c, protocol.OpRead, onGroup(q.Name), onTopic(q.Topic))
}

func (d *Directory) startMoveTask(ctx context.Context, c *api.Call, r *startMoveRequest) (taskHandle, error) {
	m, err := d.planMove(ctx, c, r)
	if err != nil {
		return taskHandle{}, err
	}
	id, name := m.task.ID, m.source.Name
	err = d.exclusively(ctx, name, func() error {
		older, err := m.storedTasks(ctx)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(older, task.active) {
			return api.InvalidParameterValue.Errorf("There is already a task running. " +
				"Only one active task is allowed for a source queue arn at a given time.")
		}
		configs := map[string]*string{}
		if d.hasQueueState() {
			configs[config.SQSMoveOrder] = new(encode(m.order))
		}
		return d.movers.start(func() error { return m.store(ctx, older, configs) }, m.run)
	})
	if err != nil {
		return taskHandle{}, err
	}
	d.o.Audit.Changed(c.User, c.Action, "start move task "+id+" of queue "+name, "")
	d.spread(ctx, c)
	return newHandle(id, c.QueueARN(name)), nil
}

func (d *Directory) planMove(ctx context.Context, c *api.Call, r *startMoveRequest) (m *mover, err error) {
	m = &mover{d: d, call: new(*c)}
	m.task = task{ID: uuid.NewString(), Runner: uuid.NewString(), Status: running, StartedMs: time.Now().UnixMilli()}
	if r.Rate != nil {
		if m.task.Rate = *r.Rate; *r.Rate < 1 || *r.Rate > maxMoveRate {
			return nil, api.Invalid("MaxNumberOfMessagesPerSecond", *r.Rate, "It must be from 1 to 500")
		}
	}
	if m.source, err = d.openARN(ctx, c, "SourceArn", r.Source); err != nil {
		return nil, err
	}
	if err := d.requireConsumer(c, m.source); err != nil {
		return nil, err
	}
	if len(d.names(func(_ string, group config.Values) bool { return m.source.takesLettersOf(group) })) == 0 {
		return nil, api.InvalidParameterValue.Errorf("Source queue must be configured as a Dead Letter Queue.")
	}
	if r.Destination != "" {
		to, err := d.openARN(ctx, c, "DestinationArn", r.Destination)
		if err == nil {
			m.task.Destination, err = to.Name, m.checkDestination(to)
		}
		if err != nil {
			return nil, err
		}
	}
	atStart, err := d.depth(ctx, &m.source.Queue)
	visible, inFlight, delayed := atStart.counts()
	m.task.ToMove = visible + inFlight + delayed
	m.order = order{
		TaskID: m.task.ID, Destination: m.task.Destination, Rate: m.task.Rate, TopicID: m.source.TopicID.String(),
		Ends: map[int32]int64{}, User: c.User.Principal, Address: c.User.Address, KeyID: c.KeyID,
	}
	for index, p := range atStart {
		m.order.Ends[index] = p.EndOffset
	}
	return m, err
}

type movedCount struct{ ApproximateNumberOfMessagesMoved int64 }

func (d *Directory) cancelMoveTask(ctx context.Context, c *api.Call, r *taskHandle) (*movedCount, error) {
	var handle handleContents
	text, err := base64.StdEncoding.DecodeString(r.TaskHandle)
	if err != nil || json.Unmarshal(text, &handle) != nil || handle.Source == "" {
		return nil, api.InvalidParameterValue.Errorf("Value for parameter TaskHandle is invalid.")
	}
	q, tasks, err := d.openTasks(ctx, c, handle.Source)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(tasks, func(t task) bool { return t.ID == handle.ID })
	if at < 0 {
		return nil, api.ResourceNotFound.Errorf("Task does not exist.")
	} else if !tasks[at].active() {
		return nil, api.UnsupportedOperation.Errorf("The task is not running: it is %s.", tasks[at].Status)
	}
	if err := d.setConfig(ctx, q.Name, moveCancelConfig, handle.ID); err != nil {
		return nil, err
	}
	d.o.Audit.Changed(c.User, c.Action, "cancel move task "+handle.ID+" of queue "+q.Name, "")
	d.spread(ctx, c)
	return &movedCount{tasks[at].Moved}, nil
}

// openTasks returns the tasks of a queue that the caller may consume.
func (d *Directory) openTasks(ctx context.Context, c *api.Call, arn string) (*queue, []task, error) {
	q, err := d.openARN(ctx, c, "SourceArn", arn)
	if err == nil {
		err = d.requireConsumer(c, q)
	}
	if err != nil {
		return nil, nil, err
	}
	tasks, err := q.tasks()
	return q, tasks, err
}

type listMovesRequest struct {
	Source     string `json:"SourceArn"`
	MaxResults *int
}

type taskList struct{ Results []listedTask }

type listedTask struct {
	taskHandle
	movedCount
	Status      string
	Source      string `json:"SourceArn"`
	Destination string `json:"DestinationArn,omitempty"`
	Rate        int    `json:"MaxNumberOfMessagesPerSecond,omitempty"`
	ToMove      int64  `json:"ApproximateNumberOfMessagesToMove"`
	StartedMs   int64  `json:"StartedTimestamp"`
	Failure     string `json:"FailureReason,omitempty"`
}

func (d *Directory) listMoveTasks(ctx context.Context, c *api.Call, r *listMovesRequest) (*taskList, error) {
	limit := 1
	if r.MaxResults != nil {
		if limit = *r.MaxResults; limit < 1 || limit > keptTasks {
			return nil, api.Invalid("MaxResults", limit, "It must be from 1 to 10")
		}
	}
	q, tasks, err := d.openTasks(ctx, c, r.Source)
	if err != nil {
		return nil, err
	}
	list := &taskList{Results: []listedTask{}}
	for _, t := range tasks[:min(limit, len(tasks))] {
		listed := listedTask{movedCount: movedCount{t.Moved}, Status: t.Status, Source: c.QueueARN(q.Name),
			Rate: t.Rate, ToMove: t.ToMove, StartedMs: t.StartedMs, Failure: t.Failure}
		if t.Destination != "" {
			listed.Destination = c.QueueARN(t.Destination)
		}
		if t.Status == running {
			listed.taskHandle = newHandle(t.ID, listed.Source)
		}
		list.Results = append(list.Results, listed)
	}
	return list, nil
}
