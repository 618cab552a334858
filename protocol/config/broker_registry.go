package config

var registryRows = []row{
	{"ottla.registry", String, "auto", ReadOnly, applied, oneOf("auto", "on", "off"),
		"Whether the HTTP address serves the schema registry under /registry/. With 'auto' it does if the node has " +
			"TLS, SASL, an authorizer or ottla.registry.address, or if the address is a loopback address with a " +
			"writable console. 'off' also refuses the registry requests of the ottla commands and the console."},
	{"ottla.registry.address", String, "", ReadOnly, applied, nil,
		"A further HOST:PORT that serves the schema registry at its root, such as :8081. Without security, everyone " +
			"who can reach it can change all schemas."},
	{"ottla.registry.max.bytes", Long, "536870912", ClusterWide, applied, atLeast(0),
		"The memory for schemas and their settings on the registry's coordinator, beyond which it refuses new ones. " +
			"Under a memory limit the default is at most an eighth of it."},
	{"ottla.registry.cache.bytes", Long, "33554432", ReadOnly, applied, atLeast(1 << 20),
		"The memory for the schemas that a node's registry has parsed or fetched. Record checks at level 'full' " +
			"may keep as much again. Under a memory limit the default is at most a 32nd of it."},
}
