//go:build mirror

package mirror

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/kafka"
)

const (
	password   = "secret-of-the-mirror"
	authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	superUsers = "super.users=User:ANONYMOUS" // the clients of the plaintext listener
	scramLogin = "org.apache.kafka.common.security.scram.ScramLoginModule required"
)

// commonSettings are for the nodes of both Apache Kafka and ottla.
var commonSettings = []string{
	authorizer, superUsers, "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
	"group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=500",
	"group.consumer.min.heartbeat.interval.ms=500", "group.consumer.heartbeat.interval.ms=500",
	"group.streams.min.heartbeat.interval.ms=500", "group.streams.heartbeat.interval.ms=500",
}

// kafkaCluster is what the cases share.
type kafkaCluster struct {
	nodes []*kafka.Broker
	libs  kafka.Libs
	dir   string      // has the key store and the trust store
	slow  atomic.Bool // delays the responses of the SASL_SSL listeners
}

func startKafka(t *testing.T) *kafkaCluster {
	libs, err := kafka.Fetch(t.Context())
	need(t, err)
	k := &kafkaCluster{libs: libs, dir: t.TempDir()}
	k.makeStores(t)
	started, err := libs.Start(patient(t), k.dir, kafka.Options{
		Nodes: 3, Small: true, Replicated: true,
		Secured: func(address string) string { return startProxy(t, address, &k.slow) },
		Properties: append([]string{
			"ssl.keystore.location=" + filepath.Join(k.dir, "broker.p12"), "ssl.keystore.password=" + password,
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL",
			"sasl.enabled.mechanisms=SCRAM-SHA-512",
			"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=" + scramLogin + ";",
			"default.replication.factor=3", "min.insync.replicas=2", "log.cleaner.dedupe.buffer.size=4000000",
		}, commonSettings...),
	})
	need(t, err)
	t.Cleanup(started.Kill)
	k.nodes = started.Brokers
	return k
}

func (k *kafkaCluster) makeStores(t *testing.T) {
	for _, args := range []string{
		"-genkeypair -keystore broker.p12 -keyalg EC -dname CN=broker -startdate -1H -ext san=ip:127.0.0.1",
		"-exportcert -keystore broker.p12 -file broker.crt",
		"-importcert -keystore trust.jks -storetype JKS -file broker.crt -noprompt",
	} {
		args += " -storepass " + password + " -J-XX:TieredStopAtLevel=1"
		cmd := exec.CommandContext(t.Context(), "keytool", strings.Fields(args)...)
		cmd.Dir = k.dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("keytool %s: %v\n%s", args, err, out)
		}
	}
}

// source is one case's view of Apache Kafka.
type source struct {
	endpoint
	*kafkaCluster
	user     string   // of the mirror
	prefixes []string // of the case's topics and groups
}

// newSource creates a user without permissions.
func (k *kafkaCluster) newSource(t *testing.T, name string) *source {
	s := &source{kafkaCluster: k, user: name, prefixes: []string{name + "-"}}
	var addresses []string
	for _, n := range k.nodes {
		addresses = append(addresses, n.Address)
	}
	s.endpoint = newEndpoint(t, addresses)
	s.awaitInSync()
	t.Cleanup(s.revive)
	user := kadm.UpsertSCRAM{User: name, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}
	altered, err := s.admin.AlterUserSCRAMs(patient(t), nil, []kadm.UpsertSCRAM{user})
	need(t, err, altered.Error())
	return s
}

// revive restarts the dead nodes, and waits until all replicas are in sync.
func (s *source) revive() {
	s.t.Helper()
	for _, n := range s.nodes {
		if isClosed(n.Exited()) {
			need(s.t, n.Restart(patient(s.t)))
		}
	}
	s.awaitInSync()
}

func (s *source) acls() *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:" + s.user).ResourcePatternType(kadm.ACLPatternPrefixed)
}

// allowDescribing grants what a mirror needs apart from Read on the topics.
func (s *source) allowDescribing() {
	s.t.Helper()
	s.grant(s.acls().Clusters().ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe))
	s.grant(s.acls().Groups(s.prefixes...).Operations(kadm.OpDescribe, kadm.OpDescribeConfigs))
	s.allowOnTopics(kadm.OpDescribe, kadm.OpDescribeConfigs)
}

func (s *source) allowOnTopics(operations ...kadm.ACLOperation) {
	s.t.Helper()
	s.grant(s.acls().Topics(s.prefixes...).Operations(operations...))
}

// grant creates ACLs, and waits until the running nodes have applied them, and thus all earlier changes.
func (s *source) grant(acls *kadm.ACLBuilder) {
	s.t.Helper()
	created, err := s.admin.CreateACLs(patient(s.t), acls)
	need(s.t, err)
	for _, c := range created {
		need(s.t, c.Err)
	}
	last := created[len(created)-1]
	for i, broker := range s.client.SeedBrokers() {
		if isClosed(s.nodes[i].Exited()) {
			continue
		}
		await(s.t, func() error {
			resp, err := (&kmsg.DescribeACLsRequest{
				ResourceType: last.Type, ResourceName: &last.Name, ResourcePatternType: last.Pattern,
				Principal: &last.Principal, Operation: last.Operation, PermissionType: last.Permission,
			}).RequestWith(patient(s.t), broker)
			return unless(err == nil && len(resp.Resources) > 0, "a node lacks the ACL %+v: %v", last, err)
		})
	}
}

// flags returns the flags of `ottla mirror create`.
func (s *source) flags(userPassword string) []string {
	file := filepath.Join(s.t.TempDir(), "client.properties")
	need(s.t, os.WriteFile(file, fmt.Appendf(nil, `security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=%s username=%q password=%q;
ssl.truststore.location=%s
ssl.truststore.password=%s
`, scramLogin, s.user, userPassword, filepath.Join(s.dir, "trust.jks"), password), 0o600))
	var addresses []string
	for _, n := range s.nodes {
		addresses = append(addresses, n.Secured)
	}
	names := "(" + strings.Join(s.prefixes, "|") + ").*"
	return []string{"--from", strings.Join(addresses, ","), "--from-config", file, "--topics", names, "--groups", names}
}

// mirrored starts an ottla cluster with a mirror of the case's topics, and waits until it has caught up.
func (s *source) mirrored(nodes int) *cluster {
	s.t.Helper()
	s.allowDescribing()
	s.allowOnTopics(kadm.OpRead)
	c := startCluster(s.t, nodes)
	c.mirror("create", s.flags(password)...)
	c.awaitCaughtUp()
	return c
}
