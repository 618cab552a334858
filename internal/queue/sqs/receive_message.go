package sqs

import (
	"cmp"
	"context"
	"errors"
	"time"

	"ottla/internal/base/nullable"
	"ottla/internal/base/usage"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/quota"
)

const (
	// maxReceiveBytes bounds the messages of one response, unless it has only one.
	maxReceiveBytes = 4 << 20
	// maxPatterns bounds the work of matching a record's headers against the names that a receiver asks for.
	maxPatterns   = 100
	returnTimeout = 3 * time.Second
)

type receiveRequest struct {
	QueueURL                    string `json:"QueueUrl"`
	AttributeNames              []string
	MessageSystemAttributeNames []string
	MessageAttributeNames       []string
	MaxNumberOfMessages         *int
	VisibilityTimeout           *int64
	WaitTimeSeconds             *int64
	AttemptID                   *string `json:"ReceiveRequestAttemptId"`
}

// demand checks the request, and applies the queue's defaults.
func (r *receiveRequest) demand(c *api.Call, q *api.Queue) (d lease.Demand, wait time.Duration, err error) {
	d = lease.Demand{
		Holder: "sqs@" + c.User.Address.Addr().String(), MaxRecords: 1, MaxBytes: maxReceiveBytes, KeyRuns: q.FIFO,
	}
	d.MaxRecords = nullable.Or(r.MaxNumberOfMessages, d.MaxRecords)
	switch {
	case d.MaxRecords < 1 || d.MaxRecords > maxBatch:
		return d, 0, api.Invalid("MaxNumberOfMessages", d.MaxRecords, "Must be between 1 and 10, if provided")
	case max(len(r.MessageAttributeNames), len(r.AttributeNames), len(r.MessageSystemAttributeNames)) > maxPatterns:
		return d, 0, api.InvalidParameterValue.Errorf("A request can name at most %d attributes. Use All.", maxPatterns)
	}
	d.Duration, err = seconds("VisibilityTimeout", r.VisibilityTimeout, q.VisibilityTimeout, lease.MaxDuration)
	wait, waitErr := seconds("WaitTimeSeconds", r.WaitTimeSeconds, q.ReceiveWait, api.MaxWait)
	return d, wait, cmp.Or(err, waitErr, checkToken("ReceiveRequestAttemptId", r.AttemptID))
}

// receiveResponse holds memory until the server has sent it.
type receiveResponse struct {
	Messages []incoming `json:",omitempty"`

	memory *memory
	held   int
}

func (r *receiveResponse) release() { r.memory.release(r.held) }

func (s *Server) receiveMessage(ctx context.Context, c *api.Call, r *receiveRequest) (any, error) {
	q, err := s.findQueue(ctx, c, r.QueueURL, protocol.OpRead)
	if err != nil {
		return nil, err
	}
	d, wait, err := r.demand(c, q)
	if err != nil {
		return nil, err
	}
	account := s.countRequest(c, usage.SQSReceive, 0)
	if err := s.awaitQuota(ctx, c, quota.ConsumerBytes, q.Topic); err != nil {
		return nil, err
	}
	attempt := attemptOf(c, q, r)
	records, err := s.repeatAttempt(ctx, q, attempt, d.Duration)
	if err == nil && len(records) == 0 {
		records, err = s.o.Receiver.Receive(ctx, q, d, wait)
	}
	if err != nil || len(records) == 0 {
		return api.Empty{}, err
	}

	size := sizeOf(records)
	// The user may have lost the key or the right, or gone, during a long poll.
	if err = cmp.Or(ctx.Err(), c.Recheck(), s.authorize(c, q, protocol.OpRead)); err == nil && !s.responses.tryAcquire(size) {
		err = errNoMemory
	}
	if err != nil {
		s.returnLeases(ctx, q, records)
		return nil, err
	}
	s.o.UseQuota(c.User, quota.ConsumerBytes, q.Topic, size)
	now := time.Now()
	account.Reply(now, 0, size)
	account.Read(now, q.Topic, usage.Transfer{Bytes: int64(size), Records: int64(len(records))})
	s.attempts.remember(attempt, records)
	response := &receiveResponse{Messages: make([]incoming, len(records)), memory: s.responses, held: size}
	for i := range records {
		response.Messages[i] = newIncoming(c, q, r, &records[i])
	}
	return response, nil
}

func (s *Server) returnLeases(ctx context.Context, q *api.Queue, records []lease.Record) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), returnTimeout)
	defer cancel()
	if err := errors.Join(s.o.Receiver.Change(ctx, q, changesOf(records, lease.Return, 0))...); err != nil {
		s.o.Logger.Info("messages that reached no receiver stay hidden until their visibility timeout",
			"queue", protocol.Printable(q.Name), "error", err)
	}
}

func changesOf(records []lease.Record, action lease.Action, d time.Duration) []lease.Change {
	changes := make([]lease.Change, len(records))
	for i := range records {
		changes[i] = lease.Change{Receipt: records[i].Receipt, Action: action, Duration: d}
	}
	return changes
}

// sizeOf is about how many bytes the records take in memory, and in a response.
func sizeOf(records []lease.Record) (size int) {
	const perRecord, perHeader = 200, 40
	for i := range records {
		size += perRecord + len(records[i].Key) + len(records[i].Value)
		for _, h := range records[i].Headers {
			size += perHeader + len(h.Key) + len(h.Value)
		}
	}
	return size
}
