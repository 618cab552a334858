package config

// MayBeSecret reports whether printers of the metadata must hide the value of a dynamic config: it
// is a broker config that is sensitive or unknown, as Redact judges it.
func MayBeSecret(scope Scope, name string) bool {
	return scope == Broker && Redact(map[string]string{name: ""})[name] == Hidden
}
