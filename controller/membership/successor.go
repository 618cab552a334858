package membership

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/config"
)

// This file decides what a node does when it meets a successor: a cluster that was recovered from its
// own. The successor may come from a copy of a data directory, or from a mistake, so a cluster that is
// serving clients with a working quorum never stops for it. See controller/recovery/DESIGN.md.

const (
	// establishedAfter is how long a node must have served clients to speak for its cluster. A successor
	// that was running before the node started finds it sooner.
	establishedAfter = 5 * time.Second
	// successorGrace is how long the cluster has to record a successor before the node stops.
	successorGrace = 10 * time.Second
	// successorMemory is how long a successor must be silent to count as gone.
	successorMemory   = 30 * time.Second
	successorInterval = 250 * time.Millisecond // between two reviews, while there is a successor
	successorReminder = time.Minute            // between two log lines about a successor
)

// successor is what the node knows about one recovered cluster.
type successor struct {
	checkpoint.Successor
	first, last time.Time            // when the node has met it
	dialed      bool                 // it has answered where the node expected one of its own cluster
	directory   protocol.DirectoryID // of the node that was met
}

// SuccessorHooks are how a node acts on a successor. Both may be called repeatedly.
type SuccessorHooks struct {
	Hold func(bool) // shuts clients out, or admits them again
	Stop func(checkpoint.Successor)
}

// OnSuccessor must be called before the first connection.
func (s *Self) OnSuccessor(hooks SuccessorHooks) { s.meetings.hooks = hooks }

func (m *meetings) noteSuccessor(by checkpoint.Successor, directory protocol.DirectoryID, dialed bool) {
	if dialed && !m.watched.Load() && m.hooks.Stop != nil {
		m.superseded.Store(true)
		m.hooks.Stop(by) // it has the address of a seed, so the start fails in any case
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	s, known := m.successors[by.ClusterID]
	if !known && len(m.successors) >= maxSightings {
		return
	}
	if s.Successor, s.last, s.dialed = by, time.Now(), s.dialed || dialed; !known {
		s.first = s.last
	}
	s.directory = directory
	if m.successors == nil {
		m.successors = map[string]successor{}
	}
	m.successors[by.ClusterID] = s
	m.metSuccessor.raise()
}

func (m *meetings) listSuccessors() []successor {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.successors))
}

func (m *meetings) forgetSuccessor(clusterID string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.successors, clusterID)
}

// AwaitSuccessors must be the last step before the node admits clients. It returns once the node's
// cluster has recorded every successor that the node has met, or with the error that stops the node.
func (m *Member) AwaitSuccessors(ctx context.Context) error {
	unlisted := func(s successor) bool { return !m.listsSuccessor(s) }
	for slices.ContainsFunc(m.self.meetings.listSuccessors(), unlisted) && m.o.Failure.Err() == nil {
		if !retry.Sleep(ctx, successorInterval) {
			return ctx.Err()
		}
	}
	m.self.meetings.servingSince.Store(new(time.Now()))
	return m.o.Failure.Err()
}

// successorWatch is the state of WatchSuccessors.
type successorWatch struct {
	began time.Time // a slow start does not use up successorGrace
	// outlived has the successors that the node does not stop for, and when each was last logged.
	outlived map[string]time.Time
}

// WatchSuccessors acts on the successors that the node meets, until ctx ends.
func (m *Member) WatchSuccessors(ctx context.Context) error {
	meetings := &m.self.meetings
	w := &successorWatch{began: time.Now(), outlived: map[string]time.Time{}}
	for {
		all := meetings.listSuccessors()
		hold := false
		for _, s := range all {
			hold = m.reviewSuccessor(ctx, s, w) || hold
		}
		if m.o.Failure.Err() == nil {
			meetings.hooks.Hold(hold)
		}
		var again <-chan time.Time
		if len(all) > 0 {
			again = time.After(successorInterval)
		}
		select {
		case <-meetings.metSuccessor:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}

// reviewSuccessor reports whether the node must shut clients out until it knows more.
func (m *Member) reviewSuccessor(ctx context.Context, s successor, w *successorWatch) (hold bool) {
	meetings, outlived := &m.self.meetings, w.outlived
	logged, known := outlived[s.ClusterID]
	since := meetings.servingSince.Load()
	established := since != nil && s.first.Sub(*since) >= establishedAfter
	copied := !known && !m.listsSuccessor(s) && m.originalRuns(ctx, s)
	switch {
	case known && time.Since(s.last) >= successorMemory:
		if m.recordSuccessor(ctx, s, false) {
			meetings.forgetSuccessor(s.ClusterID)
			delete(outlived, s.ClusterID)
			m.logger.Warn("the cluster that was recovered from this one has stopped or is out of reach",
				"cluster", s.ClusterID, "address", s.Address)
		}
	case m.listsSuccessor(s), (known || established || copied) && m.recordSuccessor(ctx, s, true), known:
		if !known || time.Since(logged) >= successorReminder {
			outlived[s.ClusterID] = time.Now()
			m.logger.Error("a second cluster, recovered from this one, is running beside it; this cluster keeps "+
				"running because its quorum works. Stop one of the two. See `ottla cluster health`",
				"cluster", s.ClusterID, "address", s.Address)
		}
	case ctx.Err() != nil: // the node is stopping, which says nothing about its quorum
	case copied:
		return !established
	case s.dialed && !established, min(time.Since(s.first), time.Since(w.began)) >= successorGrace:
		meetings.hooks.Stop(s.Successor)
		return true
	default:
		return !established
	}
	return false
}

// originalRuns reports whether the directory from which s was recovered is still in use in this cluster.
// A recovery relabels the directory, so s was then made from a copy.
func (m *Member) originalRuns(ctx context.Context, s successor) bool {
	if s.directory == m.self.directory {
		return true
	}
	for _, c := range m.otherControllers(m.Peers.localImage()) {
		if c.Directory == s.directory {
			node, err := hello(ctx, m.self.Connection(), m.Peers.book.address(c))
			return err == nil && node.ClusterID == m.Peers.clusterID && node.Directory == c.Directory
		}
	}
	return false
}

// listedSuccessors returns the entries of config.SecondClusters in the newest metadata that the node has.
func (m *Member) listedSuccessors() []string {
	return config.Values{DynamicDefault: m.Peers.localImage().Config(config.Broker, "")}.List(config.SecondClusters)
}

func (s successor) is(entry string) bool { return strings.HasPrefix(entry, s.ClusterID+"@") }

func (m *Member) listsSuccessor(s successor) bool {
	return slices.ContainsFunc(m.listedSuccessors(), s.is)
}

// recordSuccessor adds s to config.SecondClusters or removes it. Success shows that the quorum works.
func (m *Member) recordSuccessor(ctx context.Context, s successor, running bool) bool {
	list := slices.DeleteFunc(m.listedSuccessors(), s.is)
	if running {
		list = append(list[max(0, len(list)+1-maxSightings):], s.ClusterID+"@"+s.Address)
	}
	return m.setClusterConfig(ctx, config.SecondClusters, strings.Join(list, ","))
}

func (m *Member) alterClusterConfigs(
	ctx context.Context, changes ...kmsg.IncrementalAlterConfigsRequestResourceConfig,
) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: changes,
	}}
	resp, err := m.submit(ctx, req)
	if err == nil {
		for _, r := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			err = kerr.ErrorForCode(r.ErrorCode)
		}
	}
	return err
}
