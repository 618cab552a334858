package membership

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/bootstrap"
	"ottla/internal/base/lazy"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/config"
)

// This file acts on claims and conflicts: it refuses writes, and raises the alarm. See "Second clusters"
// in DESIGN.md.

const (
	splitInterval = 250 * time.Millisecond // between two reviews, while there is something to review
	splitReminder = time.Minute            // between two log lines
	// conflictMemory is how long a conflict lasts after it was last seen.
	conflictMemory = 15 * time.Second
	// unprovedMemory is how long a claim without proof lasts after it was last made.
	unprovedMemory = time.Minute
	unprovedMark   = "@unproved" // ends the value of config.SplitClaimedBy for such a claim
)

// claimPattern matches what follows claimPrefix. A stranger chooses these strings, which reach the log
// and the configs.
var claimPattern = lazy.Regexp(`^([\w+/=.:-]{1,64}) (-?\d{1,10}) ([\w.:%\[\]-]{1,262}) ([\w.:%\[\]-]{1,262})$`)

// splitState is what a node knows about second clusters. It is safe for concurrent use.
type splitState struct {
	changed  signal
	refusing atomic.Bool // pending != "" || recorded != ""

	mu sync.Mutex
	// pending and recorded are values of config.SplitClaimedBy: one to be set, and the one in the image.
	pending, recorded string
	lastClaim         time.Time
	lastIgnored       time.Time // when a claim without proof was logged
	conflicts         map[protocol.NodeAddress]time.Time
}

// noteConflict records that a node id of this cluster is in use by another cluster, at an address.
func (s *splitState) noteConflict(n protocol.NodeAddress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conflicts == nil {
		s.conflicts = map[protocol.NodeAddress]time.Time{}
	}
	if _, known := s.conflicts[n]; known || len(s.conflicts) < maxSightings {
		s.conflicts[n] = time.Now()
	}
	s.changed.raise()
}

func (s *splitState) currentConflicts() []protocol.NodeAddress {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.conflicts, func(_ protocol.NodeAddress, at time.Time) bool { return time.Since(at) >= conflictMemory })
	return slices.Collect(maps.Keys(s.conflicts))
}

// refuse stops writes at once. A claim with proof replaces one without, and is never replaced.
func (s *splitState) refuse(claimant string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastClaim = time.Now()
	if current := s.claimantLocked(); current == "" || isUnproved(current) && !isUnproved(claimant) {
		s.pending = claimant
	}
	s.refusing.Store(true)
	s.changed.raise()
}

func isUnproved(claimant string) bool { return strings.HasSuffix(claimant, unprovedMark) }

func (s *splitState) claimantLocked() string {
	if s.pending != "" {
		return s.pending
	}
	return s.recorded
}

// published takes the cluster's configs from a new image.
func (s *splitState) published(img *image.Image) {
	defaults := img.Config(config.Broker, "")
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.recorded = defaults[config.SplitClaimedBy]; s.recorded == s.pending {
		s.pending = ""
	}
	s.refusing.Store(s.claimantLocked() != "")
	if s.recorded != "" || defaults[config.SplitNodes] != "" {
		s.changed.raise()
	}
}

// WriteRefusal says why the cluster takes no writes from clients, or is empty if it takes them.
func (m *Member) WriteRefusal() string {
	if !m.split.refusing.Load() {
		return ""
	}
	m.split.mu.Lock()
	defer m.split.mu.Unlock()
	if claimant := m.split.claimantLocked(); claimant != "" {
		return bootstrap.ExplainClaim(claimant)
	}
	return ""
}

// Split reports whether the node knows of a second cluster that was bootstrapped beside the first.
func (m *Member) Split() bool {
	return m.split.refusing.Load() || len(m.split.currentConflicts()) > 0 || len(m.listedConflicts()) > 0
}

