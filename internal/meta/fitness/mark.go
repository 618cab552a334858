package fitness

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/protocol"
)

// Cause is why a broker has stepped aside. The metadata stores these numbers.
type Cause int8

// The causes.
const (
	DiskSlow Cause = iota + 1
	DiskStalled
	CPUStarved
	NetworkSlow
	Unreachable // other brokers cannot connect to it, although it can connect to them
	LinkCut     // it cannot connect to some brokers
)

var causeNames = map[Cause]string{
	DiskSlow: "disk_slow", DiskStalled: "disk_stalled", CPUStarved: "cpu_starved",
	NetworkSlow: "network_slow", Unreachable: "unreachable", LinkCut: "link_cut",
}

// String is the cause's name in metrics and JSON.
func (c Cause) String() string { return causeNames[c] }

// blocks reports whether writes that depend on the broker stop, and are not only slow.
func (c Cause) blocks() bool { return c == DiskStalled || c == Unreachable || c == LinkCut }

// Mark says why a broker has stepped aside. It is immutable.
type Mark struct {
	Cause Cause
	// Directories are the slow log directories of a broker that also has good ones. If there are none, the mark
	// applies to the whole broker.
	Directories []protocol.DirectoryID
	Unreached   []protocol.BrokerID // the brokers that it cannot connect to, in ascending order
	// Latency is the broker's figure when the cause was found, and PeerLatency that of its peers. Both are
	// measured again when HasNoBetterPeers changes.
	Latency, PeerLatency time.Duration
	SinceMs              int64 // when the broker stepped aside, since the Unix epoch
	// Recovering says that the broker's own figure has improved, and that it returns if that lasts.
	Recovering bool
}

// Covers reports whether the mark applies to the replicas in a log directory.
func (m *Mark) Covers(dir protocol.DirectoryID) bool {
	return len(m.Directories) == 0 || slices.Contains(m.Directories, dir)
}

// HasNoBetterPeers reports whether the broker is still slow, but no longer stands out. It returns if that lasts.
func (m *Mark) HasNoBetterPeers() bool {
	return !m.Recovering && 2*m.Latency < outlierRatio*m.PeerLatency
}

// ISRFloor is the size below which stepping aside never takes an ISR.
func ISRFloor(minISR int) int { return max(2, minISR) }

// Burden is how much a replica holds up the writes that wait for it.
type Burden int8

// The burdens, from the least to the greatest.
const (
	NoBurden Burden = iota
	Unproven        // it is marked, and has recovered
	Slows
	Blocks
)

// Burden is that of a replica that the mark applies to. The mark may be nil.
func (m *Mark) Burden() Burden {
	switch {
	case m == nil:
		return NoBurden
	case m.Recovering:
		return Unproven
	case m.Cause.blocks():
		return Blocks
	}
	return Slows
}

// MayReplace reports whether the marked broker may take the place in an ISR of a follower with the given mark, which
// may be nil.
func (m *Mark) MayReplace(follower *Mark) bool { return m.Burden() < follower.Burden() }

// IsNeeded reports whether the marked broker may join an ISR: the ISR is short, and the broker is able to copy from
// its leader. isrSize leaves out the followers that it may replace.
func (m *Mark) IsNeeded(leader protocol.BrokerID, isrSize, minISR int) bool {
	cannotCopy := m.Cause == DiskStalled || slices.Contains(m.Unreached, leader)
	return isrSize < ISRFloor(minISR) && (m.Recovering || !cannotCopy)
}

// SlowsQuorum reports whether the mark, which may be nil, concerns the metadata log. That is in the first of the
// broker's log directories.
func (m *Mark) SlowsQuorum(dirs []protocol.DirectoryID) bool {
	return m != nil && !m.Recovering && (len(dirs) == 0 || m.Covers(dirs[0]))
}

func (m *Mark) hasSameCause(other *Mark) bool {
	return m.Cause == other.Cause && m.Recovering == other.Recovering &&
		m.HasNoBetterPeers() == other.HasNoBetterPeers() &&
		slices.Equal(m.Directories, other.Directories) && slices.Equal(m.Unreached, other.Unreached)
}

// Reason describes the cause as a clause about the broker, with its figure beside that of its peers.
func (m *Mark) Reason() string {
	own, peers := Round(m.Latency), Round(m.PeerLatency)
	switch m.Cause {
	case DiskSlow:
		return fmt.Sprintf("its disk is slow (an fsync took %s, and %s on its peers)", own, peers)
	case DiskStalled:
		return fmt.Sprintf("its disk is stalled (an fsync took over %s, and %s on its peers)", own, peers)
	case CPUStarved:
		return fmt.Sprintf("it is starved of CPU (it waited %s for a CPU, and its peers %s)", own, peers)
	case NetworkSlow:
		return fmt.Sprintf("its network is slow (a round trip took %s, and %s among its peers)", own, peers)
	case Unreachable:
		return fmt.Sprintf("other brokers cannot reach it (no answer for over %s)", own)
	case LinkCut:
		return fmt.Sprintf("it cannot reach %s (no answer for over %s)", nodeList(m.Unreached), own)
	}
	return "it is sick"
}

func nodeList(ids []protocol.BrokerID) string {
	names := make([]string, len(ids))
	for n, id := range ids {
		names[n] = fmt.Sprintf("node %d", id)
	}
	return strings.Join(names, " or ")
}

// Round leaves a latency the digits that are worth showing.
func Round(d time.Duration) time.Duration {
	switch {
	case d >= time.Second:
		return d.Round(100 * time.Millisecond)
	case d >= 10*time.Millisecond:
		return d.Round(time.Millisecond)
	}
	return max(d.Round(100*time.Microsecond), 100*time.Microsecond)
}
