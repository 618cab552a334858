package image

import "ottla/controller/record"

// restoredMark is an internal config that `ottla cluster restore` sets.
const restoredMark = "restored"

// RestoredMark returns the record that makes Restored true.
func RestoredMark() *record.Record { return internalConfig(restoredMark, "true") }

// Restored reports whether the cluster was built from an object store, and not bootstrapped.
func (i *Image) Restored() bool {
	_, marked := i.Config(internalScope, "")[restoredMark]
	return marked
}
