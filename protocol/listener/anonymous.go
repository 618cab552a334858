package listener

import "strings"

// AdmitsAnonymous reports whether a client needs neither a login nor a certificate on the route.
func (r Route) AdmitsAnonymous(properties map[string]string) bool {
	clientAuth, _ := r.Lookup(properties)("ssl.client.auth")
	return !r.Protocol.SASL() && (!r.Protocol.TLS() || !strings.EqualFold(strings.TrimSpace(clientAuth), "required"))
}
