package group

import (
	"iter"
	"time"

	"ottla/group/kind"
	"ottla/protocol"
	"ottla/protocol/config"
)

// noCluster is the metadata of a coordinator without Options.Cluster: no topics and no features.
type noCluster struct{ kind.NoTrash }

func (noCluster) Topic(string) (kind.Topic, bool)               { return kind.Topic{}, false }
func (noCluster) TopicByID(protocol.TopicID) (kind.Topic, bool) { return kind.Topic{}, false }
func (noCluster) AllTopics() iter.Seq[kind.Topic]               { return func(func(kind.Topic) bool) {} }
func (noCluster) Versions() kind.Versions                       { return kind.Versions{Topics: 1, Configs: 1} }
func (noCluster) Feature(string) int16                          { return 0 }
func (noCluster) Config(string) config.Values                   { return config.Values{} }
func (noCluster) OffsetRetentionStart() time.Time               { return time.Time{} }
