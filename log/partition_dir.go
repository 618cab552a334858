package log

import (
	"fmt"
	"strconv"
	"strings"

	"ottla/protocol"
)

// PartitionDir is a partition's directory on disk.
type PartitionDir struct {
	Topic     string
	Partition int32
	ID        protocol.TopicID // zero if the directory does not say
	Directory string           // path of the log directory
	Missing   bool             // the directory was made durable once, and is gone
	Unproven  bool             // it looks like a partition's, but may not be the node's; see Store.ResolveUnproven
}

// deletedSuffix ends the name of a directory that is to be removed.
const deletedSuffix = "-delete"

// parsePartitionDir reads topic-partition. Topics may contain '-', partitions are decimal without a sign or leading
// zeros.
func parsePartitionDir(name string) (protocol.TopicPartition, bool) {
	at := strings.LastIndexByte(name, '-')
	if at < 0 {
		return protocol.TopicPartition{}, false
	}
	n, err := strconv.ParseInt(name[at+1:], 10, 32)
	tp := protocol.TopicPartition{Topic: name[:at], Partition: int32(n)}
	if err != nil || n < 0 || tp.String() != name || protocol.ValidateTopicName(tp.Topic) != nil {
		return protocol.TopicPartition{}, false
	}
	return tp, true
}

// deletedDirName is Kafka's name for a directory that is going away: topic-partition.unique-delete, within 255 bytes.
func deletedDirName(tp protocol.TopicPartition, unique protocol.ID) string {
	suffix := fmt.Sprintf("-%d.%x%s", tp.Partition, unique[:], deletedSuffix)
	topic := tp.Topic[:min(len(tp.Topic), 255-len(suffix))]
	return topic + suffix
}

// futureSuffix ends the name of a directory that a partition is copied to from another log directory.
const futureSuffix = "-future"

// futureDirName is Kafka's name for it: topic-partition.unique-future. There is none for the longest topic names.
func futureDirName(tp protocol.TopicPartition, unique protocol.ID) string {
	return fmt.Sprintf("%s.%x%s", tp, unique[:], futureSuffix)
}

// parseFuture reads that name.
func parseFuture(name string) (protocol.TopicPartition, bool) { return parseUnique(name, futureSuffix) }

// isDeletedDirName recognizes the name that deletedDirName returns.
func isDeletedDirName(name string) bool {
	_, ok := parseUnique(name, deletedSuffix)
	return ok
}

// parseUnique reads topic-partition.unique+suffix. The 128 random bits tell it from a name that a person has chosen,
// such as orders-0.to-delete.
func parseUnique(name, suffix string) (protocol.TopicPartition, bool) {
	name, ok := strings.CutSuffix(name, suffix)
	at := strings.LastIndexByte(name, '.')
	unique := name[at+1:]
	if !ok || at < 0 || len(unique) != 2*len(protocol.ID{}) || strings.Trim(unique, "0123456789abcdef") != "" {
		return protocol.TopicPartition{}, false
	}
	return parsePartitionDir(name[:at])
}
