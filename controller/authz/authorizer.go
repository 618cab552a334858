// Package authz decides whether a principal may perform an operation, by the rules of Kafka's
// StandardAuthorizer:
//
//  1. A super user may do everything.
//  2. A matching Deny forbids the operation.
//  3. A matching Allow permits it. Allowing Read, Write, Delete or Alter also allows Describe, and
//     allowing AlterConfigs also allows DescribeConfigs. A Deny implies nothing.
//  4. The owners of the resource's team may do everything with it.
//  5. Otherwise the operation is forbidden, unless allow.everyone.if.no.acl.found is set, the resource
//     has no team, and no ACL of any principal has a pattern that matches it.
//
// In each of these, Group:NAME stands for the users whose token names the group, and for those that
// the metadata lists for it.
//
// The ACLs are part of the metadata image. Every decision takes the current image and uses an
// immutable index of exactly that image's ACLs. So a decision sees all of a change or none of it,
// and is never older than the image. The first decision after a change builds the new index; all
// others neither lock nor allocate.
package authz

import (
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"ottla/controller/image"
	"ottla/protocol"
)

// Authorizer evaluates ACLs. It is safe for concurrent use.
type Authorizer struct {
	images       func() *image.Image
	superUsers   map[protocol.Principal]bool
	superGroups  []protocol.Groups
	allowIfNoACL bool

	current  atomic.Pointer[index]
	building sync.Mutex // held while an index is built, so that only one goroutine does the work
}

// New returns an authorizer for the ACLs in the image that images returns. While that is nil or the
// empty image, the ACLs are not known yet, and only super users are allowed anything.
func New(s Settings, images func() *image.Image) *Authorizer {
	a := &Authorizer{images: images, superUsers: map[protocol.Principal]bool{}, allowIfNoACL: s.AllowIfNoACL}
	for _, p := range s.SuperUsers {
		a.superUsers[p] = true
		if p.Type == protocol.GroupType {
			a.superGroups = append(a.superGroups, protocol.OneGroup(p.Name))
		}
	}
	a.current.Store(&index{})
	return a
}

// EnforcesACLs tells an Authorizer from the stand-in of a node without ACLs.
func (*Authorizer) EnforcesACLs() bool { return true }

// IsSuperUser reports whether super.users lists p, or one of its groups.
func (a *Authorizer) IsSuperUser(p protocol.Principal) bool { return a.isSuper(a.index(), p) }

// isSuper takes nil for an index that is not known yet.
func (a *Authorizer) isSuper(x *index, p protocol.Principal) bool {
	if a.superUsers[p.WithoutGroups()] {
		return true
	}
	if x == nil || len(a.superGroups) == 0 {
		return false
	}
	q := x.query(p, netip.Addr{}, protocol.OpAll)
	return slices.ContainsFunc(a.superGroups, q.isIn)
}

// AllowedFrom reports whether p, connected from host, may perform op on a resource.
func (a *Authorizer) AllowedFrom(p protocol.Principal, host netip.Addr, op protocol.Operation,
	on protocol.Resource) bool {
	x := a.index()
	if x != nil {
		q := x.query(p, host, op)
		if a.permits(x.evaluate(&q, on)) {
			return true
		}
	}
	return a.isSuper(x, p)
}

// Allowed is AllowedFrom for a caller whose address is unknown. An Allow for certain hosts does not
// apply to it, and every Deny for certain hosts does.
func (a *Authorizer) Allowed(p protocol.Principal, op protocol.Operation, on protocol.Resource) bool {
	return a.AllowedFrom(p, netip.Addr{}, op, on)
}

// AllowedByACL is AllowedFrom without super.users and allow.everyone.if.no.acl.found: an ACL must
// allow the operation.
func (a *Authorizer) AllowedByACL(p protocol.Principal, host netip.Addr, op protocol.Operation,
	on protocol.Resource) bool {
	x := a.index()
	if x == nil {
		return false
	}
	q := x.query(p, host, op)
	return x.evaluate(&q, on) == allowed
}

// AllowedOnAny reports whether there can be a resource of the given type on which p may perform op
// (KIP-679). The resource need not exist.
func (a *Authorizer) AllowedOnAny(p protocol.Principal, host netip.Addr, op protocol.Operation,
	of protocol.ResourceType) bool {
	x := a.index()
	if x != nil {
		q := x.query(p, host, op)
		if a.permits(x.evaluateAny(&q, of)) {
			return true
		}
	}
	return a.isSuper(x, p)
}

func (a *Authorizer) permits(v verdict) bool { return v == allowed || v == noACL && a.allowIfNoACL }

// index returns the index of the current image's ACLs, or nil if the metadata is not loaded.
func (a *Authorizer) index() *index {
	img := a.images()
	if img == nil || img.Offset() == protocol.NoOffset {
		return nil
	}
	if x := a.current.Load(); x.isOf(img) {
		return x
	}
	a.building.Lock()
	defer a.building.Unlock()
	x, newest := a.current.Load(), a.images() // read again, so that an index never replaces a newer one
	if !x.isOf(newest) {
		x = newIndex(newest, x)
		a.current.Store(x)
	}
	return x
}
