package acl

import (
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// maxTextBytes bounds the resource name, the principal and the host of one ACL together.
const maxTextBytes = 4096

// Validate returns INVALID_REQUEST, with Kafka's message where it has one, if a cannot be stored.
func (a ACL) Validate() error {
	switch {
	case a.Resource == protocol.ResourceCluster && a.Name != protocol.Cluster.Name:
		return invalid("The only valid name for the CLUSTER resource is %s", protocol.Cluster.Name)
	case a.Name == "":
		return invalid("Invalid empty resource name")
	case a.Resource < protocol.ResourceTopic || a.Resource > protocol.ResourceUser:
		return invalid("Invalid resourceType %s", placeholder(a.Resource))
	case a.Type == Match:
		return invalid("Invalid patternType MATCH")
	case a.Type != Literal && a.Type != Prefixed:
		return invalid("Invalid patternType %s", placeholder(a.Type))
	case a.Operation < protocol.OpAll || a.Operation > protocol.OpTwoPhaseCommit:
		return invalid("Invalid operation %s", placeholder(a.Operation))
	case a.Permission != Allow && a.Permission != Deny:
		return invalid("Invalid permissionType %s", placeholder(a.Permission))
	case len(a.Name)+len(a.Principal)+len(a.Host) > maxTextBytes:
		return invalid("The resource name, principal and host of an ACL may have at most %d bytes together.", maxTextBytes)
	case !utf8.ValidString(a.Name) || !utf8.ValidString(a.Principal) || !utf8.ValidString(a.Host):
		return invalid("The resource name, principal and host of an ACL must be valid UTF-8.")
	case !strings.Contains(a.Principal, ":"):
		return invalid("Could not parse principal from `%s` (no colon is present separating the principal type "+
			"from the principal name)", a.Principal)
	case a.Host == "":
		return invalid("Host pattern cannot be null or empty")
	case strings.Contains(a.Host, "/"):
		if _, err := parseCIDR(a.Host); err != nil {
			return invalid("Invalid CIDR notation '%s': %s", a.Host, err)
		}
	}
	return nil
}

// Validate returns INVALID_REQUEST if the filter has a code that Kafka's protocol does not define.
func (f *Filter) Validate() error {
	switch {
	case f.Resource < Any || f.Resource > protocol.ResourceUser, f.Type < Any || f.Type > Prefixed:
		return invalid("Unknown patternFilter.")
	case f.Operation < Any || f.Operation > protocol.OpTwoPhaseCommit, f.Permission < Any || f.Permission > Allow:
		return invalid("Unknown entryFilter.")
	}
	return nil
}

// placeholder names a code that is not allowed in an ACL.
func placeholder[T ~int8](code T) string {
	if code == Any {
		return "ANY"
	}
	return "UNKNOWN"
}

func invalid(format string, args ...any) error {
	return protocol.Errorf(kerr.InvalidRequest, format, args...)
}
