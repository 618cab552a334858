package sqs

import (
	"context"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

type purgeRequest struct {
	QueueURL string `json:"QueueUrl"`
}

// purgeQueue finishes the records for this queue alone. Like a reset of its offsets, it needs a consumer's rights.
func (s *Server) purgeQueue(ctx context.Context, c *api.Call, r *purgeRequest) (any, error) {
	q, err := s.findQueue(ctx, c, r.QueueURL, protocol.OpRead)
	if err != nil {
		return nil, err
	}
	if err = s.o.Receiver.Purge(ctx, q); err == nil {
		err = s.o.Directory.Forget(ctx, c, q)
	}
	failure := ""
	if err != nil {
		failure = err.Error()
	}
	s.o.Audit.Changed(c.User, c.Action, "queue "+q.Name, failure)
	return api.Empty{}, err
}
