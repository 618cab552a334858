package decide

// This file tells the operator what a recovery has undone, and what it could not check. It repeats no deletion and
// no change of access, because a cluster that was started from a backup may have written the journal.

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// maxNamed bounds the names in one notice.
const maxNamed = 100

const uncheckedObjects = "If the store had lost objects too, tiered partitions may lack their newest records " +
	"without an error, and compacted topics may have old values of deleted keys again. Recently deleted records may " +
	"have returned. Run `ottla storage verify`, and compare these topics with their sources"

// JournalGaps says what a broker could not read of the old cluster's journal.
type JournalGaps struct {
	Damaged     bool // some of its objects are missing or corrupt
	Credentials bool // it lacks them, or they cannot be decrypted
}

// inventory is what an image has. The keys are identities, and hold no secret.
type inventory struct{ Topics, ACLs, Credentials subjects }

type subjects = map[string]image.NoticeSubject

func inventoryOf(img *image.Image) *inventory {
	in := &inventory{subjects{}, subjects{}, subjects{}}
	for t := range img.Live().Topics() {
		in.Topics[t.ID.String()] = image.NoticeSubject{
			Name: t.Name, Needs: protocol.Resource{Type: protocol.ResourceTopic, Name: t.Name},
		}
	}
	for a := range img.ACLs().All() {
		in.ACLs[a.String()] = image.NoticeSubject{Name: a.String()}
	}
	for _, c := range img.ScramCredentials() {
		id := fmt.Sprint(c.User, " ", crc32.ChecksumIEEE(c.StoredKey))
		in.Credentials[id] = image.NoticeSubject{Name: "a password of " + c.User}
	}
	for _, k := range img.AccessKeys(func(_, _ string) bool { return true }) {
		in.Credentials[k.ID] = image.NoticeSubject{Name: "an access key of " + k.User}
	}
	for _, t := range img.DelegationTokens() {
		in.Credentials[t.ID] = image.NoticeSubject{
			Name:  "a delegation token of " + t.Owner,
			Needs: protocol.Resource{Type: protocol.ResourceDelegationToken, Name: t.ID},
		}
	}
	return in
}

func (in *inventory) controlsAccess() bool { return len(in.ACLs)+len(in.Credentials) > 0 }

// UncheckedAccessRecords returns the notice with which a recovery of img says that revoked rights may work again.
// No journal shows the last revocations, and a cluster may have none.
func UncheckedAccessRecords(img *image.Image, now time.Time) []*record.Record {
	if !inventoryOf(img).controlsAccess() {
		return nil
	}
	return img.RecoveryNoticeRecords(image.Notice{Text: "the cluster was recovered from one node, so ACLs and " +
		"credentials that were revoked without that node work again. Other findings name them only if an object " +
		"store's journal has the change, which takes some seconds. Repeat the latest revocations"}, now)
}

func (d *decision) addNotice(n image.Notice) {
	d.records = append(d.records, d.view.RecoveryNoticeRecords(n, d.now)...)
}

// noteUndone compares the recovered metadata with the journal's, if that is the same cluster's and newer.
func (d *decision) noteUndone(in *inheritance) {
	ahead := in.Offset - d.view.SurvivorOffset()
	usable := in.Inventory != nil && max(ahead, -ahead) < image.OffsetGap/2
	own, old := inventoryOf(d.view), in.Inventory
	if !usable || in.Gaps.Damaged {
		d.addNotice(image.Notice{
			Text: "the cluster was recovered without a complete journal. Deleted topics, users and ACLs may be back, " +
				"and diskless records that were not tiered may be lost. " + uncheckedObjects,
			Access: own.controlsAccess(),
		})
	}
	if !usable || ahead <= 0 {
		return
	}
	d.noteSurplus(own.Topics, old.Topics, image.Notice{
		Text: "a recovery brought back topics that the newer journal lacks", Remedy: "If you had deleted them, do so again",
	})
	d.noteSurplus(own.ACLs, old.ACLs, image.Notice{
		Text: "a recovery brought back deleted ACLs", Remedy: "Delete them again", Access: true,
	})
	d.noteSurplus(old.ACLs, own.ACLs, image.Notice{Text: "a recovery lost ACLs", Remedy: "Create them again", Access: true})
	if in.Gaps.Credentials {
		d.addNotice(image.Notice{
			Text: "a recovery could not read the credentials in the journal, so deleted users and old passwords " +
				"may work again. Check the users, access keys and delegation tokens",
			Access: len(own.Credentials) > 0,
		})
		return
	}
	d.noteSurplus(own.Credentials, old.Credentials, image.Notice{
		Text: "a recovery brought back revoked credentials", Remedy: "Delete or change them again", Access: true,
	})
}

// noteSurplus adds the notice with those items that others lacks as its subjects, if there are any.
func (d *decision) noteSurplus(items, others subjects, n image.Notice) {
	for id, subject := range items {
		if _, found := others[id]; !found {
			n.Subjects = append(n.Subjects, subject)
		}
	}
	if len(n.Subjects) == 0 {
		return
	}
	slices.SortFunc(n.Subjects, func(a, b image.NoticeSubject) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Needs.Name, b.Needs.Name))
	})
	n.Subjects = slices.Compact(n.Subjects)
	if len(n.Subjects) > maxNamed {
		n.Subjects, n.Omitted = n.Subjects[:maxNamed], len(n.Subjects)-maxNamed
	}
	d.addNotice(n)
}
