package node

import (
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/group/kind"
	"ottla/internal/feature"
	"ottla/protocol"
	"ottla/protocol/config"
)

// groupMetadata keeps the snapshot of the metadata that groups read.
type groupMetadata struct {
	images  feature.Images
	mu      sync.Mutex // held to replace current
	current atomic.Pointer[groupCluster]
}

func newGroupMetadata(host *feature.Host) *groupMetadata {
	m, img := &groupMetadata{images: host}, host.Image()
	m.current.Store(&groupCluster{
		img: img, acls: img.ACLs(), host: host, versions: kind.Versions{Topics: 1, Configs: 1},
	})
	return m
}

// snapshot looks for changed ACLs itself, because subscribers are not told of them.
func (m *groupMetadata) snapshot() kind.Cluster {
	if c := m.current.Load(); c.acls == m.images.Image().ACLs() {
		return c
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	next := *m.current.Load()
	next.acls = m.images.Image().ACLs()
	next.versions.Topics++
	m.current.Store(&next)
	return &next
}

// apply is called with each image in which topics, configs or features have changed.
func (m *groupMetadata) apply(img *image.Image, d *image.Delta) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := *m.current.Load()
	next.img = img.Live()
	if slices.ContainsFunc(d.Topics, func(c image.TopicChange) bool {
		return c.Old == nil || c.New == nil || c.Renamed() || len(c.Old.Partitions) != len(c.New.Partitions)
	}) {
		next.versions.Topics++
	}
	if d.Mirrors || slices.ContainsFunc(d.Configs, func(c image.ConfigChange) bool { return c.Scope != config.Topic }) {
		next.versions.Configs++
	}
	m.current.Store(&next)
}

// groupCluster implements kind.Cluster.
type groupCluster struct {
	img      *image.Image
	acls     *image.ACLs // only to notice a change
	host     *feature.Host
	versions kind.Versions
}

func (c *groupCluster) Versions() kind.Versions   { return c.versions }
func (c *groupCluster) Feature(name string) int16 { return c.img.Feature(name) }

func (c *groupCluster) Config(group string) config.Values {
	return c.host.ConfigIn(c.img, config.Group, group)
}

func (c *groupCluster) Topic(name string) (kind.Topic, bool) { return c.groupTopic(c.img.Topic(name)) }

func (c *groupCluster) TopicByID(id protocol.TopicID) (kind.Topic, bool) {
	return c.groupTopic(c.img.TopicByID(id))
}

func (c *groupCluster) AllTopics() iter.Seq[kind.Topic] {
	return func(yield func(kind.Topic) bool) {
		for t := range c.img.Topics() {
			if topic, _ := c.groupTopic(t); !yield(topic) {
				return
			}
		}
	}
}

func (c *groupCluster) groupTopic(t *image.Topic) (kind.Topic, bool) {
	if t == nil {
		return kind.Topic{}, false
	}
	mirrored := c.img.MirroredTopic(t.ID).Mirrored()
	return kind.Topic{Name: t.Name, ID: t.ID, Partitions: int32(len(t.Partitions)), Mirrored: mirrored}, true
}

// OffsetRetentionStart implements the group coordinator's retentionStarter.
func (c *groupCluster) OffsetRetentionStart() time.Time { return c.img.OffsetRetentionStart() }
