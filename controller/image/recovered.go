package image

import (
	"strconv"

	"ottla/controller/record"
)

// EpochGap is what each recovery and restore adds to the leader and partition epochs. The old cluster is taken to
// have used less than half of it after the metadata from which the new one starts.
const EpochGap = 1_000_000

// inheritedName is an internal config of the cluster.
const inheritedName = "recovery.generation"

// JournalUnread is the InheritedGeneration from a recovery until a broker has read the old cluster's journal.
// Meanwhile any topic may turn out to be tiered, and no broker can register.
const JournalUnread = -1

// InheritedGeneration is the generation of the object store in which the cluster before the last recovery has left
// its journal, or 0 if there is none.
func (i *Image) InheritedGeneration() int32 {
	value := i.Config(internalScope, "")[inheritedName]
	if value == "" {
		return 0
	}
	g, err := strconv.ParseInt(value, 10, 32)
	if err != nil {
		panic(err) // only InheritedGenerationRecords writes it
	}
	return int32(g)
}

// InheritedGenerationRecords returns the records that set InheritedGeneration, if that changes it.
func (i *Image) InheritedGenerationRecords(g int32) []*record.Record {
	if g == 0 {
		return i.ownerRecords("", inheritedName, "")
	}
	return i.ownerRecords("", inheritedName, strconv.Itoa(int(g)))
}
