package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/raftnet"
	"ottla/internal/meta/fitness"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/config"
)

var errNotLeader = errors.New("the node is not the active controller")

// SessionValid reports whether the broker's session cannot have expired, so that no other broker
// leads its partitions, except for those it was asked to hand over. Half of the session timeout is
// the margin for a response from a controller that does not know yet that it has been replaced.
func (m *Member) SessionValid() bool {
	acked := m.lastAcked.Load()
	return m.leadsMajority() || (acked != nil && time.Since(*acked) < m.timing.session()/2)
}

// leadsMajority reports whether this node is the active controller, and cannot have been replaced a session ago.
func (m *Member) leadsMajority() bool {
	return m.Peers.leads() && m.Peers.quorum.HearsMajority()
}

func (m *Member) heartbeatRequest() *kmsg.BrokerHeartbeatRequest {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = int32(m.id), m.epoch.Load(), int64(m.image().Offset())
	req.WantShutdown, req.WantFence = m.stopping.Load(), m.wantFence.Load()
	for _, d := range m.o.Disks.FullDirectories() {
		req.CordonedLogDirs = append(req.CordonedLogDirs, d) // a cordoned directory gets no replicas (KIP-1066)
	}
	for _, d := range m.o.Disks.OfflineDirectories() {
		req.OfflineLogDirs = append(req.OfflineLogDirs, d)
	}
	static := config.Values{Static: m.o.Settings().Static}
	if static.Bool("unclean.leader.election.enable") {
		decide.SetStaticUnclean(req)
	}
	if config.Compacted(static) {
		decide.SetStaticCompact(req)
	}
	decide.SetStaticMinISR(req, static.Static)
	if m.cutOff.Load() {
		decide.SetCutOff(req)
	}
	if report := m.fitness.Load(); report != nil {
		report.AddTo(req)
	}
	if loads := m.loads.nextReport(m.image()); len(loads) > 0 {
		decide.TellLoads(req, m.o.Disks.Free(), loads)
	}
	return req
}

// SetCutOff tells the controller whether this broker cannot use the object store, although other brokers can.
func (m *Member) SetCutOff(cutOff bool) {
	m.cutOff.Store(cutOff)
	m.self.Wake()
}

// SetFitness puts a report into the next heartbeats. The caller must not change it afterwards.
func (m *Member) SetFitness(report *fitness.Report) {
	m.fitness.Store(report)
	if m.Peers.leads() {
		m.fitnessDue.Store(true)
		m.self.wakeRun.raise()
	}
}

// SetWantFence has the next heartbeats ask the controller to fence this broker, or no longer.
func (m *Member) SetWantFence(want bool) { m.wantFence.Store(want) }

// heartbeatLocally gives a heartbeat to the active controller if that is this node. The session of
// that broker never expires, so it sends only heartbeats that change or report something.
func (m *Member) heartbeatLocally() {
	b := m.registered()
	full := m.o.Disks.Full()
	fitnessDue := m.fitnessDue.Swap(false)
	changed := m.wasFull.Swap(full) || full || fitnessDue || m.hasUnreportedFailure(b) || m.loads.pending(m.image()) ||
		m.cutOff.Load() != m.image().CutOff(m.id)
	if b == nil || !m.Peers.leads() || !b.Fenced && !m.stopping.Load() && !changed {
		return
	}
	m.Peers.quorum.Decide(protocol.Itself, m.heartbeatRequest(), func(resp kmsg.Response, err error) {
		if err == nil {
			_ = m.handleResponse(resp.(*kmsg.BrokerHeartbeatResponse)) // LeaderChanged follows NOT_CONTROLLER
		}
	})
}

// hasUnreportedFailure reports whether the registration b still lists an offline log directory.
func (m *Member) hasUnreportedFailure(b *image.Broker) bool {
	listed := func(d protocol.DirectoryID) bool { return slices.Contains(b.Dirs, d) }
	return b != nil && slices.ContainsFunc(m.o.Disks.OfflineDirectories(), listed)
}

// sendHeartbeats uses c for as long as it lasts and leads to the active controller.
func (m *Member) sendHeartbeats(ctx context.Context, c *client.Conn) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	defer func() {
		if client.Reset(c.Err()) {
			m.Peers.reset.note(c.Node().ID)
		}
	}()
	for {
		select {
		case <-c.Done():
			return
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-m.self.wakeHeartbeat:
		}
		began := time.Now()
		timer.Reset(m.timing.interval())
		if to, known := m.Peers.leader(); known && to.Node != c.Node().ID {
			c.End(errNotLeader)
			return
		}
		if m.epoch.Load() < 0 {
			continue
		}
		if err := m.sendHeartbeat(ctx, c); err != nil {
			if m.observer != nil && errors.Is(err, context.DeadlineExceeded) {
				// The observer may fetch from the silent node, and would not learn of its successor.
				m.observer.Leave(c.Node().ID)
			}
			c.End(err)
			return
		}
		timer.Reset(m.timing.interval() - time.Since(began)) // the response may have changed the interval
	}
}

// sendHeartbeat waits half a session for the response: by then a silent controller has a successor,
// which must get a heartbeat in time. After an error the connection is of no further use.
func (m *Member) sendHeartbeat(ctx context.Context, c *client.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, m.timing.session()/2)
	defer cancel()
	sent := time.Now()
	resp, err := raftnet.Call[*kmsg.BrokerHeartbeatResponse](ctx, c, m.heartbeatRequest())
	if err != nil {
		return err
	}
	if resp.ErrorCode == 0 {
		m.timing.adopt(decide.SessionTimeout(resp), m.logger)
		m.lastAcked.Store(&sent)
	}
	return m.handleResponse(resp)
}

// handleResponse acts on the response to a heartbeat. Its only error is NOT_CONTROLLER.
func (m *Member) handleResponse(resp *kmsg.BrokerHeartbeatResponse) error {
	switch err := kerr.ErrorForCode(resp.ErrorCode); {
	case errors.Is(err, kerr.NotController):
		return err
	case errors.Is(err, kerr.StaleBrokerEpoch):
		m.o.Failure.Report(fmt.Errorf("another process has registered as node %d: "+
			"run only one process per node id", m.id))
	case err != nil:
		m.logger.Warn("controller rejected the broker heartbeat", "error", err)
	case resp.ShouldShutdown && m.stopping.Load():
		m.mayStopOnce.Do(func() { close(m.mayStop) })
	case m.loads.acknowledge():
		m.self.Wake()
	}
	return nil
}
