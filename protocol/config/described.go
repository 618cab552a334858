package config

import (
	"slices"
	"strings"
)

// Described lists the configs of a scope that DescribeConfigs shows.
func (v Values) Described(scope Scope) []*Definition {
	out := make([]*Definition, 0, len(All(scope)))
	for _, d := range All(scope) {
		if v.Describes(d) {
			out = append(out, d)
		}
	}
	if scope == Broker {
		out = append(out, v.listenerDefinitions()...)
	}
	return out
}

// listenerDefinitions describes the configs that a layer sets for one listener, sorted by name. As in
// Kafka, they are marked read-only, and one with an unknown name is sensitive: it may be a password.
func (v Values) listenerDefinitions() []*Definition {
	var names []string
	for _, l := range v.layers() {
		for name := range l.values {
			if strings.HasPrefix(name, listenerPrefix) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	var all []*Definition
	for _, name := range slices.Compact(names) {
		d := &Definition{Name: name, Scope: Broker, Mode: ReadOnly, Sensitive: true}
		if base := ListenerSetting(name); base != nil {
			d.Type, d.Sensitive = base.Type, base.Sensitive
			d.Synonyms = []Synonym{{name, 1}, {base.Name, 1}}
		}
		all = append(all, d)
	}
	return all
}

// Describes reports whether DescribeConfigs shows a config. As in Kafka, an internal config is shown only
// if a layer sets it. The same holds for the group configs that Kafka lacks, and for the topic configs of
// Confluent, of Kafka 3, of queues and of diskless topics, and for CompactedGrowth.
func (v Values) Describes(d *Definition) bool {
	foreign := d.Scope == Group && groupRowOf(d.Name).extension || strings.HasPrefix(d.Name, "confluent.") ||
		d.Scope == Topic && (strings.HasPrefix(d.Name, SQSPrefix) || d.Name == Retention || d.Name == DisklessEnable) ||
		d.Name == CompactedGrowth
	if !d.Internal && !foreign && !isKafka3Config(d.Name) {
		return true
	}
	_, stored := v.Override[d.Name]
	_, source := v.Value(d)
	return stored || source != Default
}
