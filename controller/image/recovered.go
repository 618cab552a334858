package image

import (
	"strconv"
	"time"

	"ottla/controller/record"
	"ottla/protocol"
)

// EpochGap is what each recovery and restore adds to the leader and partition epochs. The old cluster is taken to
// have used less than half of it after the metadata from which the new one starts.
const EpochGap = 1_000_000

// OffsetGap is the same for metadata offsets, which are also broker epochs.
const OffsetGap = 10_000_000

// These are internal configs of the cluster.
const (
	inheritedName      = "recovery.generation"
	survivorOffsetName = "recovery.offset"
	rewoundName        = "restore.generation"
	rewoundMomentName  = "restore.moment"
)

// JournalUnread is the InheritedGeneration from a recovery until a broker has read the old cluster's journal.
// Meanwhile any topic may turn out to be tiered, and no broker can register.
const JournalUnread = -1

// InheritedGeneration is the generation of the object store in which the cluster before the last recovery has left
// its journal, or 0 if there is none.
func (i *Image) InheritedGeneration() int32 { return int32(i.recoveryNumber(inheritedName)) }

// SurvivorOffset is the offset of the metadata that was recovered, during JournalUnread.
func (i *Image) SurvivorOffset() protocol.Offset {
	return protocol.Offset(i.recoveryNumber(survivorOffsetName))
}

// CatalogLoss is the metadata offset at which __ottla_objects may last have fallen behind the object store, or 0.
// A partition's first leader from there on lists its objects again. It takes the place of SurvivorOffset after
// JournalUnread, when older releases no longer read that.
func (i *Image) CatalogLoss() protocol.Offset { return i.SurvivorOffset() }

// CatalogLossRecords returns the records that set CatalogLoss, if that changes it.
func (i *Image) CatalogLossRecords(at protocol.Offset) []*record.Record {
	if at == 0 {
		return i.ownerRecords("", survivorOffsetName, "")
	}
	return i.ownerRecords("", survivorOffsetName, strconv.FormatInt(int64(at), 10))
}

func (i *Image) recoveryNumber(name string) int64 {
	value := i.Config(internalScope, "")[name]
	if value == "" {
		return 0
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		panic(err) // only this file writes it
	}
	return n
}

// JournalUnreadRecords returns the records that begin JournalUnread, unless an earlier recovery has.
func (i *Image) JournalUnreadRecords() []*record.Record {
	if i.InheritedGeneration() == JournalUnread {
		return nil
	}
	offset := i.ownerRecords("", survivorOffsetName, strconv.FormatInt(int64(i.Offset()), 10))
	return append(offset, i.InheritedGenerationRecords(JournalUnread)...)
}

// InheritedGenerationRecords returns the records that set InheritedGeneration, if that changes it.
func (i *Image) InheritedGenerationRecords(g int32) []*record.Record {
	if g == 0 {
		return i.ownerRecords("", inheritedName, "")
	}
	return i.ownerRecords("", inheritedName, strconv.Itoa(int(g)))
}

// RewoundGeneration is the generation of the object store in which the cluster, or a predecessor, was last restored
// to a moment of the backup, or 0. Of the earlier generations' objects only those that its catalog lists are its own.
func (i *Image) RewoundGeneration() int32 { return int32(i.recoveryNumber(rewoundName)) }

// RewoundGenerationRecords returns the records that set RewoundGeneration.
func (i *Image) RewoundGenerationRecords(g int32) []*record.Record {
	return i.ownerRecords("", rewoundName, strconv.Itoa(int(g)))
}

// RewoundMoment is the moment that was restored in RewoundGeneration. It is zero below record.LevelOfLifetimes.
func (i *Image) RewoundMoment() time.Time {
	if ms := i.recoveryNumber(rewoundMomentName); ms != 0 {
		return time.UnixMilli(int64(ms)).UTC()
	}
	return time.Time{}
}

// RewoundMomentRecords returns the records that set RewoundMoment.
func (i *Image) RewoundMomentRecords(t time.Time) []*record.Record {
	if i.MetadataLevel() < record.LevelOfLifetimes {
		return nil
	}
	return i.ownerRecords("", rewoundMomentName, strconv.FormatInt(t.UnixMilli(), 10))
}
