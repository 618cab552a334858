package quorum

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/liveness"
	"ottla/controller/raftlog"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Options configure a machine. Storage, NodeID, ClusterID, Publish, NewTopicID, Rand, Logger and Metrics are required.
type Options struct {
	Storage   *raftlog.Storage
	NodeID    protocol.BrokerID
	ClusterID string
	// Join makes a node with an empty storage join the cluster, and not bootstrap it.
	Join bool
	// Publish gets every change, in order, before its request is answered. The first delta has the whole image.
	Publish func(*image.Image, *image.Delta)

	// AutoManage lets the active controller act by itself: choose the members, place leaders and replicas, mark sick
	// brokers and finalize upgrades. Only tests switch it off.
	AutoManage bool
	// Joining counts the nodes that have begun to join and have not registered yet; nil: none.
	Joining func() int
	// Liveness keeps the brokers' sessions, and belongs to the machine. Without it no broker's session expires.
	Liveness *liveness.Machine

	// Features are the levels of a new cluster, by name.
	Features map[string]int16
	// Founding are further first records of a new cluster, such as imported topics. They must fit one entry.
	Founding []*record.Record
	// Static is this node's broker properties. It is only read.
	Static map[string]string
	// NewTopicID gives the ids of topics, Rand places replicas.
	NewTopicID func() protocol.TopicID
	Rand       *rand.Rand
	Logger     *slog.Logger
	Metrics    *Metrics

	// A snapshot is due after so many entries, or so many bytes of them.
	SnapshotEntries uint64
	SnapshotBytes   int64
	// Sealer encrypts the secrets in the log and the snapshots. Without one they are neither encrypted nor erased.
	Sealer *image.Sealer
	// Patience is how long load has to be uneven before replicas move for that alone. Zero means a minute.
	Patience time.Duration
	// Rest is how long a broker has to be in service before anything is moved to it. Zero means five seconds.
	Rest time.Duration
	// MaxWaiting is how many requests may wait to be decided, and how many to be committed. Zero means 1,000.
	MaxWaiting int
}

const defaultMaxWaiting = 1_000

func (o *Options) setDefaults() {
	o.Patience = cmp.Or(o.Patience, patience)
	o.Rest = cmp.Or(o.Rest, warmUp)
	o.MaxWaiting = cmp.Or(o.MaxWaiting, defaultMaxWaiting)
}

// Raft's timers. A silent leader is missed after 400 to 800 ms.
const (
	tick           = 25 * time.Millisecond
	heartbeatTicks = 4
	electionTicks  = 16
)

// bootstrapRecords returns the first records of a new cluster.
func (o *Options) bootstrapRecords() []*record.Record {
	rs := []*record.Record{record.Of(&record.Cluster{Id: o.ClusterID})}
	for _, name := range slices.Sorted(maps.Keys(o.Features)) {
		rs = append(rs, record.Of(&record.FeatureLevel{Name: name, Level: int32(o.Features[name])}))
	}
	return append(rs, o.Founding...)
}

// initStorage bootstraps or joins a cluster in an empty storage, and checks the cluster id of any other.
func (o *Options) initStorage() error {
	s := o.Storage
	if !s.Fresh() {
		if id := s.ClusterID(); id != o.ClusterID {
			return fmt.Errorf("%w: found cluster id %q, expected %q", ErrOtherCluster, id, o.ClusterID)
		}
		return nil
	}
	start, message := s.Bootstrap, "bootstrapped a new cluster"
	if o.Join {
		start, message = s.Join, "joining a cluster"
	}
	if err := start(o.ClusterID); err != nil {
		return err
	}
	o.Logger.Info(message, "cluster", o.ClusterID, "raft_id", s.RaftID())
	return nil
}

// settings returns the cluster-wide broker configs of an image, with this node's properties as defaults.
func (q *Machine) settings(img *image.Image) config.Values {
	return config.Values{Static: q.o.Static, DynamicDefault: img.Config(config.Broker, "")}
}
