package quorum

import (
	"log/slog"
	"time"

	"ottla/internal/base/marker"
)

// ContactReporter publishes whether a node is in contact with a leader of the metadata quorum: as
// the gauge ottla_raft_has_leader, and as one log line for each change. Members of the quorum and
// broker-only nodes report alike. It is not safe for concurrent use.
type ContactReporter struct {
	Logger  *slog.Logger
	Metrics *Metrics

	state contactState
}

type contactState int

const (
	contactStarting contactState = iota // nothing has been reported yet
	contactAwaited                      // there has been no contact since the start
	contactPresent
	contactLost
)

// Present reports that the node is in contact with a leader.
func (r *ContactReporter) Present() {
	if r.state == contactPresent {
		return
	}
	if r.state == contactLost {
		r.Logger.Info("contact with the metadata quorum restored")
	}
	r.state = contactPresent
	r.Metrics.hasLeader.Set(1)
	r.Metrics.contactLost.Store(nil)
}

// Absent reports that the node has been without a leader for longer than an election takes.
func (r *ContactReporter) Absent() {
	if r.Metrics.contactLost.Load() == nil {
		r.Metrics.contactLost.Store(new(time.Now()))
	}
	switch r.state {
	case contactStarting:
		if r.Metrics.Node != nil && r.Metrics.Node.Unreached() {
			return // the search for other nodes logs that cause
		}
		r.state = contactAwaited
		r.Logger.Warn("waiting for the metadata quorum: no leader has answered since the start; " +
			"check that a majority of the voters is running and reachable")
	case contactPresent:
		r.state = contactLost
		r.Logger.ErrorContext(marker.Absence, "lost contact with the metadata quorum: a majority of the voters is "+
			"down or unreachable, so leaders cannot be elected and writes may hang; start the stopped controllers, "+
			"or repair the network to them; `ottla cluster health` names the nodes that do not answer")
		r.Metrics.hasLeader.Set(0)
	}
}

// OutOfContact returns how long ago a ContactReporter found the node without a leader, and 0 if the
// node is in contact. It is safe for concurrent use.
func (m *Metrics) OutOfContact() time.Duration {
	if lost := m.contactLost.Load(); lost != nil {
		return max(time.Since(*lost), time.Millisecond)
	}
	return 0
}
