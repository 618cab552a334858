package delivery

import (
	"sync"
	"sync/atomic"
	"time"

	"ottla/group/kind"
	"ottla/group/share/queue"
	"ottla/group/share/scan"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

// groupConfig is a group's configs at one version of the metadata. It does not change.
type groupConfig struct {
	group        string
	version      int64 // kind.Versions.Configs
	shareVersion int16
	leasing      bool
	mayRest      bool // the share coordinators know state.Forgotten
	queue.Settings
	// suspendsTTL says that the group has a TTL, but that the topic is a mirror's copy, whose source applies it.
	suspendsTTL bool
	offsetReset string
	predecessor string                        // config.QueuePredecessor, if the group is a queue
	scanner     func() (*scan.Scanner, error) // parses the filter on first use
}

// configCache keeps a group's parsed configs until the metadata changes.
type configCache struct {
	topic  protocol.TopicID // zero if the cache is not a partition's
	cached atomic.Pointer[groupConfig]
	// leasing says that the partition serves leases, and so needs the scheduler. It is never cleared.
	leasing atomic.Bool
}

func (c *configCache) get(cluster kind.Cluster, group string) *groupConfig {
	version, shareVersion := cluster.Versions().Configs, cluster.Feature(protocol.ShareFeature)
	leasing, mayRest := c.leasing.Load(), cluster.Feature(protocol.MetadataFeature) >= protocol.QueueStateLevel
	if g := c.cached.Load(); g != nil && g.version == version && g.shareVersion == shareVersion &&
		g.leasing == leasing && g.mayRest == mayRest {
		return g
	}
	values := cluster.Config(group)
	g := &groupConfig{
		version: version, shareVersion: shareVersion, leasing: leasing, mayRest: mayRest, Settings: scan.Settings(values),
		group: group, offsetReset: values.String("share.auto.offset.reset"),
	}
	if config.IsQueue(values.Override) {
		g.predecessor = values.Override[config.QueuePredecessor]
	}
	if t, _ := cluster.TopicByID(c.topic); t.Mirrored && g.expires() {
		g.suspendsTTL, g.TTLHeaders, g.TTLMs = true, false, 0
	}
	g.DeadLetters = g.DeadLetters && shareVersion >= protocol.DeadLettersLevel
	g.LongHolds = g.LongHolds || leasing && !g.Scans()
	g.Rests = g.NoDeliveryLimit && mayRest
	g.scanner = sync.OnceValues(func() (*scan.Scanner, error) { return scan.New(g.Settings) })
	c.cached.Store(g)
	return g
}

func (g *groupConfig) lockDuration() time.Duration {
	return time.Duration(g.LockDurationMs) * time.Millisecond
}

// isolation is the isolation level as log.ReadOptions has it.
func (g *groupConfig) isolation() int8 {
	if g.ReadCommitted {
		return 1
	}
	return 0
}

// end returns the offset up to which the group may read.
func (g *groupConfig) end(o log.Offsets) protocol.Offset {
	if g.ReadCommitted {
		return o.LastStable
	}
	return o.HighWatermark
}

// expires reports whether records can expire, which they do without any consumer.
func (g *groupConfig) expires() bool { return g.TTLHeaders || g.TTLMs > 0 || g.suspendsTTL }
