package handlers

// This file lets the owners of a team send the requests about ACLs and users, within their prefix.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// Owners says what the owners of teams may change. *authz.Authorizer documents the methods.
type Owners interface {
	Owned(protocol.Principal) []*team.Team
	Owns(p protocol.Principal, team string) bool
	CheckACLChange(protocol.Principal, acl.ACL) error
	CheckPrincipalChange(by, target protocol.Principal) error
	DeniesGroupOfToken(protocol.Principal) bool
	Rights(protocol.Resource, []protocol.Operation) []team.Right
}

// reach is the part of the cluster's ACLs, users and groups that a caller may see or change.
type reach struct {
	r            *request
	wholeCluster bool
	teams        *team.Directory
	owned        []*team.Team
}

// reachOf returns the whole cluster for a caller with op on it, and otherwise the caller's teams. Without any it
// records the denial, and returns CLUSTER_AUTHORIZATION_FAILED.
func (r *request) reachOf(op protocol.Operation) (reach, error) {
	s := r.quietReach(op)
	if !s.wholeCluster && len(s.owned) == 0 {
		r.auditDenial(r.call, op, protocol.Cluster)
		return s, kerr.ClusterAuthorizationFailed
	}
	return s, nil
}

func (r *request) quietReach(op protocol.Operation) reach {
	s := reach{r: r, wholeCluster: r.requesterOf(r.call).permits(op, protocol.Cluster), teams: r.Controller.Image().Teams()}
	if r.Owners != nil && s.teams != nil {
		s.owned = r.Owners.Owned(r.principal())
	}
	return s
}

// owns compares names, because the authorizer may have a newer image.
func (s reach) owns(t *team.Team) bool {
	return t != nil && slices.ContainsFunc(s.owned, func(own *team.Team) bool { return own.Name == t.Name })
}

func (s reach) has(t *team.Team) bool               { return s.wholeCluster || s.owns(t) }
func (s reach) hasName(userOrGroup string) bool     { return s.has(s.teams.OfName(userOrGroup)) }
func (s reach) hasPattern(pattern acl.Pattern) bool { return s.has(s.teams.OfPattern(pattern)) }

// checkACLChange returns why the caller must not create or delete an ACL, and records that.
func (s reach) checkACLChange(a acl.ACL) error {
	if s.wholeCluster {
		return nil
	}
	return s.audited(s.r.Owners.CheckACLChange(s.r.principal(), a))
}

// checkPrincipalChange returns why the caller must not change a user or a group, and records that.
func (s reach) checkPrincipalChange(kind, name string) error {
	if s.wholeCluster {
		return nil
	}
	return s.audited(s.r.Owners.CheckPrincipalChange(s.r.principal(), protocol.Principal{Type: kind, Name: name}))
}

func (s reach) audited(err error) error {
	if err != nil {
		s.r.auditDenial(s.r.call, protocol.OpAlter, protocol.Cluster)
	}
	return err
}
