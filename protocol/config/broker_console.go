package config

var consoleRows = []row{
	{"ottla.console", String, "auto", ReadOnly, applied, oneOf("auto", "on", "off"),
		"Whether the HTTP address serves the web console. With 'auto' it does if the node has TLS, SASL or an " +
			"authorizer, or if the address is a loopback address. Without security, 'on' gives everyone who can " +
			"reach the address full control of the cluster."},
	{"ottla.console.read.only", Boolean, "false", ReadOnly, applied, nil,
		"Makes this node's console refuse every change, whatever the user's ACLs allow."},
	{"ottla.console.hosts", List, "", ReadOnly, applied, nil,
		"Further host names under which the console and the HTTP routes without a login answer, such as " +
			"kafka.example.com, *.example.com or * for all. IP addresses, localhost, the machine's name and the " +
			"advertised hosts are always accepted."},
	{"ottla.console.registry.url", Password, null, ReadOnly, applied, nil,
		"The URL of an external schema registry that the console uses instead of the cluster's. USER:PASSWORD@ " +
			"before the host logs in. The cluster's ACLs decide what each user may do there."},
	{"ottla.console.registry.token", Password, null, ReadOnly, applied, nil,
		"A bearer token for the registry at ottla.console.registry.url."},
	{"ottla.console.registry.ca.location", String, null, ReadOnly, applied, nil,
		"A PEM file with the certificate authorities to trust for ottla.console.registry.url, instead of the system's."},
	{"ottla.console.oidc.issuer", String, "", ReadOnly, applied, nil,
		"The issuer URL of an OpenID Connect provider, with which people log in to the console."},
	{"ottla.console.oidc.client.id", String, "", ReadOnly, applied, nil,
		"The console's client id at that provider."},
	{"ottla.console.oidc.client.secret", Password, null, ReadOnly, applied, nil,
		"The console's secret at that provider. A public client has none."},
	{"ottla.console.session.ms", Long, "28800000", ReadOnly, applied, atLeast(1000),
		"How long a login to the console lasts. Milliseconds."},
}
