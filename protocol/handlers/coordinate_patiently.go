package handlers

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// A coordinator that is starting gets this many more tries, with this pause before each.
const (
	coordinatorRetries    = 100
	coordinatorRetryPause = 20 * time.Millisecond
)

// coordinatePatiently is coordinate for a request that franz-go does not repeat after a coordinator
// error. The first request of a cluster creates __consumer_offsets, and can reach its coordinator before
// that broker has heard of the topic or loaded it. code returns a response's top-level error code.
func coordinatePatiently[Resp kmsg.Response](r *request, group string, req kmsg.Request, code func(Resp) int16,
	fail func(error) kmsg.Response, answer func(Resp) kmsg.Response) kmsg.Response {
	to := &patientCoordinator{
		h: r.Handlers, group: group, code: func(resp kmsg.Response) int16 { return code(resp.(Resp)) },
	}
	return submitTo(r, to, r.call.Received.Add(defaultTimeout), req, fail, answer)
}

// patientCoordinator submits one request, again and again while its coordinator is starting.
type patientCoordinator struct {
	h     *Handlers
	group string
	code  func(kmsg.Response) int16
	tries int
}

func (p *patientCoordinator) Submit(c protocol.Client, req kmsg.Request, done func(kmsg.Response)) {
	body := req.AppendTo(nil) // req belongs to the coordinator from now on
	again := kmsg.RequestForKey(req.Key())
	again.SetVersion(req.GetVersion())
	p.h.Groups.Submit(c, req, func(resp kmsg.Response) {
		if p.tries++; p.tries > coordinatorRetries || !p.starting(p.code(resp)) || again.ReadFrom(body) != nil {
			done(resp)
			return
		}
		time.AfterFunc(coordinatorRetryPause, func() { p.Submit(c, again, done) })
	})
}

// starting reports whether an error code may only mean that this broker is about to coordinate the group.
func (p *patientCoordinator) starting(code int16) bool {
	if code != kerr.NotCoordinator.Code {
		return code == kerr.CoordinatorLoadInProgress.Code
	}
	t := p.h.Controller.Image().Topic(offsetsTopic)
	return t == nil || t.Partitions[protocol.Shard(p.group, len(t.Partitions))].Leader == p.h.Broker
}
