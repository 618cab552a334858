package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/config"
)

type describedConfig = kmsg.DescribeConfigsResponseResourceConfig

// conceal treats a static value that a config provider has resolved like a password.
func (r *request) conceal(d *config.Definition, c describedConfig) describedConfig {
	isResolved := func(name string, source kmsg.ConfigSource) bool {
		_, resolved := r.Concealed[name]
		return resolved && source == kmsg.ConfigSourceStaticBrokerConfig
	}
	hidden := isResolved(d.Name, c.Source)
	for _, s := range d.Synonyms {
		hidden = hidden || d.Scope != config.Broker && isResolved(s.Name, c.Source)
	}
	if hidden {
		c.Value, c.IsSensitive = nil, true
	}
	for i := range c.ConfigSynonyms {
		if s := &c.ConfigSynonyms[i]; isResolved(s.Name, s.Source) {
			s.Value = nil
		}
	}
	return c
}
