package handlers

import (
	"crypto/sha256"
	"crypto/subtle"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/meta/standing"
	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// tellStanding answers standing.Tag.
func tellStanding(c *privateCall, question standing.Question) (any, error) {
	needed := protocol.OpDescribe
	if question.User != "" {
		needed = protocol.OpAlter
	}
	s, err := c.reachOf(needed)
	if err == nil && question.User != "" {
		err = s.checkPrincipalChange("User", question.User)
	}
	if err != nil {
		return nil, err
	}
	caller, img := c.requesterOf(c.call), c.Controller.Image()
	answer := standing.Answer{Principal: caller.principal.Type + ":" + caller.principal.Name}
	if question.User != "" {
		answer.SuperUser = c.Authorizer.IsSuperUser(protocol.Principal{Type: "User", Name: question.User})
		if question.Mechanism == 0 {
			answer.Grants, answer.KeepsGrants = s.grantsOf("User:" + question.User)
			answer.Known = knowsUser(img, question.User)
		}
		if stored := img.ScramCredential(question.User, question.Mechanism); stored != nil {
			digest := sha256.Sum256(stored.StoredKey)
			answer.Salt = stored.Salt
			answer.SamePassword = subtle.ConstantTimeCompare(digest[:], question.Digest) == 1
		}
		if len(question.Digest) > 0 && !c.guesses.admit(time.Now(), answer.SamePassword) {
			return nil, protocol.Errorf(kerr.ThrottlingQuotaExceeded, "Too many passwords have differed; try again.")
		}
		return answer, nil
	}
	for _, name := range (caller.principal.Groups + img.Teams().GroupsOf(caller.principal.Name)).Names() {
		answer.Groups = append(answer.Groups, protocol.GroupType+":"+name)
	}
	answer.OnlyOwner = !s.wholeCluster
	answer.MayAlter = caller.permits(protocol.OpAlter, protocol.Cluster)
	answer.SuperUser = c.Authorizer.IsSuperUser(caller.principal)
	return answer, nil
}

// knowsUser reports whether the controller has something to end for a deleted user, apart from its credentials.
func knowsUser(img *image.Image, name string) bool {
	principal := "User:" + name
	for _, token := range img.DelegationTokens() {
		if token.Owner == principal {
			return true
		}
	}
	ownsTeam := slices.ContainsFunc(img.Teams().Teams(), func(t *team.Team) bool {
		return slices.Contains(t.Owners, principal)
	})
	return ownsTeam || img.Teams().GroupsOf(name) != "" || len(img.DeletedOwnerRecords(map[string]bool{name: true})) > 0
}

// grantsOf returns the Allows that are deleted with a user, and whether others stay. Those are beyond the caller's
// reach, or a mirror would copy them again, or their resource could be open to everyone without them.
func (s reach) grantsOf(principal string) (grants []acl.ACL, keepsOthers bool) {
	if principal == acl.Everyone || !s.r.Authorizer.EnforcesACLs() {
		return nil, false
	}
	img := s.r.Controller.Image()
	opensWithoutACL := strings.EqualFold(strings.TrimSpace(s.r.Settings().Static[config.AllowIfNoACL]), "true")
	for a := range img.ACLs().Matching(&acl.Filter{
		Resource: acl.Any, Type: acl.Any, Principal: &principal, Operation: acl.Any, Permission: acl.Allow,
	}) {
		mayOpen := opensWithoutACL && s.teams.OfPattern(a.Pattern) == nil
		if mayOpen || !s.hasPattern(a.Pattern) || img.MirrorOwnsACL(a) {
			keepsOthers = true
		} else {
			grants = append(grants, a)
		}
	}
	return grants, keepsOthers
}

// guessLimit holds all callers together to the rate at which one address may fail to log in. A caller could replace
// the password, but that would be noticed, and would not reveal a password that also works elsewhere.
type guessLimit struct {
	mu      sync.Mutex
	paidOff time.Time // when the wrong guesses so far no longer count
}

// admit reports whether a comparison may be answered. A refusal does not depend on its outcome.
func (g *guessLimit) admit(now time.Time, right bool) bool {
	const cost, burst = 100 * time.Millisecond, 30
	g.mu.Lock()
	defer g.mu.Unlock()
	debt := max(g.paidOff.Sub(now), 0)
	if debt >= burst*cost {
		return false
	}
	if !right {
		g.paidOff = now.Add(debt + cost)
	}
	return true
}
