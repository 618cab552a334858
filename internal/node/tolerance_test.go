package node

import (
	"strings"
	"testing"

	"ottla/protocol/config"
)

func TestMisspeltSettingStopsTheStartOnlyIfItWeakensTheNode(t *testing.T) {
	const (
		ports    = "listeners=PLAINTEXT://:9092,OUT://:9094,CONTROLLER://:9093 | "
		withTLS  = ports + "listener.security.protocol.map=OUT:SSL,CONTROLLER:PLAINTEXT | "
		withSASL = ports + "listener.security.protocol.map=OUT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT | " +
			"sasl.enabled.mechanisms=PLAIN | "
		withKrb  = withSASL + "listener.name.out.sasl.enabled.mechanisms=GSSAPI | "
		withACLs = "authorizer.class.name=" + config.StandardAuthorizer + " | "
	)
	for lines, refused := range map[string]bool{
		withTLS + "ssl.enabled.mechanisms=PLAIN,SSL":                                             false,
		withSASL + "ssl.enabled.mechanisms=SCRAM-SHA-256":                                        false,
		withSASL + "ssl.client.auht=required":                                                    false,
		withSASL + "listener.name.gone.plain.sasl.jaas.config=x":                                 false,
		withSASL + "listener.name.out.scram-sha256.sasl.jaas.config=x":                           false,
		withSASL + "sasl.kerberos.service.names=kafka":                                           false,
		withSASL + "sasl.kerberos.principal.to.local.rule=RULE:[1:$1]":                           false,
		withKrb + "sasl.kerberos.principal.to.local.rule=RULE:[1:$1]":                            true,
		withTLS + "ssl.client.auht=none":                                                         false,
		withTLS + "ssl.client.auht=required | ssl.client.auth=required":                          false,
		withTLS + "ssl.keystore.passwords=x":                                                     false,
		withTLS + "ssl.endpoint.identification.algoritm=":                                        false,
		withTLS + "listener.name.plaintext.ssl.client.auht=required":                             false,
		withTLS + "listeners.security.protocol.map=OUT:SSL":                                      false,
		withACLs + "super.user=User:admin":                                                       false,
		withACLs + "allow.everyone.if.no.acls.found=true":                                        false,
		withTLS + "ssl.client.auht=required":                                                     true,
		withTLS + "ssl.client.auht=required | ssl.client.auth=requested":                         true,
		withTLS + "listener.name.external.ssl.client.auth=required":                              true,
		withTLS + "ssl.truststore.locaton=/ca":                                                   true,
		withTLS + "ssl.enabled.protocol=TLSv1.3":                                                 true,
		withTLS + "listeners.security.protocol.map=OUT:SASL_SSL":                                 true,
		withTLS + "inter.broker.listener.names=OUT":                                              true,
		withTLS + "principal.builder.clas=example.ByAddress":                                     true,
		withSASL + "listener.name.ot.sasl.enabled.mechanisms=SCRAM-SHA-512":                      true,
		withTLS + "ssl.truststore.location=/all | listener.name.out.ssl.truststore.locaton=/ca":  true,
		withACLs + "allow.everyone.if.no.acl.found=true | allow.everyone.if.no.acls.found=false": true,
	} {
		_, log, err := resolveLogged(Config{Properties: withLines(t, baseProperties, lines)})
		if (err != nil) != refused || !refused && !strings.Contains(log, "is misspelt and has no effect") {
			t.Errorf("%s: got %v, want refused: %t\n%s", lines, err, refused, log)
		}
	}
}

func TestUnresolvedReferenceInAnIdleSettingDoesNotStopASecuredNode(t *testing.T) {
	for _, name := range []string{"confluent.license", "sasl.jaas.config", "ssl.protocol"} {
		lines := "listeners=SSL://:9092 | " + name + "=${env:UNSET}"
		_, log, err := resolveLogged(Config{Properties: withLines(t, "", lines)})
		if err != nil || !strings.Contains(log, name+": cannot resolve") {
			t.Errorf("%s: %v\n%s", name, err, log)
		}
	}
}

func TestOverriddenSecretIsNamedButNotShown(t *testing.T) {
	const inFile = "hunter2 of the file"
	for secret, warned := range map[string]bool{"": false, inFile: false, "hunter2 of the shell": true} {
		_, log, err := resolveLogged(Config{Secret: secret, Properties: map[string]string{secretKey: inFile}})
		if err != nil || strings.Contains(log, secretKey) != warned || strings.Contains(log, "hunter2") {
			t.Errorf("%q: %v\n%s", secret, err, log)
		}
	}
}

func TestVotersOnOtherLoopbackAddressesAreOtherNodes(t *testing.T) {
	s, _, err := resolveLogged(Config{Properties: withLines(t, baseProperties,
		"listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093 | "+
			"controller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.2:9093,3@127.0.0.3:9093")})
	if err != nil {
		t.Fatal(err)
	}
	if len(s.Join) != 3 || s.BootstrapExpect != 3 {
		t.Errorf("the node joins %q and bootstraps with %d nodes", s.Join, s.BootstrapExpect)
	}
}