// Disowns reports whether a caller belongs to another cluster with the same configured cluster id, which
// Hello cannot tell. The caller would otherwise register here, and take this node for its controller.
func (m *Member) Disowns(caller protocol.Node) bool {
	if m.discovery.o.NewClusterID != m.Peers.clusterID || caller.ID == protocol.NoBroker || caller.ID == m.id {
		return false
	}
	img := m.image()
	_, assigned := img.Assigned(caller.ID)
	return !assigned && img.Offset() != protocol.NoOffset && m.Peers.leads() && !m.Peers.showsOthers(img)
}

// NoteClaim must be called after each step of an incoming Hello, with its client id and both addresses.
// proved says that the caller has been admitted as a node. privileged reports whether a caller that has
// not been could stop all writes anyway.
func (m *Member) NoteClaim(clientID string, ip netip.Addr, local net.Addr, proved bool, privileged func() bool) {
	c, claimant, ok := m.parseClaim(clientID, ip, local, proved)
	img := m.image()
	if !ok || img.Offset() == protocol.NoOffset { // the caller repeats its claim
		return
	}
	d := m.discovery
	s := bootstrap.Standing{
		ClusterID: m.Peers.clusterID, Node: m.id, Alone: !m.Peers.showsOthers(img), Unused: img.TopicCount() == 0,
		New:             !d.bootstrapped.IsZero() && time.Since(d.bootstrapped) < bootstrap.NewFor,
		GeneratedSecret: d.o.GeneratedSecret, ConfiguredID: d.o.NewClusterID == m.Peers.clusterID,
		Restored: img.Restored(),
	}
	c.Privileged = !proved && s.GeneratedSecret && privileged()
	value := c.ClusterID + "@" + claimant
	if !proved {
		value += unprovedMark
	}
	switch verdict := bootstrap.Judge(s, c); {
	case verdict == bootstrap.RefuseWrites:
		m.split.refuse(value)
	case c.Privileged && c.AtAddress && m.split.renew(c.ClusterID):
	case verdict == bootstrap.Alarm:
		m.split.noteConflict(protocol.NodeAddress{ID: m.id, Address: claimant})
	case c.Privileged && c.AtAddress && c.ClusterID != s.ClusterID && m.split.timeToLogIgnored():
		m.logger.Warn("a caller without the cluster secret says that this address belongs to a node of its cluster. "+
			"If this node has lost its disk, it runs a second cluster: see `ottla cluster health` on the caller",
			"cluster", c.ClusterID, "node", c.Node, "caller", claimant)
	}
}

// renew keeps the claim of a cluster that has stopped the writes from lapsing, and reports whether it has.
func (s *splitState) renew(cluster string) (renewed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if renewed = strings.HasPrefix(s.claimantLocked(), cluster+"@"); renewed {
		s.lastClaim = time.Now()
	}
	return renewed
}

func (s *splitState) timeToLogIgnored() (log bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if log = time.Since(s.lastIgnored) >= splitReminder; log {
		s.lastIgnored = time.Now()
	}
	return log
}

// parseClaim returns the claim in the client id of a Hello, and the address of the node that makes it.
func (m *Member) parseClaim(
	clientID string, ip netip.Addr, local net.Addr, proved bool,
) (c bootstrap.Claim, claimant string, ok bool) {
	rest, isClaim := strings.CutPrefix(clientID, claimPrefix)
	if !isClaim {
		return c, "", false
	}
	fields := claimPattern().FindStringSubmatch(rest)
	if fields == nil {
		return c, "", false
	}
	id, err := strconv.ParseInt(fields[2], 10, 32)
	c = bootstrap.Claim{ClusterID: fields[1], Node: protocol.BrokerID(id), Proved: proved}
	c.AtAddress = fields[3] != noAddress && (proved || m.self.mayBeAt(fields[3], local))
	claimant, ok = callerAddress(fields[4], ip)
	return c, claimant, ok && err == nil
}

// splitWatch is the state of WatchSplits.
type splitWatch struct {
	began                        time.Time
	claimLogged, conflictsLogged time.Time
	unseen                       map[protocol.NodeAddress]time.Time // listed conflicts, and since when this node has not seen them
}

