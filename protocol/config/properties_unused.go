package config

import (
	"slices"
	"strings"
)

// Unused lists, by cause and sorted, the static properties that have no effect.
type Unused struct {
	Unsupported []string // broker configs that are not Applied, for the node or for one listener
	Shadowed    []string // broker configs of which a stronger synonym is set too
	TopicLevel  []string // topic configs, each with the broker config that sets its default
	Unknown     []string // Hidden stands for a line that may be a part of a secret
}

// FindUnused sorts out the normalized properties that have no effect.
func FindUnused(properties map[string]string) Unused {
	var u Unused
	for _, name := range sortedKeys(properties) {
		broker, topic := Lookup(Broker, name), Lookup(Topic, name)
		switch {
		case strings.HasPrefix(name, providersName):
		case strings.HasPrefix(name, listenerPrefix) && NoEffect(StaticBroker, name) == "":
		case broker != nil && !broker.Applied, strings.HasPrefix(name, listenerPrefix):
			u.Unsupported = append(u.Unsupported, name)
		case broker != nil && broker.shadowed(properties):
			u.Shadowed = append(u.Shadowed, name)
		case broker != nil, name == SuperUsers, name == AllowIfNoACL:
		case topic != nil && len(topic.Synonyms) > 0:
			u.TopicLevel = append(u.TopicLevel, name+" (use "+topic.Synonyms[0].Name+")")
		case topic != nil:
			u.TopicLevel = append(u.TopicLevel, name)
		case isStrayLine(name, properties[name]):
			u.Unknown = append(u.Unknown, Hidden)
		default:
			u.Unknown = append(u.Unknown, name)
		}
	}
	return u
}

// shadowed tells whether a synonym that takes precedence over d is set.
func (d *Definition) shadowed(properties map[string]string) bool {
	stronger := d.Synonyms[:max(0, slices.IndexFunc(d.Synonyms, func(s Synonym) bool { return s.Name == d.Name }))]
	if d.Name == "log.dir" {
		stronger = []Synonym{{Name: "log.dirs"}}
	}
	return slices.ContainsFunc(stronger, func(s Synonym) bool { return properties[s.Name] != "" })
}

// isStrayLine tells whether a property looks like a line of a password or of a PEM key that has lost
// its continuation backslash. The line's text is then the name, and the value is at most padding.
func isStrayLine(name, value string) bool {
	return strings.Trim(value, "= ") == "" && (!strings.Contains(name, ".") || strings.Trim(name, nameCharacters) != "")
}
