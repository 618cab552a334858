package storageadmin

import (
	"fmt"
	"time"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
)

// Kinds of Finding about the copies of records in the object store.
const (
	KindRecordsKept  = "records_kept"  // replicas keep tiered records, because their copy in the store is in doubt
	KindCheckFailing = "check_failing" // the background check of the objects fails
)

// KeptGrace outlasts an election in the catalog, and the upload that replaces a lost object.
const KeptGrace = 30 * time.Second

func (s storageSurvey) addCustody(node int32, b *status.Broker) {
	if storeFails(b) { // that finding says that the local logs grow
		return
	}
	if err := b.Custody.CheckError; err != "" {
		s.add(storageCause{KindCheckFailing, false, "the background check fails, so a lost object would go unnoticed",
			checkStoreAdvice}, node, withoutObjectKeys(err))
	}
	for _, k := range b.Custody.Kept {
		c := storageCause{KindRecordsKept, k.FailingMs < KeptGrace.Milliseconds(),
			"tiered records stay on the disk, because their copy in the store cannot be confirmed",
			"That needs the store, and a leader for __ottla_objects"}
		switch {
		case k.Lost && k.Directory != "":
			c.notice, c.what = false, describeAside(k)
			c.advice = "Put the object back. Otherwise " + saveAsideAdvice + ", and then delete them with " +
				"`ottla topic trim --accept-loss`"
		case k.Lost:
			c.what = "tiered records stay on the disk, because their object is missing or corrupt"
			c.advice = "The leader uploads them again if it can; `ottla storage verify` says why not"
		}
		s.add(c, node, k.Error, fmt.Sprintf("%s-%d", k.Topic, k.Partition))
	}
}

// saveAsideAdvice saves the records of segments that were set aside. The sweep may delete their shared objects as
// soon as no object is lost any more.
const saveAsideAdvice = "save the records with `ottla dump --records`, and for a diskless topic copy the store's " +
	"shared/ objects too"

func describeAside(k status.Kept) string {
	if !k.Lost {
		return "the segments in " + k.Directory + " wait until their copy in the store is confirmed"
	}
	return "the segments in " + k.Directory + " may have the last copy of a missing or corrupt object's records"
}

// asideCopy is a directory of segments that a broker has set aside.
type asideCopy struct {
	node int32
	status.Kept
}

func (a asideCopy) String() string {
	return fmt.Sprintf("%s on node %d: %s", admin.PartitionName(a.Topic, a.Partition), a.node, describeAside(a.Kept))
}

// asideCopies returns those of a topic, or of all if topic is empty.
func asideCopies(answers []storageAnswer, topic string) (all []asideCopy) {
	for _, a := range answers {
		if a.Broker == nil {
			continue
		}
		for _, k := range a.Broker.Custody.Kept {
			if k.Directory != "" && (topic == "" || k.Topic == topic) {
				all = append(all, asideCopy{a.node, k})
			}
		}
	}
	return all
}
