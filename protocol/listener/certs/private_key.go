package certs

import (
	"crypto"
	"fmt"
)

// ParsePrivateKey reads the only private key of a PEM text. The passphrase opens an encrypted one, and
// errors call it by passphraseSetting.
func ParsePrivateKey(text []byte, passphrase, passphraseSetting string) (crypto.PrivateKey, error) {
	c, err := decodePEM(text)
	if err != nil {
		return nil, err
	}
	if len(c.keys) != 1 {
		return nil, fmt.Errorf("expected one private key in PEM format, found %d", len(c.keys))
	}
	return c.keys[0].open(password{setting: passphraseSetting, value: passphrase})
}
