package restore

// A moment has the users and ACLs of its time. That undoes a mistaken deletion, but also a deliberate one.

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
)

// checkAccess objects to a moment that admits what the old cluster has refused in the end.
func (p *plan) checkAccess() {
	last := p.backup.last
	if p.inspection != noInspection {
		return
	}
	img := last.Image
	if last.Sealed() && p.o.Secret != "" {
		if unsealed, err := last.Unseal(p.o.Secret); err != nil {
			p.warn("all credentials of the moment count as revoked, because the latest ones cannot be read: %v", err)
		} else {
			img = unsealed
		}
	}
	if lost := onlyAdmittedBy(img, p.image, false); lost != "" {
		p.warn("access that was granted after the moment is lost: %s", lost)
	}
	const problem = "access that was revoked after the moment comes back, until you revoke it again: %s"
	isOpen := func(v config.Values) bool { return v.Static[config.AllowIfNoACL] == "true" }
	switch revived := onlyAdmittedBy(p.image, img, slices.ContainsFunc(p.lastBrokers, isOpen)); {
	case revived == "":
	case p.o.At.IsZero() && p.backup.behind == "": // every restore loses the last seconds
		p.warn(problem, revived)
	default:
		p.object(accessFlag, problem, revived)
	}
}

// onlyAdmittedBy names the credentials and ACLs by which img admits more than other. If a resource without ACLs is
// open to all, an allow rule also shuts the other users out.
func onlyAdmittedBy(img, other *image.Image, openWithoutACLs bool) string {
	var names []string
	for _, c := range img.ScramCredentials() {
		if o := other.ScramCredential(c.User, c.Mechanism); o == nil || !bytes.Equal(o.StoredKey, c.StoredKey) {
			names = append(names, fmt.Sprintf("a password of %q", c.User))
		}
	}
	for _, k := range img.AccessKeys(func(_, id string) bool { return other.AccessKey(id) == nil }) {
		names = append(names, fmt.Sprint(k))
	}
	for _, t := range img.DelegationTokens() {
		if other.DelegationToken(t.ID) == nil {
			names = append(names, fmt.Sprintf("a delegation token of %q", t.Owner))
		}
	}
	for a := range img.ACLs().All() {
		if kmsg.ACLPermissionType(a.Permission) == kmsg.ACLPermissionTypeAllow && !other.ACLs().Contains(a) {
			names = append(names, protocol.Printable(a.String()))
		}
	}
	for a := range other.ACLs().All() {
		restricts := openWithoutACLs || kmsg.ACLPermissionType(a.Permission) == kmsg.ACLPermissionTypeDeny
		if restricts && !img.ACLs().Contains(a) {
			names = append(names, "the absence of "+protocol.Printable(a.String()))
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), "; ")
}
