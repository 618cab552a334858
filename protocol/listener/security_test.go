package listener

import (
	"testing"

	"ottla/protocol/config"
)

func TestSettingsThatProtectNothingInKafkaPass(t *testing.T) {
	err := CheckPlugins(map[string]string{
		"listeners":                                   "SSL://:9092",
		"listener.security.protocol.map":              "SSL:PLAINTEXT,PLAINTEXT:SSL,SASL_SSL:SASL_SSL",
		"authorizer.class.name":                       "",
		"super.users":                                 "User:admin",
		"ssl.client.auth":                             "required",
		"ssl.keystore.location":                       "/etc/kafka/keystore.jks",
		"listener.name.ssl.sasl.enabled.mechanisms":   "PLAIN",
		"listener.name.other.principal.builder.class": "example.ByAddress",
		"principal.builder.class":                     config.Lookup(config.Broker, principalBuilderKey).Default,
	})
	if err != nil {
		t.Error(err)
	}
}
