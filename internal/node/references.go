package node

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"

	"ottla/protocol/config"
)

// resolveReferences replaces ${file:...} and ${env:...} in the properties, and normalizes them.
func (s *settings) resolveReferences() (err error) {
	s.references = config.ResolveReferences(s.Properties, config.Sources{ReadFile: os.ReadFile, LookupEnv: os.LookupEnv})
	if s.Properties, err = config.Normalize(s.references.Properties); err != nil {
		return err
	}
	if err := s.unresolved(func(name string) bool { return !mayBeDormant(name) }); err != nil {
		return err
	}
	return s.references.Invalid(s.Properties)
}

// mayBeDormant reports whether a property has no effect on a node without security.
func mayBeDormant(name string) bool {
	d := config.Lookup(config.Broker, name)
	return d == nil || !d.Applied || d.Internal ||
		strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.")
}

// unresolved joins the errors of the references that could not be resolved in the selected properties.
func (s *settings) unresolved(selected func(name string) bool) error {
	var failed []error
	for _, name := range slices.Sorted(maps.Keys(s.references.Failed)) {
		if selected(name) {
			failed = append(failed, s.references.Failed[name])
		}
	}
	return errors.Join(failed...)
}
