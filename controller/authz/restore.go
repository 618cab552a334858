package authz

import (
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/phrase"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// CheckRestore refuses a name for a restored topic under which a user can read it, from some host, who could not read
// the original. That had the name was under the ACLs of then, which is nil if they are not known. The error names the
// users if tellsWho is set.
func (a *Authorizer) CheckRestore(name string, then *image.Image, was string, tellsWho bool) error {
	x := a.index()
	if x == nil {
		return protocol.Errorf(kerr.BrokerNotAvailable, "The broker does not know the ACLs yet. Try again.")
	}
	past := &index{}
	if then != nil {
		past = newIndex(then, past)
	}
	restored := protocol.Resource{Type: protocol.ResourceTopic, Name: name}
	original := protocol.Resource{Type: protocol.ResourceTopic, Name: was}
	hosts := distinctHosts(slices.Concat(x.entriesOf(restored), past.entriesOf(original)))
	var readers []string
	for _, user := range slices.Concat(x.usersOf(restored), past.usersOf(original)) {
		gains := func(host netip.Addr) bool {
			before, now := past.query(user, host, protocol.OpRead), x.query(user, host, protocol.OpRead)
			couldRead := then != nil && a.permits(past.evaluate(&before, original))
			return !couldRead && a.permits(x.evaluate(&now, restored))
		}
		if !a.isSuper(x, user) && slices.ContainsFunc(hosts, gains) {
			readers = append(readers, protocol.Printable(user.String()))
		}
	}
	if len(readers) == 0 {
		return nil
	}
	slices.Sort(readers)
	who, why := "other users", "who could not read the original"
	switch {
	case !tellsWho:
	case slices.Contains(readers, everyone.String()):
		who = "every user (User:*)"
	default:
		who = phrase.Abbreviate(slices.Compact(readers))
	}
	if then == nil {
		why = "and the ACLs of the original have changed since its deletion"
	}
	return protocol.Errorf(kerr.PolicyViolation, "The name %s would open the records to %s, %s. Change its ACLs, "+
		"choose another name, or add --allow-wider-access.", name, who, why)
}

// CheckTrashed is CheckRestore for a topic in the trash of img. That keeps only a digest of the ACLs, so those are
// known if they still apply to one of the names, or if there were none.
func (a *Authorizer) CheckTrashed(name string, img *image.Image, t *image.Trashed, tellsWho bool) error {
	var then *image.Image
	switch t.ACLDigest {
	case img.ACLDigest(name):
		return nil
	case img.ACLDigest(t.Name):
		then = img
	case "":
		then = image.Empty()
	}
	return a.CheckRestore(name, then, t.Name, tellsWho)
}

// CheckMerge is CheckTrashed for the later topics that a merge takes from the trash. The caller has not named those.
func (a *Authorizer) CheckMerge(name string, img *image.Image, later []*image.Topic, tellsWho bool) error {
	for _, t := range later {
		if err := a.CheckTrashed(name, img, t.Trashed, tellsWho); err != nil {
			return protocol.Errorf(kerr.PolicyViolation, "--merge includes the deleted topic with the id %s. %s",
				t.ID, *protocol.ErrorMessage(err))
		}
	}
	return nil
}

// distinctHosts returns an address from each range of hosts that the entries treat alike. Such a range begins where
// that of an entry begins, or right after it.
func distinctHosts(entries []acl.Entry) []netip.Addr {
	hosts := []netip.Addr{otherHost}
	for _, e := range entries {
		r := acl.HostRange(e.Host).Masked()
		if !r.IsValid() {
			continue
		}
		last := r.Addr().AsSlice()
		for bit := r.Bits(); bit < 8*len(last); bit++ {
			last[bit/8] |= 0x80 >> (bit % 8)
		}
		end, _ := netip.AddrFromSlice(last)
		hosts = append(hosts, r.Addr(), end.Next())
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return slices.DeleteFunc(slices.Compact(hosts), func(host netip.Addr) bool { return !host.IsValid() })
}
