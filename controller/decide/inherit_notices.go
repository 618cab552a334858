package decide

// This file tells the operator what a recovery has undone, and what it could not check. It repeats no deletion and
// no change of access, because a cluster that was started from a backup may have written the journal.

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"ottla/controller/image"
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

// inventory is what an image has. Each map gives a name for the operator by an identity, and holds no secret.
type inventory struct{ Topics, ACLs, Credentials map[string]string }

func inventoryOf(img *image.Image) *inventory {
	in := &inventory{map[string]string{}, map[string]string{}, map[string]string{}}
	for t := range img.Topics() {
		in.Topics[t.ID.String()] = t.Name
	}
	for a := range img.ACLs().All() {
		in.ACLs[a.String()] = a.String()
	}
	for _, c := range img.ScramCredentials() {
		in.Credentials[fmt.Sprint(c.User, " ", crc32.ChecksumIEEE(c.StoredKey))] = "a password of " + c.User
	}
	for _, k := range img.AccessKeys(func(_, _ string) bool { return true }) {
		in.Credentials[k.ID] = "an access key of " + k.User
	}
	for _, t := range img.DelegationTokens() {
		in.Credentials[t.ID] = "a delegation token of " + t.Owner
	}
	return in
}

func (d *decision) addNotice(text string) {
	d.records = append(d.records, d.view.RecoveryNoticeRecords(text, d.now)...)
}

// noteUndone compares the recovered metadata with the journal's, if that is the same cluster's and newer.
func (d *decision) noteUndone(in *inheritance) {
	ahead := in.Offset - d.view.SurvivorOffset()
	usable := in.Inventory != nil && max(ahead, -ahead) < image.OffsetGap/2
	if !usable || in.Gaps.Damaged {
		d.addNotice("the cluster was recovered without a complete journal. Deleted topics, users and ACLs may be back, " +
			"and diskless records that were not tiered may be lost. " + uncheckedObjects)
	}
	if !usable || ahead <= 0 {
		return
	}
	own, old := inventoryOf(d.view), in.Inventory
	d.noteSurplus(own.Topics, old.Topics, "brought back topics that the newer journal lacks: %s. "+
		"If you had deleted them, do so again")
	d.noteSurplus(own.ACLs, old.ACLs, "brought back deleted ACLs: %s. Delete them again")
	d.noteSurplus(old.ACLs, own.ACLs, "lost ACLs: %s. Create them again")
	if in.Gaps.Credentials {
		d.addNotice("a recovery could not read the credentials in the journal, so deleted users and old passwords " +
			"may work again. Check the users, access keys and delegation tokens")
		return
	}
	d.noteSurplus(own.Credentials, old.Credentials, "brought back revoked credentials: %s. Delete or change them again")
}

// noteSurplus adds a notice with the names of those items that others lacks, if there are any.
func (d *decision) noteSurplus(items, others map[string]string, format string) {
	var names []string
	for id, name := range items {
		if _, found := others[id]; !found {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if more := len(names) - maxNamed; more > 0 {
		names = append(names[:maxNamed], fmt.Sprintf("and %d more", more))
	}
	if len(names) > 0 {
		d.addNotice("a recovery " + fmt.Sprintf(format, strings.Join(names, ", ")))
	}
}
