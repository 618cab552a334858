package quorum

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/liveness"
	"ottla/protocol"
)

// sessions is what Options.Liveness has been told, and what it has found.
type sessions struct {
	term  uint64            // of the leadership that it was told of
	due   bool              // brokers have changed since, or decisions are in doubt
	fence []liveness.Broker // to be fenced: before anything else is decided

	reviewDue  bool      // a heartbeat has come since the last review of the brokers' fitness
	reviewedAt time.Time // of that review
	resignedAt time.Time // when this node last tried to hand its role over because it is unfit
}

// keepSessions tells who is registered: at the beginning of a leadership, and when that has changed.
func (q *Machine) keepSessions() {
	s := &q.sessions
	switch {
	case q.o.Liveness == nil || !q.mayDecide():
	case s.term != q.term:
		q.o.Liveness.BecomeActive(q.now, q.committed)
		*s = sessions{term: q.term}
	case s.due:
		q.o.Liveness.ApplyImage(q.now, q.committed)
		s.due = false
	}
}

// sessionsEnd is when the next session does; zero for never.
func (q *Machine) sessionsEnd() time.Time {
	if q.o.Liveness == nil || !q.mayDecide() || q.sessions.term != q.term {
		return time.Time{}
	}
	return q.o.Liveness.Deadline()
}

// sessionsCheck is sessionsEnd, but at most a quarter of a session away. A sole voter has no ticks, and notePause
// would take its idle time for a pause.
func (q *Machine) sessionsCheck() time.Time {
	end := q.sessionsEnd()
	if end.IsZero() {
		return end
	}
	return q.now.Add(min(end.Sub(q.now), q.o.Liveness.SessionTimeout()/4))
}

// notePause extends sessions if the driver is overdue, and began its last Ready over half a session ago.
func (q *Machine) notePause(now time.Time) {
	if l := q.o.Liveness; l != nil && now.Sub(q.now) > l.SessionTimeout()/2 && now.After(q.Deadline()) {
		l.ExtendAfterPause(now)
	}
}

// expireSessions gathers the brokers whose sessions are over. A heartbeat that waits to be decided renews its session:
// the delay is the controller's.
func (q *Machine) expireSessions(now time.Time) {
	if at := q.sessionsEnd(); at.IsZero() || now.Before(at) {
		return
	}
	for _, s := range q.queue.waiting {
		if h, ok := s.request.(*kmsg.BrokerHeartbeatRequest); ok {
			q.o.Liveness.Renew(now, senderOf(h), protocol.NoOffset)
		}
	}
	q.sessions.fence = append(q.sessions.fence, q.o.Liveness.Expire(now)...)
}

func senderOf(h *kmsg.BrokerHeartbeatRequest) liveness.Broker {
	return liveness.Broker{ID: protocol.BrokerID(h.BrokerID), Epoch: protocol.BrokerEpoch(h.BrokerEpoch)}
}

// decideRoutineHeartbeats lets the heartbeats of brokers that stay in service pass the other waiting requests.
// Fencing a rack can take longer than brokers wait for a response.
func (q *Machine) decideRoutineHeartbeats() {
	q.queue.waiting = slices.DeleteFunc(q.queue.waiting, func(s submission) bool {
		h, ok := s.request.(*kmsg.BrokerHeartbeatRequest)
		if !ok || h.WantShutdown || h.WantFence || !q.mayPropose() {
			return false
		}
		b := q.speculative.Broker(protocol.BrokerID(h.BrokerID))
		if b == nil || b.Fenced || slices.Contains(q.sessions.fence, senderOf(h)) {
			return false
		}
		q.decideOne(s)
		return true
	})
}

// Lost reports that a broker's process is gone: its address refuses connections. The leader fences it at once.
func (q *Machine) Lost(now time.Time, id protocol.BrokerID, epoch protocol.BrokerEpoch) {
	if q.o.Liveness != nil && q.mayDecide() && q.sessions.term == q.term {
		q.o.Liveness.ExpireEarly(now, liveness.Broker{ID: id, Epoch: epoch})
	}
}

// fenceExpired fences the brokers that expireSessions has found. If a proposal is dropped, Liveness finds them again.
func (q *Machine) fenceExpired() {
	s := &q.sessions
	if len(s.fence) > 0 && q.leads && !q.HearsMajority() {
		s.fence = nil // the silence may be this node's, and its successor would commit the fencings
	}
	for len(s.fence) > 0 && q.mayDecide() && s.term == q.term && q.mayPropose() && !q.overBudget() {
		b := s.fence[0]
		s.fence = s.fence[1:]
		rs := decide.Fence(q.env(), q.speculative, b.ID, b.Epoch)
		if len(rs) == 0 {
			continue
		}
		if err := q.proposeAll(pending{}, rs, true); err != nil {
			q.o.Logger.Warn("failed to fence broker", "broker", b.ID, "error", err)
			continue
		}
		q.o.Logger.Info("broker is fenced: its session expired or its process is down",
			"broker", b.ID, "epoch", b.Epoch)
	}
}

// noteDecided tells what was decided of brokers. offset is that of its last record; NoOffset: it has none.
func (q *Machine) noteDecided(offset protocol.Offset, req kmsg.Request, resp kmsg.Response) {
	if q.o.Liveness == nil {
		return
	}
	h, beats := req.(*kmsg.BrokerHeartbeatRequest)
	if !beats {
		q.o.Liveness.Decided(q.now, offset, req, resp)
		return
	}
	id := protocol.BrokerID(h.BrokerID)
	hadSpace, wasUnclean := q.o.Liveness.HasSpace(id), q.o.Liveness.StaticUnclean(id)
	q.o.Liveness.Decided(q.now, offset, req, resp)
	q.sessions.reviewDue = true
	q.uncleanDue = q.uncleanDue || !wasUnclean && q.o.Liveness.StaticUnclean(id)
	if !hadSpace || !q.o.Liveness.HasSpace(id) || decide.HasLoads(h) {
		q.schedulePlacement()
	}
}
