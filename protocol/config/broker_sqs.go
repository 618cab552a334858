package config

var sqsBrokerRows = []row{
	{"ottla.sqs", String, "auto", ReadOnly, applied, oneOf("auto", "on", "off"),
		"Whether the HTTP address serves the SQS API. With 'auto' it does if the node has TLS, SASL or an authorizer, " +
			"or if the address is a loopback address with a writable console."},
}
