// Package shared names the shared objects of diskless topics, and reads them through a memory cache.
package shared

import (
	"fmt"

	"ottla/log/batch"
)

// KeyPrefix begins the key of every shared object.
const KeyPrefix = "shared/"

const keyFormat = KeyPrefix + "%d-%d-%016x.batches"

// Key returns shared/GENERATION-EPOCH-SERIAL.batches.
func Key(o batch.SharedObject) string { return fmt.Sprintf(keyFormat, o.Generation, o.Epoch, o.Serial) }

// ParseKey is the inverse of Key. ok is false for any string that Key does not return.
func ParseKey(key string) (o batch.SharedObject, ok bool) {
	_, err := fmt.Sscanf(key, keyFormat, &o.Generation, &o.Epoch, &o.Serial)
	return o, err == nil && Key(o) == key
}
