package node

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/feature"
	"ottla/internal/meta/finding"
	"ottla/internal/node/safestop"
	"ottla/internal/node/vitals"
	"ottla/protocol/handlers"
)

const (
	stopRetry    = 500 * time.Millisecond // and up to as much again, so that two nodes do not keep colliding
	stopOverride = "send the process a second SIGTERM to stop it anyway (in a container, run ottla-stop)"
)

// stopStatus is what the node tells other nodes and the operator about its stop.
type stopStatus struct {
	ready, waiting, leaving atomic.Bool
	obstacle                atomic.Pointer[string] // nil unless the node has to wait
}

func (s *stopStatus) findings(id int32) []finding.Raised {
	why := s.obstacle.Load()
	if why == nil {
		return nil
	}
	f := finding.StopWaiting.At(id, "node %d was asked to stop, and waits: %s", id, *why)
	return []finding.Raised{f.Advise("%s, or %s", f.Advice, stopOverride)}
}

// stopInquiry answers stopStateTag.
func (n *Node) stopInquiry() handlers.Inquiry {
	status, closing, stale, host := &n.stopStatus, &n.stopping, &n.gate.stale, n.host
	return func([]byte, feature.DescribeCheck) ([]byte, error) {
		state := safestop.Running
		cannotWrite := stale.Load() || host.Logs.Stalled() != ""
		switch {
		case status.leaving.Load() || closing.Load() || host.Failure.Err() != nil:
			state = safestop.Leaving
		case cannotWrite && status.waiting.Load(): // it neither serves nor stays
			state = safestop.Leaving
		case cannotWrite || !status.ready.Load() || host.OutOfContact() > 0:
			state = safestop.Unready
		case status.waiting.Load():
			state = safestop.Waiting
		}
		return []byte{byte(state)}, nil
	}
}

// AwaitSafeStop returns when the cluster can spare the node, when waiting cannot help, or when ctx ends. The node
// serves as usual meanwhile. The caller must then call Close, because other nodes count this one as down.
func (n *Node) AwaitSafeStop(ctx context.Context) {
	status, survey := &n.stopStatus, stopSurvey{host: n.host, controller: n.controller}
	status.waiting.Store(true)
	defer status.obstacle.Store(nil)
	var logged time.Time
	for n.host.Failure.Err() == nil {
		if n.gate.stale.Load() {
			n.Logger.Info("not waiting for a safe stop", "reason", vitals.StaleReason)
			return
		}
		stop, why := safestop.Decide(survey.view(ctx))
		if stop && why == "" {
			// Of two nodes that announce first and ask afterwards, at least one sees the other leave.
			status.leaving.Store(true)
			stop, why = safestop.Decide(survey.view(ctx))
		}
		status.leaving.Store(stop)
		if ctx.Err() != nil {
			n.Logger.Warn("stopping on request, without waiting for a safe stop")
			return
		}
		if stop {
			if why != "" {
				n.Logger.Info("not waiting for a safe stop", "reason", why)
			}
			return
		}
		status.obstacle.Store(&why)
		if time.Since(logged) >= time.Minute {
			logged = time.Now()
			n.Logger.Warn("waiting for a safe stop: "+stopOverride, "reason", why)
		}
		retry.Sleep(ctx, stopRetry+rand.N(stopRetry))
	}
}
