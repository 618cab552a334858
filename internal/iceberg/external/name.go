package external

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// maxStemBytes leaves room for our suffix and the catalog's own in a file name.
const maxStemBytes = 200

// NameOf returns a table's name in the catalog. Catalogs refuse or fold anything but lower-case
// letters, digits and inner underscores, and not all in a way that a client can tell from an outage. A name that
// has to change gets a hash, which keeps a-b, a.b and a_b apart. Published tables depend on this rule.
func (*Catalog) NameOf(name string) string {
	stem := strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || '0' <= r && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToLower(name))
	if stem = strings.Trim(stem[:min(len(stem), maxStemBytes)], "_"); stem == name {
		return name
	}
	hash := sha256.Sum256([]byte(name))
	return strings.TrimPrefix(fmt.Sprintf("%s_%x", stem, hash[:4]), "_")
}
