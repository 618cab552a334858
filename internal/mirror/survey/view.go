package survey

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/protocol"
	"ottla/protocol/config"
)

// maxNewPartitions is how many partitions the controller creates at once.
const maxNewPartitions = 10_000

// view is both clusters at one moment.
type view struct {
	mirror    *state.Mirror
	selection state.Selection
	img       *image.Image
	here      config.Values
	cluster   *source.Cluster

	own map[string]*state.Topic // what the mirror has created
	// topics are those of the source that the mirror copies or is to copy, in the order of their names.
	topics []*source.Topic
}

func newView(m *state.Mirror, s state.Selection, img *image.Image, local Local, cluster *source.Cluster) *view {
	v := &view{m, s, img, local.Configs(img), cluster, map[string]*state.Topic{}, nil}
	for _, t := range img.MirrorTopics(m.Name) {
		v.own[t.Name] = t
	}
	for _, name := range slices.Sorted(maps.Keys(cluster.Topics)) {
		if t := cluster.Topics[name]; v.copies(t) {
			v.topics = append(v.topics, t)
		}
	}
	return v
}

func (v *view) copies(t *source.Topic) bool {
	own := v.own[t.Name]
	if own == nil {
		return v.mirror.Phase != state.Promoted && v.selection.Topic(t.Name) && !IsInternal(t)
	}
	// The retention of a topic's successor must not delete the copy. Without ids, a stop is the only sign of one.
	mayBeReplaced := own.SourceID.IsZero() && len(own.Stopped) > 0
	return own.Mirrored() && !t.Replaces(own) && !mayBeReplaced
}

// brokerTopics begin the names of topics that brokers keep for themselves without marking them as internal.
var brokerTopics = []string{
	protocol.MetadataTopic, "__remote_log_metadata", "__amazon_msk_canary", "__redpanda.", "_redpanda.",
	"_confluent-metrics", "_confluent-telemetry-metrics", "_confluent-tier-state", "_confluent-link-metadata",
	"_confluent_balancer_", "__confluent.support.metrics", "__CruiseControlMetrics", "strimzi.cruisecontrol.metrics",
}

// IsInternal reports whether a topic belongs to the source's brokers, so that no mirror copies it.
func IsInternal(t *source.Topic) bool {
	return t.Internal && t.Name != "_schemas" || protocol.IsInternal(t.Name) ||
		slices.ContainsFunc(brokerTopics, func(prefix string) bool { return strings.HasPrefix(t.Name, prefix) })
}

// newPartitions returns how many partitions of t this cluster lacks.
func (v *view) newPartitions(name string) int {
	n := len(v.cluster.Topics[name].Partitions)
	if here := v.img.Topic(name); here != nil && v.own[name] != nil {
		n -= len(here.Partitions)
	}
	return max(n, 0)
}

// obstacle returns why a topic cannot be mirrored, as far as the metadata of both clusters shows it.
func (v *view) obstacle(t *source.Topic) error {
	if t.Err != nil || v.own[t.Name] != nil {
		return t.Err
	}
	const exclude = "leave it out with --exclude-topics"
	switch here, alike := v.img.Topic(t.Name), v.img.Colliding(t.Name); {
	case here != nil && v.img.MirroredTopic(here.ID).Mirrored():
		return fmt.Errorf("topic %s already exists here and belongs to mirror %s: %s",
			t.Name, v.img.MirroredTopic(here.ID).Mirror, exclude)
	case here != nil:
		return fmt.Errorf("topic %s already exists here, and may have the only copy of its records: %s, or move "+
			"those records and their producers to the source before you free the name here", t.Name, exclude)
	case alike != nil:
		return fmt.Errorf("topic %s collides with a topic here whose name differs only in '.' and '_': %s, or move "+
			"the records of that one elsewhere before you free its name", t.Name, exclude)
	case len(t.Partitions) > maxNewPartitions:
		return fmt.Errorf("topic %s has %d partitions, but a new topic may have at most %d: %s",
			t.Name, len(t.Partitions), maxNewPartitions, exclude)
	}
	return nil
}

// followedHere returns the followed configs that a topic sets in this cluster.
func (v *view) followedHere(topic string) map[string]string {
	configs := maps.Clone(v.img.Config(config.Topic, topic))
	maps.DeleteFunc(configs, func(name, _ string) bool { return !state.FollowedConfig(name) })
	return configs
}
