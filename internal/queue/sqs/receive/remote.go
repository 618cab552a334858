package receive

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/base/relay"
	"ottla/internal/meta/lease"
	"ottla/protocol"
)

// Remote is the lease.Leader of another broker. The function brings a request to that broker's Handler.
type Remote func(ctx context.Context, request []byte) (response []byte, err error)

// Lease implements lease.Leader.
func (r Remote) Lease(ctx context.Context, d lease.Demand) ([]lease.Record, error) {
	resp := r.call(ctx, request{method: methodLease, Demand: d}, 1)
	return resp.records, resp.errs[0]
}

// AwaitReady implements lease.Leader, but gives up with an error after a few seconds without a record.
func (r Remote) AwaitReady(ctx context.Context, group string, partitions []protocol.TopicIDPartition) error {
	ctx, cancel := context.WithTimeout(ctx, watchTime+answerTime)
	defer cancel()
	d := lease.Demand{Group: group, Partitions: partitions}
	return r.call(ctx, request{method: methodAwait, Demand: d}, 1).errs[0]
}

// ChangeLeases implements lease.Leader.
func (r Remote) ChangeLeases(ctx context.Context, group string, changes []lease.Change) []error {
	return r.call(ctx, request{methodChange, lease.Demand{Group: group}, changes}, len(changes)).errs
}

// Purge implements lease.Leader.
func (r Remote) Purge(ctx context.Context, group string, partition protocol.TopicIDPartition) error {
	d := lease.Demand{Group: group, Partitions: []protocol.TopicIDPartition{partition}}
	return r.call(ctx, request{method: methodPurge, Demand: d}, 1).errs[0]
}

// call returns a response with so many errs, also if the call fails.
func (r Remote) call(ctx context.Context, req request, errs int) response {
	body, err := r(ctx, req.encode())
	if err == nil {
		reader := &kbin.Reader{Src: body}
		if resp := readResponse(reader); reader.Ok() && len(resp.errs) == errs {
			return resp
		}
		err = errMalformed
	}
	return response{errs: slices.Repeat([]error{err}, errs)}
}

// Handler answers the calls of other brokers' Remotes.
func Handler(l lease.Leader) relay.Handler {
	return func(ctx context.Context, body []byte) ([]byte, error) {
		reader := &kbin.Reader{Src: body}
		req, resp := readRequest(reader), response{errs: make([]error, 1)}
		switch {
		case !reader.Ok():
			return nil, errMalformed
		case req.method == methodLease:
			resp.records, resp.errs[0] = l.Lease(ctx, req.Demand)
		case req.method == methodAwait:
			resp.errs[0] = awaitReady(ctx, l, req.Demand)
		case req.method == methodChange:
			resp.errs = l.ChangeLeases(ctx, req.Group, req.changes)
		case req.method == methodPurge && len(req.Partitions) == 1:
			resp.errs[0] = l.Purge(ctx, req.Group, req.Partitions[0])
		default:
			return nil, errMalformed
		}
		return resp.encode(), nil
	}
}

// Undo is the relay's Undo for a Handler: it gives back the records of a response.
func Undo(call, reply []byte) []byte {
	records := readResponse(&kbin.Reader{Src: reply}).records
	if len(records) == 0 {
		return nil
	}
	group := readRequest(&kbin.Reader{Src: call}).Group
	return request{methodChange, lease.Demand{Group: group}, returnsOf(records)}.encode()
}
