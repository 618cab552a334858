// Package offsetreset has the tagged fields with which ottla's tools find a stuck group and move it while it runs.
// Other brokers ignore the fields.
package offsetreset

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
)

const (
	// Tag is an empty field of an OffsetCommit request. The coordinator then ignores the member and the generation, and
	// in one write sets all of the offsets and removes the group's members.
	Tag = 10_000
	// ExpectedTag is an int64 in a partition of such a request: the offset that the group must have, or -1 for none.
	// The request fails with ErrMoved if it has another, and with UNSTABLE_OFFSET_COMMIT if a transaction holds one.
	ExpectedTag = 10_000
	// SinceTag is an empty field of a group in an OffsetFetch request. In a partition of the response it is an int64:
	// the Unix milliseconds since which the group has had that offset, however often it has committed it.
	SinceTag = 10_001
)

// ErrMoved is Kafka's code for a failed compare-and-set. No other commit gets it.
var ErrMoved = kerr.InvalidUpdateVersion

// SetInt64 sets ExpectedTag or SinceTag.
func SetInt64(tags *kmsg.Tags, tag uint32, value int64) {
	tags.Set(tag, binary.BigEndian.AppendUint64(nil, uint64(value)))
}

// Int64 reads ExpectedTag or SinceTag. It reports false if the field is missing or malformed.
func Int64(tags *kmsg.Tags, tag uint32) (value int64, ok bool) {
	b := tagged.Value(tags, tag)
	if len(b) != 8 {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(b)), true
}
