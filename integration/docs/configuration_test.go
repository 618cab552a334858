package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"ottla/protocol/config"
)

func TestGeneratedConfigurationReference(t *testing.T) {
	own := newTable("setting", "type", "default", "update mode", "description")
	broker := newTable("setting", "type", "default", "update mode", "description")
	topic := newTable("setting", "type", "default", "broker setting", "description")
	inert := newTable("setting", "scope", "type", "default")
	modes := map[config.Mode]string{
		config.ReadOnly: "read-only", config.PerBroker: "per-broker", config.ClusterWide: "cluster-wide",
	}
	for _, d := range config.All(config.Topic) {
		if d.Applied {
			topic.row(code(d.Name), typeOf(d), defaultOf(d), code(synonymsOf(d)...), d.Doc)
		} else {
			inert.row(code(d.Name), "topic", typeOf(d), defaultOf(d))
		}
	}
	for _, d := range config.All(config.Broker) {
		switch {
		case !d.Applied:
			inert.row(code(d.Name), "broker", typeOf(d), defaultOf(d))
		case strings.HasPrefix(d.Name, "ottla."):
			own.row(code(d.Name), typeOf(d), defaultOf(d), modes[d.Mode], d.Doc)
		default:
			broker.row(code(d.Name), typeOf(d), defaultOf(d), modes[d.Mode], d.Doc)
		}
	}
	group := newTable("setting", "type", "default", "broker setting", "bounded by", "description")
	for _, d := range config.All(config.Group) {
		if !d.Applied {
			inert.row(code(d.Name), "group", typeOf(d), defaultOf(d))
			continue
		}
		low, high := config.GroupBounds(d.Name)
		bounds := slices.DeleteFunc([]string{low, high}, func(name string) bool { return name == "" })
		group.row(code(d.Name), typeOf(d), defaultOf(d), code(synonymsOf(d)...), code(bounds...), d.Doc)
	}
	sections := map[string]*table{"own": own, "topic": topic, "group": group, "broker": broker, "inert": inert}
	for section, rows := range sections {
		Generated(t, "docs/reference/configuration.md", section, rows.String())
	}
}

func synonymsOf(d *config.Definition) (names []string) {
	for _, s := range d.Synonyms {
		names = append(names, s.Name)
	}
	return names
}

func defaultOf(d *config.Definition) string {
	switch {
	case !d.HasDefault:
		return "unset"
	case d.Default == "":
		return "empty"
	}
	return code(d.Default)
}

var validValues = regexp.MustCompile(`must be (at least .*|no more than .*|one of: .*)`)

// typeOf is a setting's type and its valid values. A definition checks values with a function, so
// this learns the bounds from the errors about extreme values.
func typeOf(d *config.Definition) string {
	parts := []string{strings.ToLower(d.Type.String())}
	probes := map[config.Type][]string{
		config.Short:  {"-32768", "32767"},
		config.Int:    {"-2147483648", "2147483647"},
		config.Long:   {"-9223372036854775808", "9223372036854775807"},
		config.Double: {"-1e300", "1e300"},
		config.String: {"?"},
		config.List:   {"?"},
	}
	for _, probe := range probes[d.Type] {
		err := d.Validate(probe)
		if err == nil {
			continue
		}
		if m := validValues.FindStringSubmatch(err.Error()); m != nil && m[1] != parts[len(parts)-1] {
			parts = append(parts, m[1])
		}
	}
	return strings.NewReplacer(", one of:", ":", "at least", "≥", "no more than", "≤").Replace(strings.Join(parts, ", "))
}
