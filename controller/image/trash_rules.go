package image

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/controller/record"
	"ottla/internal/base/marker"
	"ottla/internal/meta/team"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// Internal configs of the cluster.
const (
	trashMark      = "trash.by.default"
	earlyPurgeName = "trash.early.purge"
)

// TrashMark returns the record with which a new cluster gets a trash although ottla.trash.ms is not set.
func TrashMark() *record.Record { return internalConfig(trashMark, "true") }

// TrashMs returns ottla.trash.ms as it is in force with a node's configs. It is 0 if the trash is off.
func (i *Image) TrashMs(v config.Values) int64 {
	chosen := v.IsSet(marker.TrashMs) || i.Config(internalScope, "")[trashMark] != ""
	if !chosen || i.MetadataLevel() < record.LevelOfUndo {
		return 0
	}
	return v.Int(marker.TrashMs)
}

// TrashRefusal says why the trash does not take a live topic even if it is on, or returns "".
func (i *Image) TrashRefusal(t *Topic) string {
	switch {
	case protocol.IsInternal(t.Name):
		return "the trash takes no internal topic"
	case i.MirroredTopic(t.ID).Mirrored(): // only a promotion makes its log fit for producers
		return "the trash takes no mirrored topic"
	case i.Restoring(t.ID):
		return "a deletion cancels the restore from the backup"
	case i.MetadataLevel() < record.LevelOfUndo:
		return "the trash waits for the finalization of the upgrade"
	case i.Topic(trash.HiddenName(t.ID)) != nil: // earlier releases did not reserve the name
		return "another topic has the name that it would get in the trash"
	}
	return ""
}

// trashHoldText identifies the notice in the stored metadata, so it must not change.
const trashHoldText = "the cluster was recovered from one node, which may have missed restores from the trash. " +
	"Check `ottla trash list`, and restore what you need, with its --retention. Topics that were deleted earlier " +
	"stay until you dismiss this notice, and may then be purged at once"

// TrashHoldRecords returns the recovery notice that takes the topics deleted so far out of PurgeableTrash.
func (i *Image) TrashHoldRecords(now time.Time) []*record.Record {
	if all := i.Trash(); len(all) > 0 { // a lost controller's clock may have been ahead of this one
		now = time.UnixMilli(max(now.UnixMilli(), all[len(all)-1].Trashed.DeletedMs))
	}
	return i.RecoveryNoticeRecords(Notice{Text: trashHoldText}, now)
}

// PurgeableTrash is the part of Trash that the cluster may purge by itself. It leaves out the topics that a lost
// quorum may have restored, and those that a restore is working on.
func (i *Image) PurgeableTrash() []*Topic {
	all, inSwap := i.Trash()[i.HeldTrash():], i.InSwap()
	if len(inSwap) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(t *Topic) bool { return slices.Contains(inSwap, t.ID) })
}

// HeldTrash returns how many of the oldest topics in the trash a lost quorum may have restored.
func (i *Image) HeldTrash() int {
	for _, n := range i.RecoveryNotices() {
		if n.Text != trashHoldText {
			continue
		}
		at, err := time.Parse(time.RFC3339, n.At) // in whole seconds
		isHeld := func(t *Topic) bool { return err != nil || t.Trashed.DeletedMs/1000 <= at.Unix() }
		return len(i.Trash()) - len(slices.DeleteFunc(slices.Clone(i.Trash()), isHeld))
	}
	return 0
}

// EarlyPurgeRecord returns the record that sets LastEarlyPurge.
func EarlyPurgeRecord(at time.Time, reason string) *record.Record {
	return internalConfig(earlyPurgeName, fmt.Sprintf("%d %s", at.UnixNano(), reason))
}

// LastEarlyPurge returns when and why the cluster last purged a topic before its time. reason is empty if it never has.
func (i *Image) LastEarlyPurge() (at time.Time, reason string) {
	number, reason, _ := strings.Cut(i.Config(internalScope, "")[earlyPurgeName], " ")
	ns, _ := strconv.ParseInt(number, 10, 64) // 0 if it is not set
	return time.Unix(0, ns), reason
}

// ACLDigest identifies the team and the ACLs that apply to a topic name. It is empty if there are none.
func (i *Image) ACLDigest(topic string) string {
	return teamDigest(i.teams.OfTopic(topic)) + i.digestOfACLs(topic)
}

func (i *Image) digestOfACLs(topic string) string {
	patterns := []acl.Pattern{
		{Resource: protocol.ResourceTopic, Type: acl.Literal, Name: acl.Wildcard},
		{Resource: protocol.ResourceTopic, Type: acl.Literal, Name: topic},
	}
	for n := range len(topic) {
		patterns = append(patterns, acl.Pattern{Resource: protocol.ResourceTopic, Type: acl.Prefixed, Name: topic[:n+1]})
	}
	var entries []acl.Entry
	for _, p := range patterns {
		entries = append(entries, i.acls.Entries(p)...)
	}
	if len(entries) == 0 {
		return ""
	}
	slices.SortFunc(entries, acl.CompareEntries)
	var text []byte
	for _, e := range entries {
		text = fmt.Appendf(text, "%q %q %d %d\n", e.Principal, e.Host, e.Operation, e.Permission)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// LaterInTrash returns the topics that have had a name after the one with an id had it at a time, oldest first.
func (i *Image) LaterInTrash(id protocol.TopicID, ms int64, name string) []*Topic {
	unmerged := i.Return(id).Unmerged
	return slices.DeleteFunc(slices.Clone(i.TrashedAs(name)), func(other *Topic) bool {
		isLater := other.Trashed.DeletedMs > ms || slices.Contains(unmerged, other.ID)
		return other.ID == id || !isLater
	})
}

// KeepsGuardedName reports whether a topic is restored under its own name, and that has ACLs. Those are meant for it,
// also if they have changed.
func (i *Image) KeepsGuardedName(was, name string) bool {
	return name == was && i.ACLDigest(name) != ""
}

// DeletionRecords returns the records that delete a topic for good, with its internal configs.
func (i *Image) DeletionRecords(t *Topic) []*record.Record {
	return slices.Concat(i.keepTableRetentionRecords(t.ID),
		[]*record.Record{record.Of(&record.TopicDeletion{TopicId: t.ID[:]})},
		i.TieringActivationRecords(t.Name, 0), i.PointerRecords(t.Name, false), i.forgetLossRecords(t.Name),
		i.RestoreRecords(t.ID, nil, nil), i.forgetSwapRecords(t.ID), i.PinRecords(t.ID, 0),
		i.LoweredRecords(t.ID, false), i.LastUseRecords(t.ID, team.LastUse{}))
}
