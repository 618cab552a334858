package sasl

import (
	"crypto/hmac"
	"crypto/sha512"
	"fmt"
	"log/slog"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/protocol"
	"ottla/protocol/config"
)

const tokenKeySetting = "delegation.token.secret.key"

// TokenKey is delegation.token.secret.key. The empty key disables delegation tokens.
// It prints as stars.
type TokenKey string

// TokenKeyOf returns the key in a node's static properties.
func TokenKeyOf(properties map[string]string) TokenKey {
	return TokenKey(strings.TrimSpace(properties[tokenKeySetting]))
}

// Format hides the key, whatever the verb.
func (TokenKey) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(config.Hidden)) }

// LogValue hides the key from structured logs.
func (TokenKey) LogValue() slog.Value { return slog.StringValue(config.Hidden) }

// HMAC returns the secret of a token, which is never stored. In base64 it is the token's password.
func (k TokenKey) HMAC(tokenID string) []byte { return SHA512.mac([]byte(k), tokenID) }

// Matcher returns a function that tells whether a token has this HMAC. The function is cheap enough
// to call for every token, and is not safe for concurrent use.
func (k TokenKey) Matcher(secret []byte) func(tokenID string) bool {
	mac, sum := hmac.New(sha512.New, []byte(k)), make([]byte, 0, sha512.Size)
	return func(tokenID string) bool {
		mac.Reset()
		mac.Write([]byte(tokenID))
		return hmac.Equal(mac.Sum(sum), secret)
	}
}

// TokenOwner returns whom a requested token is for: the requester, unless the request names another.
func TokenOwner(req *kmsg.CreateDelegationTokenRequest, requester protocol.Principal) protocol.Principal {
	if req.OwnerPrincipalName == nil || *req.OwnerPrincipalName == "" {
		return requester
	}
	return protocol.Principal{Name: *req.OwnerPrincipalName, Type: nullable.OrEmpty(req.OwnerPrincipalType)}
}
