//go:build clients

package clients

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/integration/access"
	"ottla/integration/kafka"
	"ottla/integration/process"
)

// Apache Kafka and ottla get the same settings, ACLs and requests. At the end ottla imports Kafka.
func TestACLsWorkAsOnKafka(t *testing.T) {
	libs := kafkaLibs(t)
	peer, own := startWithACLs(t, libs)
	t.Run("kafka-acls", func(t *testing.T) { sayTheSame(t, libs, nodes{peer}, nodes{own}, aclSteps(), nil) })
	t.Run("validation", func(t *testing.T) {
		theirs, ours := validateACLs(t, peer), validateACLs(t, own)
		for i := range theirs {
			if theirs[i] != ours[i] {
				t.Errorf("Apache Kafka answers:\n%s\nottla answers:\n%s", theirs[i], ours[i])
			}
		}
	})
	t.Run("matrix", func(t *testing.T) { compareMatrix(t, peer, own, access.RunOnKafka) })
	t.Run("import", func(t *testing.T) { importSecured(t, peer) })
}

// startWithACLs starts both brokers with the settings of the matrix.
func startWithACLs(t *testing.T, libs kafka.Libs) (peer, own *broker) {
	properties := access.Properties()
	properties["super.users"] += ";User:ANONYMOUS" // Kafka's controller listener has no login
	properties["sasl.enabled.mechanisms"] += ",SCRAM-SHA-256"
	properties["listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config"] =
		"org.apache.kafka.common.security.scram.ScramLoginModule required;"
	lines := []string{"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"}
	var flags []string
	for name, value := range properties {
		lines, flags = append(lines, name+"="+value), append(flags, "--set", name+"="+value)
	}
	address, err := process.FreeAddress()
	need(t, err)
	peer = formKafkaOf(t, libs, kafka.Options{
		Nodes: 1, Small: true, Listener: "SASL_PLAINTEXT://" + address, Properties: lines,
	})[0]
	peer.address = address
	return peer, serveSecured(t, filepath.Join(t.TempDir(), "data"), flags)
}

// serveSecured starts ottla with one SASL_PLAINTEXT listener.
func serveSecured(t *testing.T, data string, flags []string) *broker {
	address, err := process.FreeAddress()
	need(t, err)
	flags = append([]string{"serve", "--data", data, "--http", "", "--set", "listeners=SASL_PLAINTEXT://" + address}, flags...)
	b := serveAt(t, address, flags)
	b.needsLogin = true
	return b
}

func serveAt(t *testing.T, address string, args []string) *broker {
	p, err := process.Start(t.Context(), exec.Command(process.Binary, args...), address)
	need(t, err)
	b := &broker{Process: p, name: "ottla", address: address, controller: address}
	t.Cleanup(func() { b.stop(t) })
	return b
}

func (b *broker) dialer(t *testing.T) func() net.Conn {
	return func() net.Conn {
		conn, err := net.Dial("tcp", b.address)
		need(t, err)
		return conn
	}
}

// compareMatrix checks both brokers against the model, and that each denied request has the same
// error codes in the same order.
func compareMatrix(t *testing.T, peer, own *broker, run func(*testing.T, func() net.Conn) access.Result) {
	var theirs, ours access.Result
	var both sync.WaitGroup
	both.Go(func() { t.Run("kafka", func(t *testing.T) { theirs = run(t, peer.dialer(t)) }) })
	both.Go(func() { t.Run("ottla", func(t *testing.T) { ours = run(t, own.dialer(t)) }) })
	both.Wait()
	compared := 0
	for _, name := range slices.Sorted(maps.Keys(theirs.Denied)) {
		codes, sent := ours.Denied[name] // not if the brokers serve different versions
		if !sent {
			continue
		}
		if compared++; !slices.Equal(codes, theirs.Denied[name]) {
			t.Errorf("%s: Apache Kafka answers %v, ottla %v", name, theirs.Denied[name], codes)
		}
	}
	if t.Logf("%d of Kafka's %d denials compared", compared, len(theirs.Denied)); compared < len(theirs.Denied)*9/10 {
		t.Error("too few")
	}
}

