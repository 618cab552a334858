//go:build keycloak

package keycloak

import (
	"strings"
	"testing"
	"time"

	"ottla/integration/process"
	"ottla/protocol/config"
	"ottla/protocol/sasl"
)

// patience turns a hang into a failure.
const patience = 2 * time.Minute

// site is Keycloak and a node that trusts it. The team payments owns the prefix "pay.".
type site struct {
	provider
	cluster    *process.Cluster
	consoleURL string
}

func TestKeycloak(t *testing.T) {
	s := startSite(t)
	t.Run("console", s.testConsole)
	t.Run("java", s.testJavaClient)
	t.Run("librdkafka", s.testLibrdkafka)
	t.Run("tools", s.testTools)
}

func startSite(t *testing.T) *site {
	c := process.NewCluster(t, 1, process.Options{
		Patience: patience, HTTP: true, OwnListeners: true,
		Env: []string{"HOME=" + t.TempDir(), "OTTLA_CLIENT_MECHANISM=PLAIN", "OTTLA_CLIENT_USER=admin",
			"OTTLA_CLIENT_PASSWORD=admin-password"},
	})
	node := c.Nodes[0]
	node.EndsWithParent = true
	// For a browser, localhost and Keycloak's 127.0.0.1 are different sites.
	s := &site{cluster: c, consoleURL: "http://" + strings.Replace(node.HTTP, "127.0.0.1", "localhost", 1)}
	s.provider = startKeycloak(t, c.FreeAddress(), s.consoleURL)
	c.Start(node, process.Set(
		"listeners=SASL_PLAINTEXT://"+node.Address, "inter.broker.listener.name=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,OAUTHBEARER", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+sasl.PlainModule+
			` required username="admin" password="admin-password" user_admin="admin-password";`,
		config.AuthorizerClass+"="+config.StandardAuthorizer, config.SuperUsers+"=User:admin",
		"sasl.oauthbearer.jwks.endpoint.url="+s.issuer+"/protocol/openid-connect/certs",
		"sasl.oauthbearer.expected.issuer="+s.issuer, "sasl.oauthbearer.expected.audience=kafka",
		"sasl.oauthbearer.sub.claim.name=preferred_username",
		"ottla.console.oidc.issuer="+s.issuer, "ottla.console.oidc.client.id=console",
		"ottla.console.oidc.client.secret=console-secret",
		"group.initial.rebalance.delay.ms=0",
	)...)
	c.AwaitReady(node)
	c.Ottla("team", "create", "payments", "--prefix", "pay.", "--owner", "Group:payments")
	for _, topic := range []string{"pay.java", "pay.librdkafka", "hr.salaries"} {
		c.Ottla("topic", "create", topic)
	}
	return s
}

// eventually repeats check until it returns nil.
func eventually(t *testing.T, limit time.Duration, check func() error) {
	t.Helper()
	deadline := time.After(limit)
	for err := check(); err != nil; err = check() {
		select {
		case <-deadline:
			t.Fatal(err)
		case <-time.After(500 * time.Millisecond):
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
