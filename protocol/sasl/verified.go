package sasl

import (
	"crypto/hmac"
	"crypto/sha256"
	"sync"
)

// verifiedPasswords has a digest of each user's last correct password. An HTTP client sends that with every request,
// and deriving SCRAM's keys from it takes milliseconds. A wrong password still takes that long.
type verifiedPasswords struct {
	mu      sync.Mutex
	digests map[string][]byte
}

func passwordDigest(password string, storedKey []byte) []byte {
	h := hmac.New(sha256.New, storedKey)
	h.Write([]byte(password))
	return h.Sum(nil)
}

func (v *verifiedPasswords) add(user, password string, storedKey []byte) {
	const maxUsers = 4096
	digest := passwordDigest(password, storedKey)
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.digests == nil || len(v.digests) == maxUsers {
		v.digests = map[string][]byte{}
	}
	v.digests[user] = digest
}

func (v *verifiedPasswords) has(user, password string, storedKey []byte) bool {
	digest := passwordDigest(password, storedKey)
	v.mu.Lock()
	defer v.mu.Unlock()
	return hmac.Equal(v.digests[user], digest)
}
