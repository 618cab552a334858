//go:build keycloak

package keycloak

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ottla/integration/kafka"
	"ottla/integration/process"
	"ottla/internal/base/jvm"
	"ottla/protocol/sasl"
)

// access is a client's run: it writes to a topic in a transaction, and reads the topic in a group.
type access struct {
	group                           string // in Keycloak; its client is GROUP-app
	topic, consumerGroup, txnID     string
	javaException, librdkafkaDenial string // empty if the run succeeds
}

func accesses(topic string) []access {
	return []access{
		{"payments", topic, topic, topic, "", ""},
		{"payments", "hr.salaries", topic, topic, "TopicAuthorizationException", "TOPIC_AUTHORIZATION_FAILED"},
		{"payments", topic, "hr.readers", topic, "GroupAuthorizationException", "GROUP_AUTHORIZATION_FAILED"},
		{"payments", topic, topic, "hr.writer", "TransactionalIdAuthorizationException", txnDenied},
		{"search", topic, topic, topic, "TransactionalIdAuthorizationException", txnDenied},
	}
}

const txnDenied = "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"

func (s *site) testJavaClient(t *testing.T) {
	java := startJava(t, s.tokenURL)
	for _, a := range accesses("pay.java") {
		settings := s.oauthSettings(t, s.tokenURL,
			"sasl.oauthbearer.client.credentials.client.id="+a.group+"-app",
			"sasl.oauthbearer.client.credentials.client.secret="+a.group+"-secret")
		expect(t, java, cmp.Or(a.javaException, "from Java"), "Client", settings, a.topic, a.consumerGroup, a.txnID)
	}
}

func (s *site) testLibrdkafka(t *testing.T) {
	python, err := kafka.Python(t.Context())
	must(t, err)
	for _, a := range accesses("pay.librdkafka") {
		cmd := exec.CommandContext(patient(t), python, "testdata/client.py", s.cluster.Brokers(), s.tokenURL,
			a.group+"-app", a.group+"-secret", a.topic, a.consumerGroup, a.txnID)
		r := process.Run(cmd)
		if r.Err != nil || strings.TrimSpace(r.Stdout) != cmp.Or(a.librdkafkaDenial, "from librdkafka") {
			t.Errorf("%+v: %s", a, r)
		}
	}
}

// testTools has the person who uses the console do an owner's work, with an access token in a file.
func (s *site) testTools(t *testing.T) {
	tokenURL := "file:" + writeFile(t, s.token(t, "company", "cli", "alice"))
	java, owner := startJava(t, tokenURL), s.oauthSettings(t, tokenURL)
	application := s.settings(t, "sasl.mechanism=SCRAM-SHA-256",
		"sasl.jaas.config="+sasl.ScramModule+` required username="pay.billing" password="billing-password";`)
	const (
		topics, acls = "org.apache.kafka.tools.TopicCommand", "org.apache.kafka.tools.AclCommand"
		configs      = "org.apache.kafka.tools.ConfigCommand"
		setPassword  = "--alter --add-config SCRAM-SHA-256=[password=billing-password] --entity-type users --entity-name "
		allowToRead  = "--add --allow-principal User:pay.billing --operation Read --topic "
	)
	for _, step := range []struct{ login, tool, args, want string }{
		{owner, topics, "--create --topic pay.invoices", "Created topic pay.invoices"},
		{owner, topics, "--alter --topic pay.invoices --partitions 5", ""},
		{owner, configs, "--alter --topic pay.invoices --add-config retention.ms=86400000", "Completed updating"},
		{owner, topics, "--describe --topic pay.invoices", "PartitionCount: 5"},
		{owner, topics, "--create --topic hr.invoices", "TopicAuthorizationException"},

		{owner, configs, setPassword + "pay.billing", "Completed updating"},
		{owner, configs, "--describe --entity-type users --entity-name pay.billing", "SCRAM-SHA-256=iterations"},
		{owner, configs, setPassword + "hr.billing", "AuthorizationException"},

		{owner, acls, allowToRead + "pay.invoices", "Adding ACLs"},
		{owner, acls, "--list --topic pay.invoices", "principal=User:pay.billing"},
		{owner, acls, allowToRead + "hr.salaries", "AuthorizationException"},
		{application, topics, "--list", "pay.invoices"},
		{application, topics, "--delete --topic pay.invoices", "TopicAuthorizationException"},

		{owner, acls, "--remove --force --allow-principal User:pay.billing --operation Read --topic pay.invoices", ""},
		{owner, configs, "--alter --delete-config SCRAM-SHA-256 --entity-type users --entity-name pay.billing", "Completed"},
		{owner, topics, "--delete --topic pay.invoices", ""},
	} {
		args := append(strings.Fields(step.args), "--bootstrap-server", s.cluster.Brokers(), "--command-config", step.login)
		expect(t, java, step.want, step.tool, args...)
	}
}

// startJava returns a JVM for Kafka's tools and Client.java, which may get their tokens from tokenURL.
func startJava(t *testing.T, tokenURL string) *kafka.Toolbox {
	libs, err := kafka.Fetch(t.Context())
	must(t, err)
	java := &kafka.Toolbox{Libs: libs, Classes: t.TempDir()}
	must(t, libs.Compile(t.Context(), java.Classes, kafka.ToolboxSource, "testdata/Client.java"))
	t.Setenv("JDK_JAVA_OPTIONS", "-D"+jvm.AllowedURLs+"="+tokenURL)
	t.Cleanup(java.Close)
	return java
}

// expect runs a class that must print a text. It must fail exactly if that text names an exception.
func expect(t *testing.T, java *kafka.Toolbox, want, class string, args ...string) {
	t.Helper()
	said, code, err := java.Run(patient(t), "", class, args)
	must(t, err)
	if (code != 0) != strings.HasSuffix(want, "Exception") || !strings.Contains(string(said), want) {
		t.Errorf("%s %q: want %q, got exit code %d\n%s", class, args, want, code, said)
	}
}

// settings returns the path of a properties file for Java clients.
func (s *site) settings(t *testing.T, lines ...string) string {
	lines = append(lines, "bootstrap.servers="+s.cluster.Brokers(), "security.protocol=SASL_PLAINTEXT")
	return writeFile(t, strings.Join(lines, "\n"))
}

func (s *site) oauthSettings(t *testing.T, tokenURL string, lines ...string) string {
	return s.settings(t, append(lines,
		"sasl.mechanism=OAUTHBEARER", "sasl.jaas.config="+sasl.OAuthBearerModule+" required;",
		"sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
		"sasl.oauthbearer.token.endpoint.url="+tokenURL)...)
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}
