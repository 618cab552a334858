package admin

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/internal/base/tagged"
)

// taggedCall is a question or a command that travels as JSON in a tagged field of DescribeCluster, and is
// answered with a T under the same tag.
type taggedCall[T any] struct {
	tag     uint32
	timeout time.Duration
	ignored error // for a broker that does not know the tag
}

// taggedRefusal is an error that a broker has answered with. It is often the same on all brokers.
type taggedRefusal struct {
	code error
	text string
}

func (e *taggedRefusal) Error() string { return e.text }
func (e *taggedRefusal) Unwrap() error { return e.code }

func (c taggedCall[T]) send(ctx context.Context, broker kmsg.Requestor, request any) (answer T, _ error) {
	body, err := json.Marshal(request)
	if err != nil {
		return answer, err
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(c.tag, body)
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	// A request's context does not interrupt the handshake with a frozen broker.
	resp, err := async.Run(ctx, func() (*kmsg.DescribeClusterResponse, error) { return req.RequestWith(ctx, broker) })
	if err != nil {
		return answer, Plain(err)
	}
	return c.decode(resp)
}

func (c taggedCall[T]) decode(resp *kmsg.DescribeClusterResponse) (answer T, err error) {
	if code := kerr.ErrorForCode(resp.ErrorCode); code != nil {
		if resp.ErrorMessage == nil || errors.Is(code, kerr.ClusterAuthorizationFailed) {
			return answer, code
		}
		return answer, &taggedRefusal{code, *resp.ErrorMessage}
	}
	err = c.ignored
	if value, found := tagged.Find(&resp.UnknownTags, c.tag); found {
		err = json.Unmarshal(value, &answer)
	}
	return answer, err
}
