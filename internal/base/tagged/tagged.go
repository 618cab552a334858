// Package tagged looks up the tagged fields (KIP-482) that ottla adds to Kafka's messages.
package tagged

import "github.com/twmb/franz-go/pkg/kmsg"

// Find returns the value of a tag, which shares memory with the message. A value may be empty.
func Find(tags *kmsg.Tags, wanted uint32) (value []byte, found bool) {
	tags.Each(func(tag uint32, b []byte) {
		if tag == wanted {
			value, found = b, true
		}
	})
	return value, found
}

// Value is Find for callers that take nil for a missing tag.
func Value(tags *kmsg.Tags, wanted uint32) []byte {
	value, _ := Find(tags, wanted)
	return value
}

// Has reports whether a tag is present.
func Has(tags *kmsg.Tags, wanted uint32) bool {
	_, found := Find(tags, wanted)
	return found
}
