package cluster

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla"
	"ottla/protocol/config"
	"ottla/protocol/listener/certs"
	"ottla/protocol/sasl"
)

func TestAListenerWithoutATrustStoreUsesThatOfTheJVMOptions(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ca.pem")
	t.Setenv("KAFKA_OPTS", "-Djavax.net.ssl.trustStore="+path+" -Djdk.tls.namedGroups=x25519")
	t.Setenv("JAVA_TOOL_OPTIONS", "-Dcom.sun.net.ssl.checkRevocation=true")
	synctest.Test(t, func(t *testing.T) {
		ca, err := certs.NewAuthority("test", time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		issued, err := ca.Issue(certs.Request{Subject: pkix.Name{CommonName: "app"}, Hosts: []string{bubbleHost}})
		if err != nil {
			t.Fatal(err)
		}
		pair, err := issued.TLS()
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, ca.Certificate, 0o600); err != nil {
			t.Fatal(err)
		}
		n := startSASLNode(t, map[string]string{
			"listeners":                   "SASL_PLAINTEXT://" + bubbleHost + ":9092,SSL://" + bubbleHost + ":9093",
			"delegation.token.secret.key": "key", "ssl.client.auth": "required", "ssl.keystore.type": "PEM",
			"ssl.keystore.key": string(issued.Key), "ssl.keystore.certificate.chain": string(issued.Certificate),
		})
		nc, err := n.network.Dial(t.Context(), "tcp", bubbleHost+":9093")
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		stream := tls.Client(nc, &tls.Config{ServerName: bubbleHost, RootCAs: ca.Pool(), Certificates: []tls.Certificate{pair}})
		if user := createToken(&saslConn{Conn: stream, t: t}, "").PrincipalName; user != "CN=app" {
			t.Errorf("the client is %q", user)
		}
		n.expectLog("Java system properties have no effect", "[jdk.tls.namedGroups]")
		n.expectLog("admitting clients", "listener=SSL", path)
		n.expectLog("may be meant for other programs", "[com.sun.net.ssl.checkRevocation]")
	})
}

func TestAListenerWhoseMechanismsAreAllSwitchedOffServesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, map[string]string{
			"sasl.enabled.mechanisms": "GSSAPI,OAUTHBEARER", "sasl.mechanism.inter.broker.protocol": "GSSAPI",
			"listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config": sasl.OAuthBearerModule + " required;",
			"principal.builder.class":                                   "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder",
		})
		n.expectLog("switched off", "mechanism=GSSAPI")
		n.expectLog("switched off", "mechanism=OAUTHBEARER", "unsigned tokens")
		n.expectLog("nobody can log in on this listener")
		c := n.dial()
		if resp := c.handshake(1, sasl.OAuthBearer); resp.ErrorCode != kerr.UnsupportedSaslMechanism.Code ||
			len(resp.SupportedMechanisms) != 0 || c.served() || n.dial().served() {
			t.Errorf("a client was served, or the handshake's answer is wrong: %+v", resp)
		}
	})
}

func TestANodeCannotJoinWithAMechanismThatIsSwitchedOff(t *testing.T) {
	n, err := ottla.Start(t.Context(), ottla.Config{Data: t.TempDir(), Properties: saslProperties("127.0.0.1:0", map[string]string{
		"node.id": "1", "controller.quorum.voters": "1@127.0.0.1:1,2@127.0.0.1:2", "ottla.cluster.secret": "0123456789abcdef",
		"sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
		"listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config": sasl.OAuthBearerModule +
			" required unsecuredLoginStringClaim_sub=node;",
	})})
	if err == nil {
		closeNode(t, n)
	}
	if err == nil || !strings.Contains(err.Error(), "OAUTHBEARER, which is switched off") {
		t.Errorf("got %v", err)
	}
}

func TestEveryOAuthSettingThatANodeDoesNotUseIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		properties := map[string]string{"sasl.enabled.mechanisms": sasl.ScramSHA512}
		for _, d := range config.All(config.Broker) {
			if !strings.HasPrefix(d.Name, "sasl.oauthbearer.") && !strings.HasPrefix(d.Name, "sasl.login.") {
				continue
			}
			value := d.Default
			if value == "" {
				value = "1"
			}
			properties["listener.name.sasl_plaintext.oauthbearer."+d.Name] = value
			if d.Type != config.Class { // the node's own login reads the login classes
				properties[d.Name], properties["listener.name.sasl_plaintext."+d.Name] = value, value
			}
		}
		n := startSASLNode(t, properties)
		named := map[string]bool{"sasl.enabled.mechanisms": true}
		for line := range strings.Lines(n.log.String()) {
			for _, word := range strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(` "[]`, r) }) {
				named[word] = named[word] || strings.Contains(line, "no effect")
			}
		}
		for name := range properties {
			if !named[name] {
				t.Errorf("the log does not say that %s has no effect", name)
			}
		}
	})
}
