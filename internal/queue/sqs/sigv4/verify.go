package sigv4

import (
	"crypto/hmac"
	"net/http"
	"sync"

	"ottla/internal/queue/sqs/api"
)

const maxSigningKeys = 1024

var errMismatch = api.SignatureDoesNotMatch.Errorf("The request signature we calculated does not match the " +
	"signature you provided. Check the secret access key, and that no proxy changes the Host header or the path.")

// Verifier checks signatures. It caches the signing keys of valid requests, which saves four of five HMACs.
// The zero value is ready, and safe for concurrent use.
type Verifier struct {
	mu   sync.RWMutex
	keys map[derivation][]byte
}

type derivation struct{ secret, scope string }

// Verify returns an *api.Error unless the signature that Parse found in r was made with the secret.
func (v *Verifier) Verify(s Signature, r *http.Request, body []byte, secret string) error {
	from := derivation{secret, s.scope}
	v.mu.RLock()
	key, cached := v.keys[from]
	v.mu.RUnlock()
	if !cached {
		key = deriveKey(secret, s.scope)
	}
	if !hmac.Equal(s.compute(r, body, key), []byte(s.value)) {
		return errMismatch
	}
	if !cached {
		v.cache(from, key)
	}
	return nil
}

func (v *Verifier) cache(from derivation, key []byte) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.keys == nil || len(v.keys) == maxSigningKeys {
		v.keys = map[derivation][]byte{}
	}
	v.keys[from] = key
}
