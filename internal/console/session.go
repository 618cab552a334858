package console

import (
	"crypto/rand"
	"crypto/sha256"
	"sync"
	"time"
)

const (
	maxSessions        = 4096
	maxSessionsPerUser = 32
)

// sessions holds the logins of this node's console, in memory.
type sessions struct {
	mu sync.Mutex
	// byHash is keyed by the hash of the cookie, so that the time of a lookup reveals nothing.
	byHash map[[sha256.Size]byte]Login
}

// add returns the cookie for a login, whose Expires must be set. If the user or the node has too many
// sessions, the one of them that would expire first ends.
func (s *sessions) add(login Login, now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byHash == nil {
		s.byHash = map[[sha256.Size]byte]Login{}
	}
	user := login.Principal.WithoutGroups()
	s.makeRoom(maxSessionsPerUser, now, func(l Login) bool { return l.Principal.WithoutGroups() == user })
	s.makeRoom(maxSessions, now, func(Login) bool { return true })
	cookie := rand.Text()
	s.byHash[sha256.Sum256([]byte(cookie))] = login
	return cookie
}

// makeRoom drops expired sessions, and one more if limit of those that count are left.
func (s *sessions) makeRoom(limit int, now time.Time, counts func(Login) bool) {
	var first [sha256.Size]byte
	n := 0
	for hash, l := range s.byHash {
		if !now.Before(l.Expires) {
			delete(s.byHash, hash)
		} else if counts(l) {
			if n++; n == 1 || l.Expires.Before(s.byHash[first].Expires) {
				first = hash
			}
		}
	}
	if n >= limit {
		delete(s.byHash, first)
	}
}

// find returns the login of a cookie, unless it has expired or was revoked.
func (s *sessions) find(cookie string, now time.Time) (Login, bool) {
	s.mu.Lock()
	login, ok := s.byHash[sha256.Sum256([]byte(cookie))]
	s.mu.Unlock()
	if ok && (!now.Before(login.Expires) || login.Revoked != nil && login.Revoked()) {
		s.remove(cookie)
		return Login{}, false
	}
	return login, ok
}

func (s *sessions) remove(cookie string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byHash, sha256.Sum256([]byte(cookie)))
}
