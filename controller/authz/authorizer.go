// Package authz decides whether a principal may perform an operation, by the rules of Kafka's
// StandardAuthorizer:
//
//  1. A super user may do everything.
//  2. A matching Deny forbids the operation.
//  3. A matching Allow permits it. Allowing Read, Write, Delete or Alter also allows Describe, and
//     allowing AlterConfigs also allows DescribeConfigs. A Deny implies nothing.
//  4. Otherwise the operation is forbidden, unless allow.everyone.if.no.acl.found is set and no ACL
//     of any principal has a pattern that matches the resource.
//
// The ACLs are part of the metadata image. Every decision takes the current image and uses an
// immutable index of exactly that image's ACLs. So a decision sees all of a change or none of it,
// and is never older than the image. The first decision after a change builds the new index; all
// others neither lock nor allocate.
package authz

import (
	"net/netip"
	"sync"
	"sync/atomic"

	"ottla/controller/image"
	"ottla/protocol"
)

// Authorizer evaluates ACLs. It is safe for concurrent use.
type Authorizer struct {
	images       func() *image.Image
	superUsers   map[protocol.Principal]bool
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
	}
	a.current.Store(&index{})
	return a
}

// EnforcesACLs tells an Authorizer from the stand-in of a node without ACLs.
func (*Authorizer) EnforcesACLs() bool { return true }

// IsSuperUser reports whether p is listed in super.users.
func (a *Authorizer) IsSuperUser(p protocol.Principal) bool { return a.superUsers[p] }

// AllowedFrom reports whether p, connected from host, may perform op on a resource.
func (a *Authorizer) AllowedFrom(p protocol.Principal, host netip.Addr, op protocol.Operation,
	on protocol.Resource) bool {
	if x := a.index(); x != nil {
		q := newQuery(p, host, op)
		if a.permits(x.evaluate(&q, on)) {
			return true
		}
	}
	return a.superUsers[p]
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
	x, q := a.index(), newQuery(p, host, op)
	return x != nil && x.evaluate(&q, on) == allowed
}

// AllowedOnAny reports whether there can be a resource of the given type on which p may perform op
// (KIP-679). The resource need not exist.
func (a *Authorizer) AllowedOnAny(p protocol.Principal, host netip.Addr, op protocol.Operation,
	of protocol.ResourceType) bool {
	if x := a.index(); x != nil {
		q := newQuery(p, host, op)
		if a.permits(x.evaluateAny(&q, of)) {
			return true
		}
	}
	return a.superUsers[p]
}

func (a *Authorizer) permits(v verdict) bool { return v == allowed || v == noACL && a.allowIfNoACL }

// index returns the index of the current image's ACLs, or nil if the metadata is not loaded.
func (a *Authorizer) index() *index {
	img := a.images()
	if img == nil || img.Offset() == protocol.NoOffset {
		return nil
	}
	if x := a.current.Load(); x.source == img.ACLs() {
		return x
	}
	a.building.Lock()
	defer a.building.Unlock()
	x, newest := a.current.Load(), a.images().ACLs() // read again, so that an index never replaces a newer one
	if x.source != newest {
		x = newIndex(newest, x)
		a.current.Store(x)
	}
	return x
}
