package handlers

import (
	"crypto/sha256"
	"crypto/subtle"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/standing"
	"ottla/protocol"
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
	var answer standing.Answer
	if question.User != "" {
		answer.SuperUser = c.Authorizer.IsSuperUser(protocol.Principal{Type: "User", Name: question.User})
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
	answer.Principal = caller.principal.Type + ":" + caller.principal.Name
	for _, name := range (caller.principal.Groups + img.Teams().GroupsOf(caller.principal.Name)).Names() {
		answer.Groups = append(answer.Groups, protocol.GroupType+":"+name)
	}
	answer.OnlyOwner = !s.wholeCluster
	answer.MayAlter = caller.permits(protocol.OpAlter, protocol.Cluster)
	answer.SuperUser = c.Authorizer.IsSuperUser(caller.principal)
	return answer, nil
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