// WatchSplits logs claims and conflicts and keeps them in the cluster's configs, until ctx ends.
func (m *Member) WatchSplits(ctx context.Context) error {
	w := &splitWatch{began: time.Now()}
	for {
		m.reviewClaim(ctx, w)
		m.reviewConflicts(ctx, w)
		if m.Split() {
			if !retry.Sleep(ctx, splitInterval) {
				return nil
			}
			continue
		}
		w.claimLogged, w.conflictsLogged = time.Time{}, time.Time{}
		select {
		case <-m.split.changed:
		case <-ctx.Done():
			return nil
		}
	}
}

func (m *Member) reviewClaim(ctx context.Context, w *splitWatch) {
	m.split.mu.Lock()
	pending, claimant, last := m.split.pending, m.split.claimantLocked(), m.split.lastClaim
	m.split.mu.Unlock()
	if claimant == "" {
		return
	}
	if time.Since(w.claimLogged) >= splitReminder {
		w.claimLogged = time.Now()
		m.logger.Error(bootstrap.ExplainClaim(claimant))
	}
	switch {
	case pending != "":
		m.setClusterConfig(ctx, config.SplitClaimedBy, pending) // else the next review does
	case isUnproved(claimant) && min(time.Since(last), time.Since(w.began)) >= unprovedMemory:
		if m.setClusterConfig(ctx, config.SplitClaimedBy, "") {
			m.logger.Warn("taking writes again: the cluster that claimed this node's address without proof has " +
				"stopped calling")
		}
	}
}

func (m *Member) listedConflicts() []protocol.NodeAddress {
	return protocol.ParseNodeAddresses(m.image().Config(config.Broker, "")[config.SplitNodes])
}

func (m *Member) reviewConflicts(ctx context.Context, w *splitWatch) {
	seen, listed := m.split.currentConflicts(), m.listedConflicts()
	if len(seen) > 0 && time.Since(w.conflictsLogged) >= splitReminder {
		w.conflictsLogged = time.Now()
		for _, n := range seen {
			m.logger.Error(bootstrap.ExplainConflict(n))
		}
	}
	var list []string
	changed, unseen := false, map[protocol.NodeAddress]time.Time{}
	for _, n := range listed {
		if !slices.Contains(seen, n) && m.wouldSee(ctx, n) {
			if unseen[n] = w.unseen[n]; unseen[n].IsZero() {
				unseen[n] = time.Now()
			} else if time.Since(unseen[n]) >= slowSearchInterval+probeTimeout {
				changed = true
				continue
			}
		}
		list = append(list, n.String())
	}
	w.unseen = unseen
	for _, n := range seen {
		// Without contact the list may be out of date, and the change would arrive after the conflict.
		if !slices.Contains(listed, n) && len(list) < maxSightings && (m.Peers.leads() || m.inContact()) {
			list, changed = append(list, n.String()), true
		}
	}
	if changed {
		m.setClusterConfig(ctx, config.SplitNodes, strings.Join(list, ",")) // else the next review does
	}
}

// wouldSee reports whether this node would know of a conflict that still exists. A running node gets the
// claims for its own id, and the active controller looks at the addresses of the others.
func (m *Member) wouldSee(ctx context.Context, n protocol.NodeAddress) bool {
	if n.ID == m.id || !m.Peers.leads() {
		return n.ID == m.id
	}
	c := m.image().Controller(n.ID)
	return c == nil || len(c.Endpoints) == 0 || m.Peers.book.address(c) == n.Address ||
		slices.ContainsFunc(m.missingControllers(ctx), func(c *image.Controller) bool { return c.ID == n.ID })
}

// setClusterConfig sets a cluster-wide config, or deletes it if value is empty, and reports whether it has.
func (m *Member) setClusterConfig(ctx context.Context, name, value string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete}
	if value != "" {
		change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, &value
	}
	err := m.alterClusterConfigs(ctx, change)
	if err != nil {
		m.logger.Debug("cannot change a cluster-wide config", "config", name, "error", err)
	}
	return err == nil
}
