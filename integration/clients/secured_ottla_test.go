//go:build clients

package clients

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/integration/process"
)

// This file has the cases of TestSecuredBrokersSayTheSame that Apache Kafka has no counterpart for.

func runOttla(t *testing.T, args ...string) string {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	return run(exec.CommandContext(ctx, process.Binary, args...), "")
}

func mustRunOttla(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), process.Binary, args...).CombinedOutput(); err != nil {
		t.Fatalf("ottla %s: %v\n%s", args, err, out)
	}
}

// unusedPortPair returns an address whose next port is free too.
func unusedPortPair(t *testing.T) string {
	address, err := process.FreePair()
	need(t, err)
	return strings.Replace(address, "127.0.0.1", "localhost", 1)
}

func (p *securedPair) kafkaToolsUseGeneratedFile(t *testing.T) {
	dir, address := filepath.Join(t.TempDir(), "security"), unusedPortPair(t)
	mustRunOttla(t, "security", "init", "--nodes", address, "--dir", dir)
	b := oneOfOttla(&process.Node{
		Data: t.TempDir(), Address: address, OwnListeners: true,
		Args: []string{"--config", filepath.Join(dir, "node-1", "server.properties")},
	})
	b.restart(t)
	defer b.stop(t)
	login := []string{"--bootstrap-server", address, "--command-config", filepath.Join(dir, "admin.properties")}
	for _, c := range []struct{ tool, args, want string }{
		{topics, "--create --topic orders", "Created topic orders.\n"},
		{topics, "--list", "orders\n"},
		{configs, "--user admin --describe", "SCRAM credential configs for user-principal 'admin'"},
	} {
		if got := p.runJava(t, c.tool, append(strings.Fields(c.args), login...)...); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s %s: got %q, want %q", c.tool, c.args, got, c.want)
		}
	}
}

// Each user sees only the topic of its own name, which shows as whom the command has logged in.
func (p *securedPair) commandsUseJavaFiles(t *testing.T) {
	b, dir := p.own, t.TempDir()
	legacy := p.java(b, passwordLogin("SASL_SSL", "OAUTHBEARER", "legacy"))
	delete(legacy, "sasl.oauthbearer.client.credentials.client.id")
	delete(legacy, "sasl.oauthbearer.client.credentials.client.secret")
	legacy["sasl.jaas.config"] = strings.Replace(legacy["sasl.jaas.config"], ";",
		` clientId="legacy" clientSecret="legacy-secret" scope="kafka";`, 1)
	files := map[string]map[string]string{
		"certified": p.java(b, credentials{listener: "SSL"}),
		"service":   p.java(b, passwordLogin("SASL_SSL", "OAUTHBEARER", "service")),
		"legacy":    legacy,
	}
	for user := range files {
		_, err := b.admin.CreateTopic(t.Context(), 1, 1, nil, "seen-by-"+user)
		need(t, err)
		b.allow(t, kadm.NewACLs().Allow("User:"+user).Topics("seen-by-"+user), kadm.OpDescribe)
	}
	for user, properties := range files {
		got := runOttla(t, "topic", "list", "--command-config", writeClientFile(t, dir, user, properties))
		if !strings.Contains(got, "seen-by-"+user) || strings.Count(got, "seen-by-") != 1 || strings.Contains(got, "\nexit ") {
			t.Errorf("%s lists:\n%s", user, got)
		}
	}
	for want, c := range map[string]credentials{
		"HTTP status 401":          {listener: "SASL_SSL", mechanism: "OAUTHBEARER", user: "service", password: "mistyped"},
		"rejected the credentials": passwordLogin("SASL_SSL", "OAUTHBEARER", stranger),
	} {
		got := runOttla(t, "topic", "list", "--command-config", writeClientFile(t, dir, "wrong", p.java(b, c)))
		if !strings.HasPrefix(got, "ottla: cannot log in") || !strings.Contains(got, want) || strings.Contains(got, c.password) {
			t.Errorf("got %q, want a failed login with %q", got, want)
		}
	}
}

// The subscription and the Java client's series are those of the manual's example.
func (p *securedPair) pushedMetricsAreExported(t *testing.T) {
	page, err := os.ReadFile("../../docs/operate/monitoring.md")
	need(t, err)
	example := regexp.MustCompile(`(?s)ottla config set (\S+) (metrics=\S+).*\n(kafka_client_\w+)\{`).FindStringSubmatch(string(page))
	if example == nil {
		t.Fatal("the page has no example")
	}
	b, dir := p.own, t.TempDir()
	admin := writeClientFile(t, dir, "admin", p.java(b, passwordLogin("SASL_SSL", "PLAIN", "admin")))
	mustRunOttla(t, "config", "set", example[1], example[2], "interval.ms=100", "--command-config", admin)
	c := passwordLogin("SASL_SSL", "PLAIN", "plain")
	for _, name := range []string{"billing", "shipping"} {
		_, err := b.admin.CreateTopic(t.Context(), 1, 1, nil, name)
		need(t, err)
		b.allow(t, kadm.NewACLs().Allow("User:plain").Topics(name), kadm.OpWrite)
	}
	java, python := writeClientFile(t, dir, "billing", p.java(b, c)), writeClientFile(t, dir, "shipping", p.librdkafka(b, c))

	// A producer sends three records, and stays until its file is removed.
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var producers sync.WaitGroup
	defer producers.Wait()
	defer func() { need(t, os.RemoveAll(dir)) }()
	producers.Go(func() { defer cancel(); t.Log(p.runJava(t, "Secured", "stay", java)) })
	producers.Go(func() { defer cancel(); t.Log(p.runPython(t, "stay", python)) })

	const labels = `\{client_id="%s",client_instance_id="[\w-]{22}",%sprincipal="User:plain"%s\} `
	for _, series := range []string{
		example[3] + fmt.Sprintf(labels, "billing", "", "") + "3",
		"kafka_client_producer_topic_record_send_total" + fmt.Sprintf(labels, "billing", "", `,topic="billing"`) + "3",
		// librdkafka does not count the connections that it had before the subscription.
		"kafka_client_producer_connection_creation_total" + fmt.Sprintf(labels, "shipping", "", "") + `\d+`,
		"kafka_client_producer_node_request_latency_max" + fmt.Sprintf(labels, "shipping", `node_id="1",`, "") + `\S+`,
	} {
		wanted, tick := regexp.MustCompile("(?m)^"+series+"$"), time.Tick(100*time.Millisecond)
		for text := b.scrape(t); !wanted.MatchString(text); text = b.scrape(t) {
			select {
			case <-tick:
			case <-ctx.Done():
				t.Fatalf("no series matches %s:\n%s", series, regexp.MustCompile(`(?m)^[^k].*\n`).ReplaceAllString(text, ""))
			}
		}
	}
	if strings.Contains(b.Said(), "interval.ms has no effect") {
		t.Error("the node warns that the subscription has no effect")
	}
}

func (b *securedBroker) scrape(t *testing.T) string {
	resp, err := http.Get("http://" + b.http + "/metrics")
	need(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	need(t, err)
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("/metrics: %s\n%s", resp.Status, text)
	}
	return string(text)
}
