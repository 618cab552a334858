// Package endpoint parses the configs that say where a queue pushes to: its URL, its signing secrets, and the
// operator's list of allowed destinations. It does no I/O, and its errors never repeat a URL or a secret.
package endpoint

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
)

const (
	maxURLBytes    = 4096
	secretPrefix   = "whsec_"
	minSecretBytes = 24
	maxSecretBytes = 64
	maxSecrets     = 4
)

// ParseURL parses the URL of an endpoint.
func ParseURL(text string) (*url.URL, error) {
	text = strings.TrimSpace(text)
	u, err := url.Parse(text)
	switch {
	case len(text) > maxURLBytes:
		return nil, fmt.Errorf("the URL is longer than %d bytes", maxURLBytes)
	case err != nil, u.Scheme != "http" && u.Scheme != "https":
		return nil, errors.New("it must be a valid URL that starts with http:// or https://")
	case strings.ContainsAny(text, " #"):
		return nil, errors.New("write a space in the URL as %20, and # as %23")
	}
	if a, err := netip.ParseAddr(u.Hostname()); a.Zone() != "" || err != nil && !isName(canonical(u.Hostname())) {
		return nil, errors.New("the URL's host must be an ASCII host name, or an IP address without a zone")
	}
	if _, err := ParsePort(Port(u)); err != nil {
		return nil, err
	}
	return u, nil
}

// Origin returns the part of a URL that may be shown. Its user, path and query can hold credentials.
func Origin(u *url.URL) string { return u.Scheme + "://" + u.Host }

// Port returns the port that a URL names or implies.
func Port(u *url.URL) string {
	if u.Scheme == "https" {
		return cmp.Or(u.Port(), "443")
	}
	return cmp.Or(u.Port(), "80")
}

// ParsePort parses a decimal port.
func ParsePort(text string) (uint16, error) {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 {
		return 0, errors.New("the port must be a number from 1 to 65535")
	}
	return uint16(port), nil
}

func canonical(name string) string {
	return strings.TrimSuffix(strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' { // strings.ToLower would also turn some other letters into ASCII
			return r - 'A' + 'a'
		}
		return r
	}, name), ".")
}

// isName reports whether a canonical text is a host name. One that ends in a number is a mistyped address.
func isName(text string) bool {
	var label string
	for label = range strings.SplitSeq(text, ".") {
		if label == "" || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	return len(text) <= 253 && strings.Trim(label, "0123456789") != ""
}

// NewSecret returns a random signing secret.
func NewSecret() string {
	key := make([]byte, 32)
	rand.Read(key)
	return secretPrefix + base64.StdEncoding.EncodeToString(key)
}

// ParseSecrets returns the keys of secrets that are separated by spaces.
func ParseSecrets(text string) (keys [][]byte, err error) {
	for secret := range strings.FieldsSeq(text) {
		encoded, prefixed := strings.CutPrefix(secret, secretPrefix)
		key, err := base64.StdEncoding.DecodeString(encoded)
		if !prefixed || err != nil || len(key) < minSecretBytes || len(key) > maxSecretBytes {
			return nil, fmt.Errorf("a secret must be %s followed by %d to %d bytes in base64",
				secretPrefix, minSecretBytes, maxSecretBytes)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 || len(keys) > maxSecrets {
		return nil, fmt.Errorf("there must be 1 to %d secrets, separated by spaces", maxSecrets)
	}
	return keys, nil
}
