package config

import "strings"

// The metadata may hold values that this build would refuse: a controller of an earlier release stores
// any text under a name that it does not know, and a later one may accept more. Values treats them as
// not set, so the next layer decides.

// accepts is Validate without its message. It allocates nothing for a valid number or boolean.
func (d *Definition) accepts(value string) bool {
	if d.Type != Password {
		value = strings.TrimSpace(value)
	}
	return d.parse(value) == nil && (d.check == nil || d.check(value) == nil)
}

// get returns the layer's value of a broker config, unless it is invalid, or is a dynamic value of an
// internal config that is read-only. Only an internal config can have an invalid static value.
func (l layer) get(name string) (string, bool) {
	value, ok := l.values[name]
	if !ok {
		return "", false
	}
	switch d := Lookup(Broker, name); {
	case d == nil, l.source == StaticBroker && !d.Internal:
	case !d.accepts(value), l.source != StaticBroker && d.Internal && d.Mode == ReadOnly:
		return "", false
	}
	return value, true
}

// override returns the value that the topic, group or subscription has for d, unless it is invalid.
func (v Values) override(d *Definition) (string, bool) {
	value, ok := v.Override[d.Name]
	if !ok || !d.accepts(value) {
		return "", false
	}
	return value, true
}

// IsInvalid reports whether Values ignores a stored value of a config that this build knows.
func IsInvalid(scope Scope, name, value string) bool {
	d := Lookup(scope, name)
	return d != nil && !d.accepts(value)
}
