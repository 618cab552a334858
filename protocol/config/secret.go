package config

// MayBeSecret reports whether printers of the metadata must hide the value of a dynamic config: it
// is sensitive, or a broker config that is unknown, as Redact judges it.
func MayBeSecret(scope Scope, name string) bool {
	if d := Lookup(scope, name); d != nil {
		return d.Sensitive
	}
	return scope == Broker && redact(map[string]string{name: ""})[name] == Hidden
}
