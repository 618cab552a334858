package admin

import (
	"fmt"
	"time"

	"ottla/internal/storage/status"
)

// Kinds of Finding about the copies of records in the object store.
const (
	KindRecordsKept  = "records_kept"  // replicas keep tiered records, because their copy in the store is in doubt
	KindCheckFailing = "check_failing" // the background check of the objects fails
)

// keptGrace outlasts an election in the catalog, and the upload that replaces a lost object.
const keptGrace = 30 * time.Second

func (s storageSurvey) addCustody(node int32, b *status.Broker) {
	if storeFails(b) { // that finding says that the local logs grow
		return
	}
	if err := b.Custody.CheckError; err != "" {
		s.add(storageCause{KindCheckFailing, false, "the background check fails, so a lost object would go unnoticed",
			checkStoreAdvice}, node, withoutObjectKeys(err))
	}
	for _, k := range b.Custody.Kept {
		c := storageCause{KindRecordsKept, k.FailingMs < keptGrace.Milliseconds(),
			"tiered records stay on the disk, because their copy in the store cannot be confirmed",
			"That needs the store, and a leader for __ottla_objects"}
		switch {
		case k.Lost && k.Directory != "":
			c.what = "segments that were set aside may have the last copy of a missing or corrupt object's records"
			c.advice = "Put the object back, or save the records with `ottla dump --records` before you follow " +
				"`ottla storage verify`. The segments are then deleted"
			k.Error = k.Directory + ": " + k.Error
		case k.Lost:
			c.what = "tiered records stay on the disk, because their object is missing or corrupt"
			c.advice = "The leader uploads them again if it can; `ottla storage verify` says why not"
		}
		s.add(c, node, k.Error, fmt.Sprintf("%s-%d", k.Topic, k.Partition))
	}
}
