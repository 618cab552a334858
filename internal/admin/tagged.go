package admin

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/internal/base/tagged"
	"ottla/internal/meta/private"
	"ottla/protocol"
)

// TaggedCall is a question or a command that travels as JSON in a tagged field of DescribeCluster, and is
// answered with a T under the same tag.
type TaggedCall[T any] struct {
	Tag     uint32
	Timeout time.Duration
	Ignored error // for a broker that does not know the tag
}

// TaggedRefusal is an error that a broker has answered with. It is often the same on all brokers.
type TaggedRefusal struct {
	code error
	text string
}

func (e *TaggedRefusal) Error() string { return e.text }
func (e *TaggedRefusal) Unwrap() error { return e.code }

// Send makes the call to one broker, and returns its decoded answer.
func (c TaggedCall[T]) Send(ctx context.Context, broker kmsg.Requestor, request any) (answer T, _ error) {
	body, err := json.Marshal(request)
	if err != nil {
		return answer, err
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(c.Tag, body)
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	// A request's context does not interrupt the handshake with a frozen broker.
	resp, err := async.Run(ctx, func() (*kmsg.DescribeClusterResponse, error) { return req.RequestWith(ctx, broker) })
	if err != nil {
		return answer, Plain(err)
	}
	return c.Decode(resp)
}

// Decode returns the answer that a response carries, or the error for a refused or ignored call.
func (c TaggedCall[T]) Decode(resp *kmsg.DescribeClusterResponse) (answer T, err error) {
	if code := kerr.ErrorForCode(resp.ErrorCode); code != nil {
		isBeyondTeam := resp.ErrorMessage != nil && strings.HasPrefix(*resp.ErrorMessage, protocol.BeyondTeam)
		isDenied := errors.Is(code, kerr.ClusterAuthorizationFailed) && !isBeyondTeam
		if row, _ := private.Lookup(c.Tag); isDenied && row.Needs == protocol.OpAlter {
			return answer, ToAlter.denial(kerr.ClusterAuthorizationFailed)
		} else if isDenied || resp.ErrorMessage == nil {
			return answer, code
		}
		return answer, &TaggedRefusal{code, *resp.ErrorMessage}
	}
	err = c.Ignored
	if value, found := tagged.Find(&resp.UnknownTags, c.Tag); found {
		err = json.Unmarshal(value, &answer)
	}
	return answer, err
}

// StorageCommandTimeout is a little above a broker's limit for a flush or verification. The client of
// CheckStorage, FlushStorage and VerifyStorage needs it as its kgo.RequestTimeoutOverhead.
const StorageCommandTimeout = 5*time.Minute + 10*time.Second
