package sqs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ottla/internal/base/usage"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/quota"
)

type sendRequest struct {
	QueueURL string `json:"QueueUrl"`
	outgoing
}

type sendResult struct {
	entryID
	MessageID                    string `json:"MessageId"`
	MD5OfMessageBody             string
	MD5OfMessageAttributes       string `json:",omitempty"`
	MD5OfMessageSystemAttributes string `json:",omitempty"`
	SequenceNumber               string `json:",omitempty"`
}

func (s *Server) sendMessage(ctx context.Context, c *api.Call, r *sendRequest) (any, error) {
	q, err := s.findQueue(ctx, c, r.QueueURL, protocol.OpWrite)
	if err != nil {
		return nil, err
	}
	if err := r.checkRequiredIDs(q); err != nil {
		return nil, s.refused(c, q.Topic, r.size(), err)
	}
	results, errs := s.send(ctx, c, q, []outgoing{r.outgoing})
	return results[0], errs[0]
}

func (s *Server) sendMessageBatch(ctx context.Context, c *api.Call, r *batchRequest[outgoing]) (any, error) {
	q, err := s.findQueue(ctx, c, r.QueueURL, protocol.OpWrite)
	if err = cmp.Or(err, r.check(c.Action)); err != nil {
		return nil, err
	}
	size := 0
	for _, m := range r.Entries {
		if err := m.checkRequiredIDs(q); err != nil { // as in SQS, this fails the whole batch
			return nil, s.refused(c, q.Topic, m.size(), api.InvalidParameterValue.Errorf("%v", err))
		}
		size += m.size()
	}
	if size > api.MaxMessageBytes {
		return nil, s.refused(c, q.Topic, size, api.BatchRequestTooLong.Errorf(
			"Batch requests cannot be longer than %d bytes. You have sent %d bytes.", api.MaxMessageBytes, size))
	}
	results, errs := s.send(ctx, c, q, r.Entries)
	return answerBatch(s, c, results, errs)
}

// send writes the valid messages. It returns a result and an error for each message.
func (s *Server) send(ctx context.Context, c *api.Call, q *api.Queue, messages []outgoing) ([]sendResult, []error) {
	results, errs := make([]sendResult, len(messages)), make([]error, len(messages))
	throttled := s.awaitQuota(ctx, c, quota.ProducerBytes, q.Topic)
	for i := range messages {
		results[i].entryID, errs[i] = messages[i].entryID, cmp.Or(messages[i].check(q), throttled)
	}
	s.enableDelays(ctx, c, q, messages, errs)
	for i, err := range errs {
		if err != nil {
			errs[i] = s.refused(c, q.Topic, messages[i].size(), err)
		}
	}
	valid := withoutError(errs)
	if len(valid) == 0 {
		return results, errs
	}
	records, size := make([]api.Outgoing, len(valid)), 0
	for n, i := range valid {
		results[i].MessageID = newID()
		records[n] = messages[i].record(c, q, results[i].MessageID)
		size += messages[i].size()
	}
	s.o.UseQuota(c.User, quota.ProducerBytes, q.Topic, size)
	var written usage.Transfer
	for n, sent := range s.o.Sender.Send(ctx, q, records) {
		m, result := &messages[valid[n]], &results[valid[n]]
		if sent.Err != nil {
			errs[valid[n]] = s.refused(c, q.Topic, m.size(), sent.Err)
			written.Refused++
		} else {
			written.Records++
			written.Bytes += int64(m.size())
		}
		result.MessageID = cmp.Or(sent.OriginalID, result.MessageID)
		result.MD5OfMessageBody = digest(m.MessageBody)
		result.MD5OfMessageAttributes = m.MessageAttributes.digest()
		result.MD5OfMessageSystemAttributes = m.MessageSystemAttributes.digest()
		if q.FIFO {
			result.SequenceNumber = sequenceNumber(sent.Partition, sent.Offset)
		}
	}
	written.Stored = written.Bytes
	s.countRequest(c, usage.SQSSend, size).Wrote(time.Now(), q.Topic, written)
	return results, errs
}

// refused logs the error of a message if SDKs do not retry it, and returns the error.
func (s *Server) refused(c *api.Call, topic string, bytes int, err error) error {
	kind := kindOf(err)
	if e, ok := errors.AsType[*api.Error](err); ok {
		kind = e.Kind
	}
	if kind.SenderFault() && kind != api.RequestThrottled {
		s.o.Audit.Refused(c.User, audit.Refusal{
			Request: c.Action, Topic: topic, Bytes: int64(bytes), Code: kind.Code, Cause: err,
		})
	}
	return err
}

// enableDelays fails the delayed messages if the queue would deliver them at once, and cannot be changed.
func (s *Server) enableDelays(ctx context.Context, c *api.Call, q *api.Queue, messages []outgoing, errs []error) {
	if q.DelayHeaders {
		return
	}
	delayed := slices.DeleteFunc(withoutError(errs), func(i int) bool { return !messages[i].delayed() })
	if len(delayed) > 0 {
		err := s.o.Directory.EnableDelays(ctx, c, q)
		for _, i := range delayed {
			errs[i] = err
		}
	}
}
