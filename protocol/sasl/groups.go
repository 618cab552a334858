package sasl

import (
	"strings"

	"ottla/protocol"
)

// ClaimedGroups returns the groups in a claim of a token, which is a string or a list of strings. If no claim has the
// name, its dots lead into nested objects, as in realm_access.roles. The slash with which Keycloak begins the path of a
// group is not part of its name.
func ClaimedGroups(payload map[string]any, claim string) (protocol.Groups, error) {
	if _, exists := payload[claim]; !exists || claim == "" {
		outer, inner, isPath := strings.Cut(claim, ".")
		nested, _ := payload[outer].(map[string]any)
		if !isPath {
			return "", nil
		}
		return ClaimedGroups(nested, inner)
	}
	names := claims(payload).list(claim)
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, "/")
	}
	return protocol.NewGroups(names...)
}
