package deadletter

import (
	"slices"
	"strings"

	"ottla/group/share/state"
	"ottla/log/batch"
	"ottla/protocol/queueheader"
)

// maxPathBytes bounds queueheader.DeadLetterPath. It holds at least 250 topics.
const maxPathBytes = 64 << 10

// pathOf returns the topics that the next record was in before the source, and whether its letter would
// close a cycle. Such a record gets no letter: it is in a dead-letter topic already, and stays there.
//
// Each letter of a letter has a longer path and no topic twice, so every chain ends. The path travels
// with the record, because no broker knows all subscriptions, and they change.
//
// An SQS client cannot reach a finished record, so under a RedrivePolicy a failed delivery always gets a letter.
// Such a cycle turns only as long as consumers keep receiving the record.
func (c *composer) pathOf(original *batch.Record) (path []string, cycle bool) {
	if !c.to.chained || c.to.redrive && c.rest[0].Cause != state.Expired {
		return nil, false
	}
	var earlier, previous []byte
	if original != nil {
		for key, value := range original.Headers.All() {
			switch string(key) {
			case queueheader.DeadLetterPath:
				earlier = value
			case queueheader.DeadLetterTopic:
				previous = value
			}
		}
	}
	if c.to.Topic == c.source {
		// As in Kafka, a consumer's failure gets a letter even here, but only the first one.
		return nil, previous != nil || c.rest[0].Cause == state.Expired
	}
	if len(earlier)+len(previous) > maxPathBytes {
		return nil, true
	}
	path = strings.FieldsFunc(string(earlier)+","+string(previous), func(r rune) bool { return r == ',' })
	if at := slices.Index(path, c.source); at >= 0 {
		path = path[:at] // an application has sent the letter back, with its headers
	}
	return path, slices.Contains(path, c.to.Topic)
}
