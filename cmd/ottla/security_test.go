package main

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ottla"
	"ottla/protocol/config"
)

// securedBroker is a node that runs with the files of `ottla security init`.
type securedBroker struct {
	t            *testing.T
	dir, address string
}

// adjacentListeners opens two consecutive ports, as a generated configuration needs. They are no ephemeral ports,
// because Linux gives every other one of those to outgoing connections, which keep it for a minute after they close.
func adjacentListeners(t *testing.T) (port int, byPort map[string]net.Listener) {
	for range 100 {
		port = 4000 + 2*rand.IntN(2000)
		first, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			continue
		}
		t.Cleanup(func() { first.Close() })
		if second, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port+1)); err == nil {
			t.Cleanup(func() { second.Close() })
			return port, map[string]net.Listener{first.Addr().String(): first, second.Addr().String(): second}
		}
	}
	t.Fatal("no two consecutive ports are free")
	return 0, nil
}

func startSecuredBroker(t *testing.T) securedBroker { return startSecuredBrokerWith(t, nil) }

func startSecuredBrokerWith(t *testing.T, overrides map[string]string) securedBroker {
	b, _ := startSecuredNode(t, overrides, "")
	return b
}

// startSecuredNode also serves HTTP, unless httpAddress is empty.
func startSecuredNode(t *testing.T, overrides map[string]string, httpAddress string) (securedBroker, *ottla.Node) {
	port, listeners := adjacentListeners(t)
	b := securedBroker{t, filepath.Join(t.TempDir(), "security"), fmt.Sprint("127.0.0.1:", port)}
	b.must("security", "init", "--dir", b.dir, "--nodes", b.address)
	file, err := os.Open(filepath.Join(b.dir, "node-1", "server.properties"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	properties, err := config.ParseProperties(file)
	if err != nil {
		t.Fatal(err)
	}
	properties["connection.failed.authentication.delay.ms"] = "0"
	maps.Copy(properties, overrides)
	n, err := ottla.Start(t.Context(), ottla.Config{
		Data: t.TempDir(), HTTP: httpAddress, Properties: properties, Logger: slog.New(slog.DiscardHandler),
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return listeners[address], nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return b, n
}

func (b securedBroker) must(args ...string) string {
	b.t.Helper()
	out, err := run(b.t.Context(), strings.NewReader("hello\n"), args...)
	if err != nil {
		b.t.Fatalf("%v: %v", args, err)
	}
	return out
}

func (b securedBroker) fails(want string, args ...string) {
	b.t.Helper()
	if _, err := run(b.t.Context(), strings.NewReader("hello\n"), args...); err == nil || !strings.Contains(err.Error(), want) {
		b.t.Errorf("%v: %v, want %q", args, err, want)
	}
}

// admin runs a command line as the first user, and returns its output with single blanks.
func (b securedBroker) admin(line string) string {
	b.t.Helper()
	return strings.Join(strings.Fields(b.must(b.asAdmin(line)...)), " ")
}

func (b securedBroker) asAdmin(line string) []string {
	return append(strings.Fields(line), "--command-config", filepath.Join(b.dir, "admin.properties"))
}

func (b securedBroker) as(user, password, line string) []string {
	file := filepath.Join(b.t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("\ufeff"+password+"\r\n"), 0o600); err != nil {
		b.t.Fatal(err)
	}
	return append(strings.Fields(line), "-b", b.address, "--tls-ca", filepath.Join(b.dir, "ca.pem"),
		"--sasl-user", user, "--sasl-password-file", file)
}

func TestAUserOfASecuredClusterCanDoWhatACLsAllow(t *testing.T) {
	b := startSecuredBroker(t)
	b.admin("topic create orders")
	password, _, _ := strings.Cut(b.admin("user create alice"), " ")
	b.fails("it exists", b.asAdmin("user create alice")...)
	b.fails("TOPIC_AUTHORIZATION_FAILED", b.as("alice", password, "produce orders")...)
	b.admin("acl allow alice read,write topic/ord*")
	b.must(b.as("alice", password, "produce orders --sasl-mechanism scram-sha-256")...)
	if out := b.must(b.as("alice", password, "consume orders --exit-at-end")...); out != "hello\n" {
		t.Errorf("consumed %q", out)
	}
	b.fails("no ACL allows you that on the cluster", b.as("alice", password, "acl allow alice all cluster")...)
	b.fails("no ACL allows you that on the cluster", b.as("alice", password, "user list")...)

	const header = "PRINCIPAL PERMISSION OPERATION RESOURCE HOST "
	b.admin("acl deny alice write topic/orders")
	b.admin("acl delete alice read topic/ord*")
	want := header + "User:alice allow write topic/ord* * User:alice deny write topic/orders *"
	if got := b.admin("acl list --resource topic/orders"); got != want {
		t.Errorf("listed %q", got)
	}
	b.fails("it does not exist", b.asAdmin("acl delete alice write topic/orders")...)

	b.admin("user set-password alice --password-file -")
	for _, mechanism := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
		b.fails("rejected the credentials", b.as("alice", password, "topic list --sasl-mechanism "+mechanism)...)
		b.must(b.as("alice", "hello", "topic list --sasl-mechanism "+mechanism)...)
	}
	b.admin("user delete alice")
	if got := b.admin("user list"); strings.Contains(got, "alice") || !strings.Contains(got, "admin SCRAM-SHA-512") {
		t.Errorf("listed %q", got)
	}
	b.fails("does not exist", b.asAdmin("user delete alice")...)
}

func TestCommandsSayWhyTheyCannotConnect(t *testing.T) {
	b := startSecuredBroker(t)
	ca := filepath.Join(b.dir, "ca.pem")
	for _, command := range []string{"topic list", "cluster health"} {
		line := append(strings.Fields(command), "-b", b.address)
		b.fails("needs TLS or a login", line...)
		b.fails("needs TLS or a login", append(line, "--tls-ca", ca)...)
		b.fails("TLS handshake failed", append(line, "--tls")...)
		b.fails("rejected the credentials", b.as("admin", "wrong", command)...)
		b.fails("another --sasl-mechanism", b.as("admin", "x", command+" --sasl-mechanism PLAIN")...)
	}
	b.fails("GSSAPI is not supported", b.as("admin", "x", "topic list --sasl-mechanism GSSAPI")...)
	t.Setenv("OTTLA_CLIENT_CONFIG", filepath.Join(b.dir, "admin.properties"))
	b.must("cluster", "health", "--check")
	t.Setenv("OTTLA_CLIENT_PASSWORD", "wrong")
	b.fails("rejected the credentials", "topic", "list")
}

func TestQuotasAreSetListedAndUnset(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "quota", "set", "user=CN=a,O=b,client-id", "producer_byte_rate=10MB", "consumer_byte_rate=5")
	b.ottla(t, "", "quota", "unset", "user=CN=a,O=b,client-id", "consumer_byte_rate")
	got := strings.Join(strings.Fields(b.ottla(t, "", "quota", "list")), " ")
	if got != "ENTITY QUOTA VALUE user=CN=a,O=b,client-id producer_byte_rate 10000000" {
		t.Errorf("listed %q", got)
	}
	fails := securedBroker{t: t}.fails
	fails("invalid entity", "quota", "set", "user=a,clientid=b", "producer_byte_rate=1", "-b", b.address)
	fails("use QUOTA=NUMBER", "quota", "set", "user", "producer_byte_rate=10XB", "-b", b.address)
	fails("INVALID_REQUEST", "quota", "set", "user", "speed=1", "-b", b.address)
	fails("the cluster has no authorizer", "acl", "list", "-b", b.address)
	fails("only at the end", "acl", "allow", "a", "read", "topic/*.x", "-b", b.address)
	fails("unknown operation", "acl", "allow", "a", "any", "topic/x", "-b", b.address)
}

func TestInitSuggestsTheHTTPPortsOfTheManual(t *testing.T) {
	out := securedBroker{t: t}.must("security", "init", "--dir", filepath.Join(t.TempDir(), "security"),
		"--nodes", "localhost:9092,localhost:9192,localhost:9292")
	for _, port := range []string{"9080", "9180", "9280"} {
		if !strings.Contains(out, "--http 127.0.0.1:"+port) {
			t.Errorf("no node gets port %s:\n%s", port, out)
		}
	}
}
