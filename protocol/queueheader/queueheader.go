// Package queueheader names the record headers that producers, the broker and the tools of queues
// agree on. Numbers in their values are decimal text.
package queueheader

import (
	"bytes"
	"encoding/base64"
	"strconv"
)

// Headers that a producer sets.
const (
	DeliverAt = "ottla.deliver.at" // Unix milliseconds
	Delay     = "ottla.delay.ms"   // from the record's arrival
	TTL       = "ottla.ttl.ms"     // from the record's arrival
	Priority  = "ottla.priority"   // 0 to MaxPriority
)

// CopiedAfterMs is the age from which an arriving record counts as a copy of an older one. It is more than the error of
// a clock that is set to the wrong time zone.
const CopiedAfterMs = 24 * 60 * 60 * 1000

// MaxDigits is the longest number in a header.
const MaxDigits = 64

// Number reads a header's value: decimal digits, which count as MaxInt64 if they exceed it. A queue ignores any
// other value.
func Number(value []byte) (n int64, ok bool) {
	if len(value) == 0 || len(value) > MaxDigits || len(bytes.TrimLeft(value, "0123456789")) > 0 {
		return 0, false
	}
	n, _ = strconv.ParseInt(string(value), 10, 64) // out of range, it returns the largest value
	return n, true
}

// MaxPriority is the priority that is delivered first.
const MaxPriority = 9

// Headers of a dead letter (KIP-1191). All start with DeadLetterPrefix.
const (
	DeadLetterPrefix        = "__dlq.errors."
	DeadLetterTopic         = DeadLetterPrefix + "topic"
	DeadLetterPartition     = DeadLetterPrefix + "partition"
	DeadLetterOffset        = DeadLetterPrefix + "offset"
	DeadLetterGroup         = DeadLetterPrefix + "group"
	DeadLetterDeliveryCount = DeadLetterPrefix + "delivery.count"
	DeadLetterMessage       = DeadLetterPrefix + "message"
)

// Headers that ottla adds to some dead letters. They have Kafka's prefix, so that whatever removes the
// headers of a letter removes them too.
const (
	// DeadLetterPath is on the letter of a letter. It lists, with commas, the topics that the record was
	// in before DeadLetterTopic.
	DeadLetterPath = DeadLetterPrefix + "ottla.path"
	// DeadLetterOrigin is on a queue's letter that holds only a position. Its value is that of Origin,
	// which tells the record from a later one at the same offset.
	DeadLetterOrigin = DeadLetterPrefix + "ottla.origin"
)

// Origin returns the value of DeadLetterOrigin for a record's topic id and the leader epoch of its batch.
func Origin(topicID [16]byte, leaderEpoch int32) string {
	return base64.RawURLEncoding.EncodeToString(topicID[:]) + ":" + strconv.Itoa(int(leaderEpoch))
}

// CopyOmitted is on a dead letter that should be a copy and holds only the record's position. Its
// value says why.
const CopyOmitted = "ottla.dlq.copy.omitted"

// RedriveGroup marks a record that was sent back from a dead-letter topic. Its value is the group.
const RedriveGroup = "ottla.redrive.group"

// IsOfRedrive reports whether a redrive has added a header.
func IsOfRedrive(name string) bool { return name == RedriveGroup }

// IsTiming reports whether a header delays or expires its record. A copy of the record, which gets a
// new timestamp, leaves such a header out.
func IsTiming(name string) bool { return name == DeliverAt || name == Delay || name == TTL }
