package groups

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

const offsetsTopic = "__consumer_offsets"

// selector is a mirror with its compiled patterns.
type selector struct {
	mirror    *state.Mirror
	selection state.Selection
	invalid   bool
	seen      time.Time // since when clients have waited for a follower, if there is none
}

// scope says which partitions take a mirror's positions, by one image of the metadata.
type scope struct {
	selector
	img    *image.Image
	topics func() []*state.Topic // by name
}

func (s selector) in(img *image.Image) scope {
	return scope{s, img, sync.OnceValue(func() []*state.Topic { return img.MirrorTopics(s.mirror.Name) })}
}

func (f *Follower) scope() scope {
	img, m := f.local.Image(), f.link.Mirror
	return selector{mirror: cmp.Or(img.Mirror(m.Name), m), selection: f.link.Selection}.in(img)
}

// topic returns a topic that takes positions, or nil.
func (s scope) topic(name string) *state.Topic {
	if local := s.img.Topic(name); local != nil {
		if t := s.img.MirroredTopic(local.ID); t != nil && t.Mirror == s.mirror.Name && !t.Forced {
			return t
		}
	}
	return nil
}

// follows reports whether a partition takes positions, or will once it is added here.
func (s scope) follows(tp protocol.TopicPartition) bool {
	t := s.topic(tp.Topic)
	if t == nil || tp.Partition < 0 {
		return false
	}
	_, stopped := t.Stopped[tp.Partition]
	return !stopped && (t.Mirrored() || int(tp.Partition) < len(t.Ends))
}

// expects reports whether the mirror is going to create a topic, if the source has it.
func (s scope) expects(name string) bool {
	if s.mirror.Phase == state.Promoted || s.img.Topic(name) != nil || strings.HasPrefix(name, "__") {
		return false
	}
	_, deleted := slices.BinarySearchFunc(s.topics(), name,
		func(t *state.Topic, name string) int { return strings.Compare(t.Name, name) })
	return !deleted && s.selection.Topic(name)
}

// isIdle reports whether no topic will ever take positions again.
func (s scope) isIdle() bool {
	takes := func(t *state.Topic) bool { return s.topic(t.Name) != nil }
	return s.mirror.Phase == state.Promoted && !slices.ContainsFunc(s.topics(), takes)
}

// copying returns the topics whose records are still being copied.
func (s scope) copying() []*state.Topic {
	return slices.DeleteFunc(slices.Clone(s.topics()),
		func(t *state.Topic) bool { return !t.Mirrored() || t.Forced })
}

// BrokerOf returns the broker that coordinates a group, or NoBroker.
func BrokerOf(img *image.Image, group string) protocol.BrokerID {
	t := img.Topic(offsetsTopic)
	if t == nil {
		return protocol.NoBroker
	}
	return t.Partitions[protocol.Shard(group, len(t.Partitions))].Leader
}
