package handlers

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/internal/meta/standing"
	"ottla/protocol"
)

// tellStanding answers a DescribeCluster that has standing.Tag, and reports whether req is one.
func (r *request) tellStanding(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) bool {
	query, found := tagged.Find(&req.UnknownTags, standing.Tag)
	if !found {
		return false
	}
	answer, err := r.standing(query)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
		return true
	}
	resp.UnknownTags.Set(standing.Tag, answer)
	return true
}

func (r *request) standing(query []byte) ([]byte, error) {
	var question standing.Question
	if json.Unmarshal(query, &question) != nil {
		return nil, protocol.Errorf(kerr.InvalidRequest, "The question about the caller's standing is malformed.")
	}
	needed := protocol.OpDescribe
	if question.User != "" {
		needed = protocol.OpAlter
	}
	caller, img := r.requesterOf(r.call), r.Controller.Image()
	if !caller.permits(needed, protocol.Cluster) {
		r.auditDenial(r.call, needed, protocol.Cluster)
		return nil, kerr.ClusterAuthorizationFailed
	}
	var answer standing.Answer
	if question.User != "" {
		answer.SuperUser = r.namedInSuperUsers(protocol.Principal{Type: "User", Name: question.User})
		if stored := img.ScramCredential(question.User, question.Mechanism); stored != nil {
			digest := sha256.Sum256(stored.StoredKey)
			answer.Salt = stored.Salt
			answer.SamePassword = subtle.ConstantTimeCompare(digest[:], question.Digest) == 1
		}
		if len(question.Digest) > 0 && !r.guesses.admit(time.Now(), answer.SamePassword) {
			return nil, protocol.Errorf(kerr.ThrottlingQuotaExceeded, "Too many passwords have differed; try again.")
		}
		return json.Marshal(answer)
	}
	answer.Principal = caller.principal.Type + ":" + caller.principal.Name
	answer.MayAlter = caller.permits(protocol.OpAlter, protocol.Cluster)
	answer.SuperUser = r.namedInSuperUsers(caller.principal)
	return json.Marshal(answer)
}

func (r *request) namedInSuperUsers(p protocol.Principal) bool {
	acls, ok := r.Authorizer.(interface{ IsSuperUser(protocol.Principal) bool })
	return ok && acls.IsSuperUser(p)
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
