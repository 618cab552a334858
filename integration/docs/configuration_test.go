package docs

import (
	"regexp"
	"strings"
	"testing"

	"ottla/protocol/config"
)

func TestGeneratedConfigurationReference(t *testing.T) {
	sections := map[string]string{}
	for _, d := range config.All(config.Broker) {
		mode, doc := updateMode(d)
		switch {
		case !d.Applied:
			sections["inert broker"] += item(nameAndDefault(d), "")
		case strings.HasPrefix(d.Name, "ottla."):
			sections["own"] += settingItem(d, doc, mode)
		case saysOnlyWhatKafkaDoes(doc):
			sections["broker"] += settingItem(d, "", mode)
		default:
			sections["broker"] += settingItem(d, doc, mode)
		}
	}
	for _, d := range config.All(config.Topic) {
		if d.Applied {
			sections["topic"] += settingItem(d, overrideDoc(d), code(synonymsOf(d)...))
		} else {
			sections["inert topic"] += item(nameAndDefault(d), "")
		}
	}
	for _, d := range config.All(config.Group) {
		if !d.Applied {
			sections["inert group"] += item(nameAndDefault(d), "")
			continue
		}
		low, high := config.GroupBounds(d.Name)
		if low != "" {
			low = "min " + code(low)
		}
		if high != "" {
			high = "max " + code(high)
		}
		sections["group"] += settingItem(d, overrideDoc(d), code(synonymsOf(d)...), low, high)
	}
	for _, section := range []string{"own", "topic", "group", "broker"} {
		Generated(t, "docs/reference/configuration.md", section, sections[section])
	}
	var inert []string
	for _, scope := range []string{"topic", "group", "broker"} {
		if items := sections["inert "+scope]; items != "" {
			inert = append(inert, "Of a "+scope+":\n\n"+items)
		}
	}
	Generated(t, "docs/reference/configuration.md", "inert", strings.Join(inert, "\n"))
}

// settingItem is a setting's line on the page: NAME=DEFAULT, its type, the notes and the description.
func settingItem(d *config.Definition, doc string, notes ...string) string {
	if strings.HasSuffix(d.Name, ".ms") {
		doc = strings.Replace(doc, " Milliseconds.", "", 1)
	}
	return item(nameAndDefault(d), doc, append([]string{typeOf(d)}, notes...)...)
}

func nameAndDefault(d *config.Definition) string {
	if !d.HasDefault {
		return d.Name
	}
	return d.Name + "=" + d.Default
}

// overrideDoc is the description of a topic or group setting, or "" if the setting only overrides one
// of Kafka's broker settings.
func overrideDoc(d *config.Definition) string {
	if len(d.Synonyms) > 0 && !strings.HasPrefix(d.Name, "ottla.") && saysOnlyWhatKafkaDoes(d.Doc) {
		return ""
	}
	return d.Doc
}

// updateMode returns a broker setting's update mode, or "" if it is read-only. A sentence that many
// descriptions share becomes a mode, which the page explains once, and doc is the rest.
func updateMode(d *config.Definition) (mode, doc string) {
	for _, shared := range []struct{ sentence, mode string }{
		{" A value for one broker has no effect: set it for the cluster.", "cluster-only"},
		{" A dynamic value has no effect without the prefix listener.name.NAME.", "per-listener"},
		{" A dynamic value has no effect in ottla: set it in the node's properties.", "static"},
		{" A stored dynamic value has no effect.", "static"},
	} {
		if before, after, found := strings.Cut(d.Doc, shared.sentence); found {
			return shared.mode, before + after
		}
	}
	return map[config.Mode]string{config.PerBroker: "per-broker", config.ClusterWide: "cluster-wide"}[d.Mode], d.Doc
}

// saysOnlyWhatKafkaDoes reports whether the description of one of Kafka's settings only defines it.
// What is special in ottla stands in a further sentence or clause, or names ottla.
func saysOnlyWhatKafkaDoes(doc string) bool {
	doc = strings.NewReplacer(" Milliseconds.", "", " Seconds.", "").Replace(doc)
	return !strings.Contains(doc, ". ") && !strings.Contains(doc, "; ") && !strings.Contains(doc, "ottla")
}

func synonymsOf(d *config.Definition) (names []string) {
	for _, s := range d.Synonyms {
		names = append(names, s.Name)
	}
	return names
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
	return strings.NewReplacer(", one of:", ":", "at least ", "≥", "no more than ", "≤").Replace(strings.Join(parts, ", "))
}
