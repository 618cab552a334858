package report

import (
	"strings"
	"time"
)

// Fitness is what a broker knows about sick brokers, and its own figures. See package fitness.
type Fitness struct {
	// SteppedAside is by the broker's metadata at MetadataOffset. A sick broker may have old metadata, so a reader
	// believes the report with the highest offset.
	SteppedAside   []SteppedAside `json:"stepped_aside,omitempty"`
	MetadataOffset int64          `json:"metadata_offset,omitempty"`
	// Stale says that the broker cannot apply the newest metadata, and refuses clients.
	Stale bool `json:"stale,omitempty"`
	// CPUDelay is how long the broker waits for a CPU. RoundTripSeconds is that of its slowest link to a broker.
	CPUDelay         Figure  `json:"cpu_delay,omitzero"`
	RoundTripSeconds float64 `json:"round_trip_seconds,omitempty"`
}

// Figure is the median of a latency in the last seconds. It is zero if the broker does not measure it: it is the only
// broker, or the cluster's feature level is too low.
type Figure struct {
	Seconds float64 `json:"seconds"`
	Slow    bool    `json:"slow,omitempty"` // it has stayed at fitness.Slow or above
}

// SteppedAside is a broker that has a fitness.Mark.
type SteppedAside struct {
	Node  int32     `json:"node"`
	Cause string    `json:"cause"` // as fitness.Cause.String
	Since time.Time `json:"since"`
	// Reason is a clause about the broker, with its figure beside that of its peers.
	Reason     string `json:"reason"`
	Recovering bool   `json:"recovering,omitempty"`
	// NoBetterPeers says that the broker is still slow, and is about to return because its peers are slow too.
	NoBetterPeers bool `json:"no_better_peers,omitempty"`
	// Partial says that only some log directories have stepped aside. The broker's own report marks those Disks.
	Partial bool `json:"partial,omitempty"`
	// Leads and Follows count the partitions that still wait for the broker, as their leader or as an in-sync follower.
	Leads   int `json:"leads,omitempty"`
	Follows int `json:"follows,omitempty"`
}

// Label is the state in a few words, for a table.
func (s *SteppedAside) Label() string {
	if s.Recovering {
		return "recovering"
	}
	label := strings.NewReplacer("_", " ", "cpu", "CPU").Replace(s.Cause)
	if s.NoBetterPeers {
		label += ", like its peers"
	}
	return label
}
