package sasl

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/big"
	"slices"
)

// Anyone can ask for a user's salt and iteration count, and every tool makes salts in its own way.
// So an unknown user gets a decoy in one of the forms that the real users have.

// Form is what a salt and an iteration count show about the tool that chose them.
type Form struct {
	alphabet   string // "" is any byte
	size       int    // of the salt; javaSize for those of Kafka's tools
	iterations int
}

const (
	base32Letters = "234567abcdefghijklmnopqrstuvwxyz" // of newSalt
	base36Letters = "0123456789abcdefghijklmnopqrstuvwxyz"

	// Kafka's tools print a random number of javaBits bits in base 36, so the size varies.
	javaBits = 130
	javaSize = -1

	maxForms = 16
)

// saltAlphabets has the smallest first.
var saltAlphabets = []string{
	"0123456789abcdef", base32Letters, base36Letters, base36Letters + "ABCDEFGHIJKLMNOPQRSTUVWXYZ",
}

// FormOf returns the form of a credential.
func FormOf(salt []byte, iterations int) Form {
	form := Form{size: len(salt), iterations: iterations}
	if i := slices.IndexFunc(saltAlphabets, func(a string) bool { return len(bytes.Trim(salt, a)) == 0 }); i >= 0 {
		form.alphabet = saltAlphabets[i]
	}
	if form.alphabet == base36Letters && form.size >= 22 && form.size <= 26 {
		if n, _ := new(big.Int).SetString(string(salt), 36); n.BitLen() <= javaBits {
			form.size = javaSize
		}
	}
	return form
}

// CommonForms returns the forms that the most users have, given the number of users of each.
func CommonForms(users map[Form]int) []Form {
	forms := slices.SortedFunc(maps.Keys(users), func(a, b Form) int {
		return cmp.Or(cmp.Compare(users[b], users[a]),
			cmp.Compare(a.iterations, b.iterations), cmp.Compare(a.size, b.size), cmp.Compare(a.alphabet, b.alphabet))
	})
	return forms[:min(len(forms), maxForms)]
}

// decoy returns the salt and iteration count of a user that does not exist. They are the same on
// every node and at every attempt. Each name ranks the forms, so that a new form changes only the
// decoys that take it.
func (s *scramServer) decoy(name string) Credential {
	chosen := Form{alphabet: base32Letters, size: 26, iterations: MinIterations}
	seed := s.hash.mac(s.credentials.DecoyKey(), name)
	var highest [sha256.Size]byte
	for _, form := range s.credentials.Forms(s.hash) {
		if rank := sha256.Sum256(fmt.Append(slices.Clip(seed), form)); bytes.Compare(rank[:], highest[:]) > 0 {
			chosen, highest = form, rank
		}
	}
	return Credential{Salt: chosen.salt(seed), Iterations: chosen.iterations}
}

// salt derives a salt of this form from a secret seed.
func (f Form) salt(seed []byte) []byte {
	var b []byte
	for len(b) <= max(f.size, 0) {
		b = append(b, SHA512.mac(seed, fmt.Sprint(len(b)))...)
	}
	if f.size == javaSize {
		n := new(big.Int).SetBytes(b)
		return []byte(n.Rsh(n, uint(8*len(b)-javaBits)).Text(36))
	}
	b = b[:f.size]
	for i := 0; i < len(b) && f.alphabet != ""; i++ {
		b[i] = f.alphabet[int(b[i])%len(f.alphabet)]
	}
	return b
}
