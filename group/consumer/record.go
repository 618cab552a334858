package consumer

import (
	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/group/assign"
	"ottla/group/kind"
	"ottla/group/runtime"
)

// The record types of consumer groups, in Kafka's formats. A key is the type, the group id and for
// some types a member id or regex. A value is version 0 of a flexible message.
const (
	groupRecord        = 3  // ConsumerGroupMetadata
	legacyRecord       = 4  // ConsumerGroupPartitionMetadata, which only Kafka 4.0 writes
	subscriptionRecord = 5  // ConsumerGroupMemberMetadata, by member
	targetEpochRecord  = 6  // ConsumerGroupTargetAssignmentMetadata
	targetRecord       = 7  // ConsumerGroupTargetAssignmentMember, by member
	progressRecord     = 8  // ConsumerGroupCurrentMemberAssignment, by member
	regexRecord        = 16 // ConsumerGroupRegularExpression, by regex
)

// key identifies a record.
type key struct {
	recordType  int16
	group, name string
}

func (k key) hasName() bool {
	return k.recordType != groupRecord && k.recordType != legacyRecord && k.recordType != targetEpochRecord
}

// record returns the record with this key, or its tombstone if value is nil.
func (k key) record(value []byte) runtime.Record {
	if k.hasName() {
		return kind.Record(k.recordType, value, k.group, k.name)
	}
	return kind.Record(k.recordType, value, k.group)
}

func newValue() []byte { return make([]byte, 2, 64) }

// appendTag ends a struct with field as its tagged field 0, or with no tagged field if it is nil.
func appendTag(b, field []byte) []byte {
	if field == nil {
		return append(b, 0)
	}
	return append(kbin.AppendUvarint(append(b, 1, 0), uint32(len(field))), field...)
}

// appendString appends a compact string of any length. kbin.AppendCompactString would leave out a long one.
func appendString(b []byte, s string) []byte { return kbin.AppendCompactBytes(b, []byte(s)) }

// appendOptional appends null for an empty string.
func appendOptional(b []byte, s string) []byte {
	if s == "" {
		return append(b, 0)
	}
	return appendString(b, s)
}

func appendStrings(b []byte, list []string) []byte {
	b = kbin.AppendCompactArrayLen(b, len(list))
	for _, s := range list {
		b = appendString(b, s)
	}
	return b
}

// encodeEpoch encodes the values of groupRecord and targetEpochRecord, which have the same layout.
func encodeEpoch(epoch int32, tagged int64) []byte {
	var field []byte
	if tagged != 0 {
		field = kbin.AppendInt64(nil, tagged)
	}
	return appendTag(kbin.AppendInt32(newValue(), epoch), field)
}

func encodeSubscription(s *subscription) []byte {
	b := appendOptional(appendOptional(newValue(), s.instance), s.rack)
	b = appendString(appendString(b, s.client.ID), s.client.Host)
	b = appendString(appendStrings(b, s.topics), s.regex)
	b = appendOptional(kbin.AppendInt32(b, s.rebalanceTimeoutMs), s.assignor)
	if s.classic == nil {
		return appendTag(b, nil)
	}
	field := kbin.AppendInt32([]byte{1}, s.classic.sessionTimeoutMs) // 1: the struct is not null
	field = kbin.AppendCompactArrayLen(field, len(s.classic.protocols))
	for _, p := range s.classic.protocols {
		field = appendTag(kbin.AppendCompactBytes(appendString(field, p.Name), p.Metadata), nil)
	}
	return appendTag(b, appendTag(field, nil))
}

// appendPartitions encodes a sorted list by topic. epochs is nil, or has an entry for each partition.
func appendPartitions(b []byte, list []assign.Partition, epochs []held) []byte {
	topics := 0
	for n := range list {
		if n == 0 || list[n].Topic != list[n-1].Topic {
			topics++
		}
	}
	b = kbin.AppendCompactArrayLen(b, topics)
	var field []byte
	for topic, indexes := range assign.ByTopic(list) {
		b = kbin.AppendCompactArrayLen(kbin.AppendUuid(b, topic), len(indexes))
		for _, index := range indexes {
			b = kbin.AppendInt32(b, index)
		}
		if epochs != nil {
			field = kbin.AppendCompactArrayLen(field[:0], len(indexes))
			for _, h := range epochs[:len(indexes)] {
				field = kbin.AppendInt32(field, h.since)
			}
			epochs = epochs[len(indexes):]
		}
		b = appendTag(b, field)
	}
	return b
}

func encodeTarget(target []assign.Partition) []byte {
	return appendTag(appendPartitions(newValue(), target, nil), nil)
}

func encodeProgress(p *progress) []byte {
	b := kbin.AppendInt32(kbin.AppendInt32(newValue(), p.epoch), p.previousEpoch)
	b = kbin.AppendInt8(b, int8(p.state))
	b = appendPartitions(b, partitionsOf(p.assigned), p.assigned)
	return appendTag(appendPartitions(b, partitionsOf(p.revoking), p.revoking), nil)
}

// encodeMatches leaves the metadata version at 0: a coordinator resolves every regex after a load.
func encodeMatches(topics []string, nowMs int64) []byte {
	return appendTag(kbin.AppendInt64(kbin.AppendInt64(appendStrings(newValue(), topics), 0), nowMs), nil)
}