// validateACLs creates and deletes ACLs with unusual fields, and returns the responses.
func validateACLs(t *testing.T, b *broker) (responses []string) {
	admin := access.Login(t, b.dialer(t)(), access.Admin)
	valid := access.ACL{ResourceType: 2, ResourcePatternType: 3, ResourceName: "t", Principal: "User:a", Host: "*",
		Operation: 3, PermissionType: 3}
	changes := []func(*access.ACL){
		func(a *access.ACL) { a.ResourceName = "" },
		func(a *access.ACL) { a.ResourceType = kmsg.ACLResourceTypeCluster },
		func(a *access.ACL) { a.ResourceType = 99 },
		func(a *access.ACL) { a.ResourcePatternType = 99 },
		func(a *access.ACL) { a.Operation = 99 },
		func(a *access.ACL) { a.PermissionType = 99 },
		func(a *access.ACL) { a.Operation = kmsg.ACLOperationCreateTokens },
		func(a *access.ACL) { a.Principal = "alice" },
		func(a *access.ACL) { a.Principal = ":" },
	}
	for _, host := range []string{
		"", "example.org", "10.0.0.7/24", "010.0.0.0/8", "10.0.0.0/33", "10.0.0.256/8", "10.0.0/8", "10.0.0.0/", "*/8",
		"2001:db8::/32", "[::1]/128", "::/129", "::/x", "::ffff:10.0.0.0/104", "g::/8",
	} {
		changes = append(changes, func(a *access.ACL) { a.Host = host })
	}
	for _, change := range changes {
		a := valid
		change(&a)
		created := admin.Ask(3, &kmsg.CreateACLsRequest{Creations: []access.ACL{a, a}})
		deleted := admin.Ask(3, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: a.ResourceType, ResourcePatternType: a.ResourcePatternType, Host: &a.Host,
			Operation: a.Operation, PermissionType: a.PermissionType,
		}}})
		text, err := json.Marshal([]any{a.Host, created, deleted})
		need(t, err)
		responses = append(responses, string(text))
	}
	return responses
}

// importSecured runs the command that the import prints, and uses Kafka's address, ACLs, password and
// token with ottla.
func importSecured(t *testing.T, peer *broker) {
	admin := kadm.NewClient(client(t, peer.address,
		kgo.SASL(plain.Auth{User: access.Admin, Pass: access.Password}.AsMechanism())))
	altered, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
		{User: "only_topic_3", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "from Kafka"},
	})
	need(t, err)
	need(t, altered.Error())
	token, err := admin.CreateDelegationToken(t.Context(),
		kadm.CreateDelegationToken{Owner: &kadm.Principal{Type: "User", Name: "only_topic_3"}})
	need(t, err)
	admin.Close()
	peer.stop(t)

	out, err := exec.Command(process.Binary, "import", peer.data, "--data", filepath.Join(t.TempDir(), "data"),
		"--config", filepath.Join(filepath.Dir(peer.data), "server.properties")).CombinedOutput()
	_, command, found := strings.Cut(string(out), "start the node with: ottla ")
	if err != nil || !found || strings.Contains(string(out), access.Password) {
		t.Fatalf("import: %v\n%s", err, out)
	}
	t.Logf("%s", out)
	own := serveAt(t, peer.address, append(strings.Fields(command), "--http", ""))
	for _, auth := range []scram.Auth{
		{User: "only_topic_3", Pass: "from Kafka"},
		{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true},
	} {
		reader := kadm.NewClient(client(t, own.address, kgo.SASL(auth.AsSha256Mechanism())))
		if topics, err := reader.ListTopics(t.Context()); err != nil || !topics.Has("acl_orders") {
			t.Errorf("%s cannot see the topic that it may read: %v, %v", auth.User, topics.Names(), err)
		}
		if _, err := reader.CreateTopic(t.Context(), 1, 1, nil, "acl_new"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("%s creates a topic: %v", auth.User, err)
		}
	}
}
