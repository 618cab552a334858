package protocol

import (
	"crypto/sha256"
	"fmt"
)

// MaxGroupLabel is the longest result of GroupLabel, in bytes. Clients may use group ids of 32 KiB.
const MaxGroupLabel = 512

// groupLabelPrefix is how many bytes of the id a shortened label keeps.
const groupLabelPrefix = 64

// GroupLabel is a group id as a metric's label: valid UTF-8, of bounded length, and different for each
// id. A shortened label begins with a quote and does not end with one, unlike any other label.
func GroupLabel(id string) string {
	if len(id) <= MaxGroupLabel {
		if label := Printable(id); len(label) <= MaxGroupLabel {
			return label
		}
	}
	sum := sha256.Sum256([]byte(id))
	return fmt.Sprintf("%q...%x", id[:min(len(id), groupLabelPrefix)], sum[:16])
}
