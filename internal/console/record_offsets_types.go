package console

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/protocol"
)

// groupRecordType is a record type of __consumer_offsets.
type groupRecordType struct {
	name   string
	per    string // what the key names after the group: "partition", "member", "regex", "topic id" or nothing
	decode func(value []byte) (any, error)
}

var groupRecordTypes = sync.OnceValue(func() map[int16]groupRecordType {
	return map[int16]groupRecordType{
		0:  {"OffsetCommit", "partition", decodeOffsetCommit},
		1:  {"OffsetCommit", "partition", decodeOffsetCommit},
		2:  {"GroupMetadata", "", decodeClassicGroup},
		3:  {"ConsumerGroupMetadata", "", flexible(readEpoch)},
		5:  {"ConsumerGroupMemberMetadata", "member", flexible(readConsumerMember)},
		6:  {"ConsumerGroupTargetAssignmentMetadata", "", flexible(readEpoch)},
		7:  {"ConsumerGroupTargetAssignmentMember", "member", flexible(readTargetPartitions)},
		8:  {"ConsumerGroupCurrentMemberAssignment", "member", flexible(readConsumerAssignment)},
		10: {"ShareGroupMemberMetadata", "member", flexible(readShareMember)},
		11: {"ShareGroupMetadata", "", flexible(readEpoch)},
		12: {"ShareGroupTargetAssignmentMetadata", "", flexible(readEpoch)},
		13: {"ShareGroupTargetAssignmentMember", "member", flexible(readTargetPartitions)},
		14: {"ShareGroupCurrentMemberAssignment", "member", flexible(readShareAssignment)},
		15: {"ShareGroupStatePartitionMetadata", "", flexible(readShareTopics)},
		16: {"ConsumerGroupRegularExpression", "regex", flexible(readRegexMatches)},
		17: {"StreamsGroupMetadata", "", flexible(readEpoch)},
		19: {"StreamsGroupMemberMetadata", "member", flexible(readStreamsMember)},
		20: {"StreamsGroupTargetAssignmentMetadata", "", flexible(readEpoch)},
		21: {"StreamsGroupTargetAssignmentMember", "member", flexible(readTasks)},
		22: {"StreamsGroupCurrentMemberAssignment", "member", flexible(readStreamsAssignment)},
		23: {"StreamsGroupTopology", "", flexible(readEpoch)},

		10_000: {"OttlaPartitionCount", "topic id", flexible(readPartitionCount)},
		10_001: {"OttlaResetFence", "", flexible(func(r *kbin.Reader) jsonObject {
			return jsonObject{"until_ms": r.Int64()}
		})},
	}
})

// jsonObject is filled by calls in a literal, which Go makes in the order in which they are written.
type jsonObject map[string]any

// flexible decodes the leading fields of a value in Kafka's flexible encoding.
func flexible(read func(*kbin.Reader) jsonObject) func([]byte) (any, error) {
	return func(value []byte) (any, error) {
		r := &kbin.Reader{Src: value}
		r.Int16() // the version
		return read(r), r.Complete()
	}
}

func readArray[T any](r *kbin.Reader, read func() T) []T {
	items := []T{}
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		items = append(items, read())
	}
	return items
}

// readStructs skips the tagged fields of each element.
func readStructs(r *kbin.Reader, read func() jsonObject) []jsonObject {
	return readArray(r, func() jsonObject {
		item := read()
		for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
			r.Uvarint()
			r.Span(int(r.Uvarint()))
		}
		return item
	})
}

func readTopicID(r *kbin.Reader) string { return protocol.TopicID(r.Uuid()).String() }

func readEpoch(r *kbin.Reader) jsonObject { return jsonObject{"epoch": r.Int32()} }

func readPartitionCount(r *kbin.Reader) jsonObject { return jsonObject{"partitions": r.Int32()} }

func readRegexMatches(r *kbin.Reader) jsonObject {
	return jsonObject{"topics": readArray(r, r.CompactString)}
}

func readConsumerMember(r *kbin.Reader) jsonObject {
	return jsonObject{
		"instanceId": r.CompactNullableString(), "rackId": r.CompactNullableString(),
		"clientId": r.CompactString(), "clientHost": r.CompactString(),
		"topics": readArray(r, r.CompactString), "regex": r.CompactNullableString(),
		"rebalanceTimeoutMs": r.Int32(), "serverAssignor": r.CompactNullableString(),
	}
}

func readShareMember(r *kbin.Reader) jsonObject {
	return jsonObject{
		"rackId": r.CompactNullableString(), "clientId": r.CompactString(), "clientHost": r.CompactString(),
		"topics": readArray(r, r.CompactString),
	}
}

func readStreamsMember(r *kbin.Reader) jsonObject {
	return jsonObject{
		"instanceId": r.CompactNullableString(), "rackId": r.CompactNullableString(),
		"clientId": r.CompactString(), "clientHost": r.CompactString(),
		"rebalanceTimeoutMs": r.Int32(), "topologyEpoch": r.Int32(), "processId": r.CompactString(),
	}
}

func readTopicPartitions(r *kbin.Reader) []jsonObject {
	return readStructs(r, func() jsonObject {
		return jsonObject{"topicId": readTopicID(r), "partitions": readArray(r, r.Int32)}
	})
}

func readTargetPartitions(r *kbin.Reader) jsonObject {
	return jsonObject{"assigned": readTopicPartitions(r)}
}

func readShareAssignment(r *kbin.Reader) jsonObject {
	return jsonObject{"epoch": r.Int32(), "previousEpoch": r.Int32(), "state": r.Int8(), "assigned": readTopicPartitions(r)}
}

func readConsumerAssignment(r *kbin.Reader) jsonObject {
	assignment := readShareAssignment(r)
	assignment["revoking"] = readTopicPartitions(r)
	return assignment
}

func readStreamsAssignment(r *kbin.Reader) jsonObject {
	return jsonObject{
		"epoch": r.Int32(), "previousEpoch": r.Int32(), "state": r.Int8(),
		"assigned": readTasks(r), "revoking": readTasks(r),
	}
}

func readTasks(r *kbin.Reader) jsonObject {
	task := func() jsonObject {
		return jsonObject{"subtopology": r.CompactString(), "partitions": readArray(r, r.Int32)}
	}
	return jsonObject{"active": readStructs(r, task), "standby": readStructs(r, task), "warmup": readStructs(r, task)}
}

func readShareTopics(r *kbin.Reader) jsonObject {
	topic := func() jsonObject { return jsonObject{"topicId": readTopicID(r), "topic": r.CompactString()} }
	withPartitions := func() jsonObject {
		t := topic()
		t["partitions"] = readArray(r, r.Int32)
		return t
	}
	return jsonObject{
		"initializing": readStructs(r, withPartitions), "initialized": readStructs(r, withPartitions),
		"deleting": readStructs(r, topic),
	}
}
