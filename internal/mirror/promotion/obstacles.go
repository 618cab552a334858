package promotion

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/meta/mirror/api"
	"ottla/protocol"
)

const maxNamedPartitions = 12

// Obstacles collects reasons, and the partitions to which each applies. The zero value is empty.
type Obstacles map[obstacle][]int32

type obstacle struct{ topic, reason string }

// Add notes a reason, unless it is empty.
func (o *Obstacles) Add(p protocol.TopicPartition, reason string) {
	if reason == "" {
		return
	}
	if *o == nil {
		*o = Obstacles{}
	}
	key := obstacle{p.Topic, reason}
	(*o)[key] = append((*o)[key], p.Partition)
}

// AddError notes an error that belongs to no partition, unless it is nil.
func (o *Obstacles) AddError(err error) {
	if err != nil {
		o.Add(protocol.TopicPartition{}, err.Error())
	}
}

func (o Obstacles) topics() map[string]bool {
	topics := map[string]bool{}
	for key := range o {
		topics[key.topic] = true
	}
	return topics
}

// Findings returns one finding for each topic and reason, sorted.
func (o Obstacles) Findings() (findings []api.Finding) {
	for _, key := range slices.SortedFunc(maps.Keys(o), func(a, b obstacle) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(o[a][0], o[b][0]), cmp.Compare(a.reason, b.reason))
	}) {
		text := key.reason
		if key.topic != "" {
			text = namePartitions(key.topic, o[key]) + ": " + text
		}
		findings = append(findings, api.Finding{Topic: key.topic, Text: text})
	}
	return findings
}

// Texts returns the texts of the findings.
func (o Obstacles) Texts() (texts []string) {
	for _, f := range o.Findings() {
		texts = append(texts, f.Text)
	}
	return texts
}

func namePartitions(topic string, partitions []int32) string {
	partitions = slices.Compact(slices.Sorted(slices.Values(partitions)))
	var names []string
	for _, p := range partitions[:min(len(partitions), maxNamedPartitions)] {
		names = append(names, protocol.TopicPartition{Topic: topic, Partition: p}.String())
	}
	if more := len(partitions) - len(names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}
