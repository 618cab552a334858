package authz

import (
	"strings"

	"ottla/protocol"
	"ottla/protocol/config"
)

// Settings are the authorizer's static settings.
type Settings struct {
	// Enabled is true if authorizer.class.name names Kafka's StandardAuthorizer.
	Enabled bool
	// SuperUsers may do everything, whatever the ACLs say.
	SuperUsers []protocol.Principal
	// AllowIfNoACL opens a resource to everyone while no ACL's pattern matches it.
	AllowIfNoACL bool
}

// ParseSettings reads a node's static properties. Without an authorizer class it ignores the other
// settings, as Kafka does. An error must stop the start.
func ParseSettings(properties map[string]string) (Settings, error) {
	switch class := strings.TrimSpace(properties[config.AuthorizerClass]); class {
	case "":
		return Settings{}, nil
	case config.StandardAuthorizer:
	default:
		return Settings{}, config.Refuse(config.AuthorizerClass, class,
			"ottla cannot load Java classes; for ACLs, set it to %s", config.StandardAuthorizer)
	}
	s := Settings{Enabled: true}
	users := properties[config.SuperUsers]
	for user := range strings.SplitSeq(users, ";") {
		if user = strings.TrimSpace(user); user == "" {
			continue
		}
		kind, name, found := strings.Cut(user, ":")
		if !found {
			return Settings{}, config.Refuse(config.SuperUsers, users,
				"write each principal as User:NAME, and separate them with semicolons")
		}
		s.SuperUsers = append(s.SuperUsers, protocol.Principal{Type: kind, Name: name})
	}
	// As in Kafka, every other value means false, which is the safe one.
	s.AllowIfNoACL = strings.EqualFold(strings.TrimSpace(properties[config.AllowIfNoACL]), "true")
	return s, nil
}
