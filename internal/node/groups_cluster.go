package node

import (
	"iter"
	"slices"
	"sync/atomic"

	"ottla/controller/image"
	"ottla/group/kind"
	"ottla/protocol"
	"ottla/protocol/config"
)

// groupMetadata keeps the snapshot of the metadata that groups read.
type groupMetadata struct{ current atomic.Pointer[groupCluster] }

func newGroupMetadata(configs *liveConfigs, img *image.Image) *groupMetadata {
	m := &groupMetadata{}
	m.current.Store(&groupCluster{img: img, configs: configs, versions: kind.Versions{Topics: 1, Configs: 1}})
	return m
}

func (m *groupMetadata) snapshot() kind.Cluster { return m.current.Load() }

// apply is called by one goroutine at a time, with each new image.
func (m *groupMetadata) apply(img *image.Image, d *image.Delta) {
	next := *m.current.Load()
	aclsChanged := next.img.ACLs() != img.ACLs()
	next.img = img
	if aclsChanged || slices.ContainsFunc(d.Topics, func(c image.TopicChange) bool {
		return c.Old == nil || c.New == nil || len(c.Old.Partitions) != len(c.New.Partitions)
	}) {
		next.versions.Topics++
	}
	if slices.ContainsFunc(d.Configs, func(c image.ConfigChange) bool { return c.Scope != config.Topic }) {
		next.versions.Configs++
	}
	m.current.Store(&next)
}

// groupCluster implements kind.Cluster.
type groupCluster struct {
	img      *image.Image
	configs  *liveConfigs
	versions kind.Versions
}

func (c *groupCluster) Versions() kind.Versions   { return c.versions }
func (c *groupCluster) Feature(name string) int16 { return c.img.Feature(name) }

func (c *groupCluster) Config(group string) config.Values {
	v := c.configs.valuesIn(c.img)
	v.Override = c.img.Config(config.Group, group)
	return v
}

func (c *groupCluster) Topic(name string) (kind.Topic, bool) { return groupTopic(c.img.Topic(name)) }

func (c *groupCluster) TopicByID(id protocol.TopicID) (kind.Topic, bool) {
	return groupTopic(c.img.TopicByID(id))
}

func (c *groupCluster) AllTopics() iter.Seq[kind.Topic] {
	return func(yield func(kind.Topic) bool) {
		for t := range c.img.Topics() {
			if topic, _ := groupTopic(t); !yield(topic) {
				return
			}
		}
	}
}

func groupTopic(t *image.Topic) (kind.Topic, bool) {
	if t == nil {
		return kind.Topic{}, false
	}
	return kind.Topic{Name: t.Name, ID: t.ID, Partitions: int32(len(t.Partitions))}, true
}
