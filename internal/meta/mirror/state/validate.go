package state

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

const (
	maxNameBytes     = 64
	maxBrokers       = 100
	maxAddressBytes  = 300 // also of a cluster id
	maxProperties    = 100
	maxPropertyBytes = 1 << 20 // of all together, which may include a system's trust store
)

func invalid(format string, args ...any) error {
	return protocol.Errorf(kerr.InvalidRequest, format, args...)
}

// Validate checks what does not depend on the cluster's state. A change of nothing is valid.
func (c *Change) Validate() error {
	parts := []bool{
		c.Create != nil, c.Alter != nil, c.Delete != nil, c.Phase != "", c.ACLs != nil, len(c.Warnings) > 0,
		len(c.Topics) > 0, len(c.Transitions) > 0, len(c.Stops) > 0, len(c.Compactions) > 0, len(c.LeftBehind) > 0,
		c.Queue != nil, len(c.Omissions) > 0,
	}
	switch first := slices.Index(parts, true); {
	case len(c.Mirror) > maxNameBytes || protocol.ValidateTopicName(c.Mirror) != nil || c.Mirror[0] == '-':
		return invalid("A mirror's name must have 1 to %d letters, digits, '.', '_' or '-', and not begin with '-'.",
			maxNameBytes)
	case slices.Contains(parts[first+1:], true):
		return invalid("A change of mirror %s must do one thing only.", c.Mirror)
	case !slices.Contains([]Phase{"", Mirroring, Forwarding, Promoted}, c.Phase):
		return invalid("Mirror %s cannot have the state %.20q.", c.Mirror, c.Phase)
	case repeats(c.Topics, func(t SourceTopic) string { return t.Name }),
		repeats(c.Transitions, func(t Transition) protocol.TopicID { return t.Topic }):
		return invalid("A change of mirror %s names a topic twice.", c.Mirror)
	case slices.ContainsFunc(c.Stops, func(s Stop) bool { return s.Reason == "" }):
		return invalid("Mirror %s cannot stop a partition without a reason.", c.Mirror)
	case c.Create != nil:
		return c.Create.Validate()
	}
	for _, t := range c.Topics {
		if err := t.validate(); err != nil {
			return err
		}
	}
	return nil
}

func repeats[T any, K comparable](list []T, key func(T) K) bool {
	seen := make(map[K]bool, len(list))
	for _, element := range list {
		seen[key(element)] = true
	}
	return len(seen) < len(list)
}

// Validate checks the source and the settings.
func (m *Mirror) Validate() error {
	size := 0
	for name, value := range m.Source.Properties {
		size += len(name) + len(value)
	}
	malformed := func(a string) bool { return a == "" || len(a) > maxAddressBytes || strings.Contains(a, ",") }
	switch brokers := m.Source.Brokers; {
	case len(brokers) == 0 || len(brokers) > maxBrokers || slices.ContainsFunc(brokers, malformed):
		return invalid("A source must have 1 to %d addresses, each a host:port of at most %d bytes.",
			maxBrokers, maxAddressBytes)
	case len(m.Source.Properties) > maxProperties || size > maxPropertyBytes:
		return invalid("A source may have %d client properties, with %d bytes in all, including certificates.",
			maxProperties, maxPropertyBytes)
	case len(m.SourceClusterID) > maxAddressBytes:
		return invalid("The source's cluster id exceeds %d bytes.", maxAddressBytes)
	case m.Settings.BytesPerSecond < 0:
		return invalid("A mirror's throttle cannot be negative.")
	}
	_, err := m.Settings.Selection()
	return err
}

func (t SourceTopic) validate() error {
	switch {
	case protocol.IsInternal(t.Name):
		return invalid("The internal topic %s cannot be mirrored.", t.Name)
	case t.Partitions < 1:
		return invalid("Topic %s cannot be mirrored without partitions.", t.Name)
	}
	for name := range t.Initial {
		if !InitialConfig(name) {
			return invalid("Topic %s cannot take %s from its source.", t.Name, name)
		}
	}
	for name := range t.Configs {
		if !FollowedConfig(name) {
			return invalid("Topic %s cannot take %s from its source.", t.Name, name)
		}
	}
	return nil
}
