// Package catalog lists the objects of each tiered partition, and deletes those that are not listed.
//
// Its state is a state machine on the compacted topic __ottla_objects, sharded by topic id.
package catalog

import (
	"context"
	"errors"

	"ottla/internal/storage/object"
	"ottla/protocol"
)

// Topic is the internal topic that holds the catalog.
const Topic = protocol.CatalogTopic

// Entry is what the catalog knows about one partition. It is a value: Apply returns a new one, and
// never changes the elements that an earlier Ranges can see.
type Entry struct {
	// The bucket has the partition's records from Start up to End, the tiered end. Both only grow,
	// except by Reset and when tiering is switched off. An entry without ranges keeps its End.
	Start, End protocol.Offset
	// Cleaned is the offset up to which the objects have been compacted.
	Cleaned protocol.Offset
	// InitialEnd is the end of the initial upload of a compacted topic. While End is below it, no
	// replica may rely on the bucket.
	InitialEnd protocol.Offset
	// Discarded is the highest tiered end at which tiering was switched off. The records below it
	// that a leader lacks were deleted at the operator's request.
	Discarded protocol.Offset
	LastEpoch protocol.LeaderEpoch // of the record before End; -1 if it is not known

	// Claim counts the claims, and fences the earlier ones. LeaderEpoch is that of the latest.
	Claim       int32
	LeaderEpoch protocol.LeaderEpoch
	// Floor is the lowest sequence of the current claim that may still be committed.
	Floor int64
	// Written tells whether the current claim has committed an Add, a Replace or a Reset.
	Written bool
	// MetadataOffset is the highest that a claim has named. An entry needs Relist while that is below the
	// offset at which the catalog has last lost records. It is -1 after the entry was corrupt.
	MetadataOffset protocol.Offset
	// Activation is the highest that a claim has named.
	Activation int32

	// Ranges are ascending and contiguous. The first may begin below Start, and the last ends at End.
	Ranges []object.Range
	// Damage is what the latest leader knows to be missing or corrupt. It may name objects that are no longer listed.
	Damage []Damage
}

// Damage names records that cannot be read.
type Damage struct {
	ID         object.ID // of their range object; zero if they are in shared objects
	Base, Next protocol.Offset
}

// MaxDamage bounds Entry.Damage, which each change of the entry writes again.
const MaxDamage = 32

// Op is the kind of a Request.
type Op int8

const (
	// Describe changes nothing, and returns the entry. A partition without one has Claim 0. With
	// Ranges, it returns only those of them that are garbage.
	Describe Op = iota
	// Claim starts a leader's work, creates the entry if there is none, and returns it. A new entry
	// is empty, with Start and End at 0. It fails with ErrFenced if a newer leader epoch has claimed.
	Claim
	// Add appends Ranges, which must begin exactly at End.
	Add
	// Replace exchanges the consecutive objects Old for Ranges, which stand for the same offsets, and
	// raises Cleaned to Offset. Offsets below Start may be left out. Without any object, it only
	// raises Cleaned.
	Replace
	// Trim raises Start to Offset, and drops the objects that end at or below it. Beyond End, it
	// raises End as well.
	Trim
	// Reset drops all objects, and begins an initial upload from Offset up to InitialEnd. It must
	// precede the claim's other Resets, Adds and Replaces, so that a duplicate drops nothing.
	Reset
	// Inherit lists objects of any claim, at End or in place of those that they overlap, which become
	// unlisted but not garbage. The first of an entry may begin below Start. It raises Cleaned to Offset, or
	// to the new End if that is lower. Without objects, it takes a step towards emptying a corrupt entry.
	Inherit
	// Discard makes garbage of those Ranges that are not listed. It needs level 8 of ottla.metadata.
	Discard
	// NoteDamage replaces the entry's Damage. It needs level 8 of ottla.metadata.
	NoteDamage
)

// MaxObjects is the most objects that a request may name, in Old and Ranges together. It makes the
// records of a request fit one batch.
const MaxObjects = 4096

// Request is one operation on a partition's entry.
type Request struct {
	Op        Op
	Partition protocol.TopicIDPartition

	// For Claim: the leader's epoch, and the offset of a metadata image in which the topic is tiered.
	// The catalog drops no entry on the word of an older image.
	LeaderEpoch    protocol.LeaderEpoch
	MetadataOffset protocol.Offset
	// For Claim: how often tiering has been switched on for the topic since its creation. If that is
	// more than the entry knows, tiering was off meanwhile, and the entry is emptied first.
	Activation int32

	// For the operations that change ranges: the caller's claim, and the lowest sequence of that claim
	// that it may still commit after this request. Unlisted objects below it are orphans.
	// Only Relist names a claim in a Claim, which then gets a higher number.
	Claim int32
	Floor int64

	Offset, InitialEnd protocol.Offset
	Old                []object.ID
	Ranges             []object.Range
	Damage             []Damage
}

// Service reaches the catalog from any broker.
type Service interface {
	// Do returns once the request is committed, or has failed. Only Describe and Claim return an entry;
	// after the others the caller applies the request to its own copy. After an error the outcome is
	// unknown, and the request may yet take effect: the caller must claim again, which fences it.
	Do(ctx context.Context, r Request) (Entry, error)
}

var (
	// ErrFenced says that the request's claim, or its leader epoch, has been superseded.
	ErrFenced = errors.New("a newer claim has fenced this one")
	// errConflict says that the entry is not what the request expects.
	errConflict = errors.New("the request does not fit the catalog")
)
