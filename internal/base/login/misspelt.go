package login

import (
	"fmt"
	"maps"
	"slices"
)

// essential are the settings without which a client connects in another way than its file intends.
var essential = []string{
	"bootstrap.servers", "security.protocol", "sasl.mechanism", "sasl.mechanisms", "sasl.jaas.config",
	"sasl.username", "sasl.password", "ssl.ca.location", "ssl.truststore.location", "ssl.truststore.type",
	"ssl.truststore.password", "ssl.keystore.location", "ssl.keystore.type", "ssl.keystore.password",
}

// findMisspelt reports a name that is one typo away from an essential setting that the file lacks.
// Other unknown names pass, because the file may be shared with other clients.
func findMisspelt(properties map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if slices.Contains(essential, name) {
			continue
		}
		for _, setting := range essential {
			if _, present := properties[setting]; !present && oneTypoApart(name, setting) {
				return fmt.Errorf("there is no setting %q: did you mean %s?", name, setting)
			}
		}
	}
	return nil
}

// oneTypoApart reports whether a and b differ by one missing or wrong character, or by two
// neighbours that are swapped.
func oneTypoApart(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return max(len(a), len(b)) == 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}
