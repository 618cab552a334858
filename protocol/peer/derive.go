package peer

import (
	"crypto/hmac"
	"crypto/sha256"
)

// DeriveKey returns a key for another purpose that all nodes with this secret agree on.
func (s Secret) DeriveKey(purpose string) []byte {
	mac := hmac.New(sha256.New, s.key)
	mac.Write([]byte("ottla derived key: " + purpose))
	return mac.Sum(nil)
}
