package object

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"ottla/protocol"
)

// KeyPrefix begins the key of every range object.
const KeyPrefix = "objects/"

const keySuffix = ".range"

// TopicPrefix begins the keys of a topic's objects. The id is in hexadecimal, because its usual form
// is ambiguous on a file system that ignores case.
func TopicPrefix(topic protocol.TopicID) string {
	return KeyPrefix + hex.EncodeToString(topic[:]) + "/"
}

// PartitionPrefix begins the keys of a partition's objects.
func PartitionPrefix(p protocol.TopicIDPartition) string {
	return TopicPrefix(p.ID) + strconv.Itoa(int(p.Partition)) + "/"
}

// Key returns objects/TOPIC/PARTITION/GENERATION-CLAIM-SEQUENCE-BASE.range.
func Key(p protocol.TopicIDPartition, id ID, base protocol.Offset) string {
	return fmt.Sprintf("%s%d-%d-%d-%d%s", PartitionPrefix(p), id.Generation, id.Claim, id.Sequence, base, keySuffix)
}

// ParseKey is the inverse of Key. ok is false for any string that Key does not return.
func ParseKey(key string) (p protocol.TopicIDPartition, id ID, base protocol.Offset, ok bool) {
	fields := strings.FieldsFunc(strings.TrimSuffix(strings.TrimPrefix(key, KeyPrefix), keySuffix),
		func(r rune) bool { return r == '/' || r == '-' })
	var numbers [5]int64
	if len(fields) != 1+len(numbers) {
		return p, id, 0, false
	}
	topic, err := hex.DecodeString(fields[0])
	if err != nil || len(topic) != len(p.ID) {
		return p, id, 0, false
	}
	for i := range numbers {
		if numbers[i], err = strconv.ParseInt(fields[1+i], 10, 64); err != nil {
			return p, id, 0, false
		}
	}
	p = protocol.TopicIDPartition{ID: protocol.TopicID(topic), Partition: int32(numbers[0])}
	id = ID{Generation: int32(numbers[1]), Claim: int32(numbers[2]), Sequence: numbers[3]}
	base = protocol.Offset(numbers[4])
	if Key(p, id, base) != key {
		return protocol.TopicIDPartition{}, ID{}, 0, false
	}
	return p, id, base, true
}
