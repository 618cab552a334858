package sqs

// This file has the actions on messages that were received: deleting them, and changing their visibility.

import (
	"cmp"
	"context"
	"errors"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

type changeEntry struct {
	entryID
	ReceiptHandle     string
	VisibilityTimeout *int64
}

type changeRequest struct {
	QueueURL string `json:"QueueUrl"`
	changeEntry
}

// changeKind returns the change that an entry asks for, without its receipt.
type changeKind func(*api.Queue, *changeEntry) (lease.Change, error)

func deletion(q *api.Queue, _ *changeEntry) (lease.Change, error) {
	if q.FIFO {
		return lease.Change{Action: lease.AcceptHeld}, nil
	}
	return lease.Change{Action: lease.Accept}, nil
}

func visibilityChange(_ *api.Queue, e *changeEntry) (lease.Change, error) {
	if e.VisibilityTimeout == nil {
		return lease.Change{}, api.Missing("VisibilityTimeout")
	}
	d, err := seconds("VisibilityTimeout", e.VisibilityTimeout, 0, lease.MaxDuration)
	return lease.Change{Action: lease.Extend, Duration: d}, err
}

func (s *Server) changeOne(kind changeKind) func(context.Context, *api.Call, *changeRequest) (any, error) {
	return func(ctx context.Context, c *api.Call, r *changeRequest) (any, error) {
		q, err := s.findQueue(ctx, c, r.QueueURL, protocol.OpRead)
		if err != nil {
			return nil, err
		}
		return api.Empty{}, s.change(ctx, q, kind, []changeEntry{r.changeEntry})[0]
	}
}

func (s *Server) changeBatch(kind changeKind) func(context.Context, *api.Call, *batchRequest[changeEntry]) (any, error) {
	return func(ctx context.Context, c *api.Call, r *batchRequest[changeEntry]) (any, error) {
		q, err := s.findQueue(ctx, c, r.QueueURL, protocol.OpRead)
		if err = cmp.Or(err, r.check(c.Action)); err != nil {
			return nil, err
		}
		ids := make([]entryID, len(r.Entries))
		for i, e := range r.Entries {
			ids[i] = e.entryID
		}
		return answerBatch(s, c, ids, s.change(ctx, q, kind, r.Entries))
	}
}

// change applies the valid entries, and returns the error of each entry.
func (s *Server) change(ctx context.Context, q *api.Queue, kind changeKind, entries []changeEntry) []error {
	errs := make([]error, len(entries))
	var changes []lease.Change
	for i := range entries {
		change, err := kind(q, &entries[i])
		if err == nil {
			change.Receipt, err = parseHandle(q, entries[i].ReceiptHandle)
		}
		if errs[i] = err; err == nil {
			changes = append(changes, change)
		}
	}
	if valid := withoutError(errs); len(valid) > 0 {
		for n, err := range s.o.Receiver.Change(ctx, q, changes) {
			errs[valid[n]] = changeError(changes[n].Action, entries[valid[n]].ReceiptHandle, err)
		}
	}
	return errs
}

func changeError(action lease.Action, handle string, err error) error {
	switch {
	case errors.Is(err, lease.ErrStale):
		return api.ReceiptHandleIsInvalid.Errorf("The receipt handle is not of this queue, or the queue was reset or " +
			"created again since.")
	case errors.Is(err, lease.ErrFinished):
		return api.Invalid("ReceiptHandle", handle,
			"Message does not exist or is not available for visibility timeout change")
	case errors.Is(err, lease.ErrEnded) && action == lease.Extend:
		return api.MessageNotInflight.Errorf("The visibility timeout has ended, and the message was received again or " +
			"has become a dead letter.")
	case errors.Is(err, lease.ErrEnded):
		return api.Invalid("ReceiptHandle", handle, "The receipt handle has expired")
	}
	return err
}
