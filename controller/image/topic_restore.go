package image

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"ottla/controller/record"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
	"ottla/protocol/config"
)

// These resources have an internal config for each topic that comes from the backup. Its name is the topic's id, and
// its value is JSON.
const (
	restoreOrigins    = "/restore.origins"
	restorePartitions = "/restore.partitions" // only until the restore has finished
)

// Restoring reports whether a topic is being restored from the backup, and so lacks records.
func (i *Image) Restoring(id protocol.TopicID) bool {
	running := i.Config(internalScope, restorePartitions)
	return len(running) > 0 && running[id.String()] != ""
}

// RestoringTopics returns the topics that are Restoring.
func (i *Image) RestoringTopics() []*Topic { return i.topicsWith(restorePartitions) }

// topicsWith returns the topics whose ids are the config names of an internal resource.
func (i *Image) topicsWith(resource string) (topics []*Topic) {
	running := i.Config(internalScope, resource)
	if len(running) == 0 { // each change of the metadata asks, and sorting allocates
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(running)) {
		id, err := protocol.ParseID(name) // fails for the configs of a group that has the resource's name
		if t := i.TopicByID(id); err == nil && t != nil {
			topics = append(topics, t)
		}
	}
	return topics
}

// RestoreOrigin returns nil unless a topic is being restored from the backup, or has been.
func (i *Image) RestoreOrigin(id protocol.TopicID) (origin *topicrestore.Origin) {
	i.decodeRestore(restoreOrigins, id, &origin)
	return origin
}

// AwaitsPositions reports whether a topic is Restoring, and its groups are yet to get their positions.
func (i *Image) AwaitsPositions(id protocol.TopicID) bool {
	if !i.Restoring(id) {
		return false
	}
	origin := i.RestoreOrigin(id)
	return origin != nil && origin.AwaitsPositions
}

// QueuesFor returns the queues whose configs refer to a topic name.
func (i *Image) QueuesFor(topic string) (queues []string) {
	for _, group := range i.ConfigResources(config.Group) {
		configs := i.Config(config.Group, group)
		isQueue := config.IsQueue(configs) || configs[config.PushURL] != ""
		if isQueue && cmp.Or(strings.TrimSpace(configs[config.PushTopic]), group) == topic {
			queues = append(queues, group)
		}
	}
	return queues
}

// RestorePartitions returns nil unless a topic is Restoring. The caller may change the result.
func (i *Image) RestorePartitions(id protocol.TopicID) (partitions []topicrestore.Partition) {
	i.decodeRestore(restorePartitions, id, &partitions)
	return partitions
}

// RestoreRecords returns the records that set RestoreOrigin and RestorePartitions. Either may be nil.
func (i *Image) RestoreRecords(
	id protocol.TopicID, origin *topicrestore.Origin, partitions []topicrestore.Partition,
) []*record.Record {
	return append(i.encodeRestore(restoreOrigins, id, origin), i.encodeRestore(restorePartitions, id, partitions)...)
}

func (i *Image) decodeRestore(resource string, id protocol.TopicID, into any) {
	if value := i.Config(internalScope, resource)[id.String()]; value != "" {
		if err := json.Unmarshal([]byte(value), into); err != nil {
			panic(err) // only encodeRestore writes it
		}
	}
}

func (i *Image) encodeRestore(resource string, id protocol.TopicID, value any) []*record.Record {
	encoded, err := json.Marshal(value)
	if err != nil {
		panic(err) // the value was decoded from JSON
	}
	if string(encoded) == "null" {
		encoded = nil
	}
	return i.ownerRecords(resource, id.String(), string(encoded))
}
