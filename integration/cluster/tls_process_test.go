package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	launch "ottla/integration/process"
	"ottla/protocol/listener/certs"
)

// tlsCluster is three processes whose one listener, for clients and nodes, is SASL_SSL.
type tlsCluster struct {
	t         *testing.T
	dir       string
	addresses []string
	nodes     []*process
}

func startTLSCluster(t *testing.T, ca testAuthority, password string) *tlsCluster {
	c := &tlsCluster{t: t, dir: t.TempDir(), nodes: make([]*process, 3)}
	for range c.nodes {
		address, err := launch.FreeAddress()
		if err != nil {
			t.Fatal(err)
		}
		c.addresses = append(c.addresses, address)
	}
	c.trust(ca)
	c.issueKeys(ca)
	replaceFile(t, c.path("server.properties"), fmt.Appendf(nil, `inter.broker.listener.name=SASL_SSL
sasl.enabled.mechanisms=SCRAM-SHA-256
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256
listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=\
  org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="node-secret";
ottla.scram.initial.users=SCRAM-SHA-256=[name=node,password=node-secret];SCRAM-SHA-256=[name=app,password=%s]
ssl.truststore.location=%s
ottla.ballast.bytes=0
`, password, c.path("ca.pem")))
	for i := range c.nodes {
		c.start(i)
	}
	return c
}

func (c *tlsCluster) path(name ...any) string { return filepath.Join(c.dir, fmt.Sprint(name...)) }

func (c *tlsCluster) start(i int) {
	args := []string{
		"--config", c.path("server.properties"), "--node-id", strconv.Itoa(i + 1), "--listen", c.addresses[i],
		"--set", "listeners=SASL_SSL://" + c.addresses[i], "--set", "ssl.keystore.location=" + c.path("node", i, ".pem"),
	}
	if i > 0 {
		args = append(args, launch.JoinArgs(c.addresses[0], c.path("data0"))...)
	}
	c.nodes[i] = serve(c.t, c.path("data", i), args...)
}

func (c *tlsCluster) trust(authorities ...testAuthority) {
	var bundle []byte
	for _, ca := range authorities {
		bundle = append(bundle, ca.Certificate...)
	}
	replaceFile(c.t, c.path("ca.pem"), bundle)
}

func (c *tlsCluster) issueKeys(ca testAuthority) {
	for i := range c.nodes {
		pair := ca.issue(fmt.Sprint("node", i), certs.Request{Hosts: []string{"127.0.0.1"}})
		replaceFile(c.t, c.path("node", i, ".pem"), pair.KeyStore())
	}
}

// access is how the user app connects. Every login asks for the password.
func (c *tlsCluster) access(config *tls.Config, password func() string) *node {
	return &node{opts: []kgo.Opt{
		kgo.SeedBrokers(c.addresses...), kgo.DialTLSConfig(config), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.SASL(scram.Sha256(func(context.Context) (scram.Auth, error) {
			return scram.Auth{User: "app", Pass: password()}, nil
		})),
	}}
}

// numberedLoad produces the numbers from 0 on to one partition, one every few milliseconds.
type numberedLoad struct {
	t       *testing.T
	acked   atomic.Int64 // a producer's records are acknowledged in order, so these are 0 to acked-1
	failure atomic.Pointer[error]
	ticks   chan struct{} // signalled after acknowledgements
	stop    func()
}

func startNumberedLoad(t *testing.T, producer *kgo.Client, topic string) *numberedLoad {
	l := &numberedLoad{t: t, ticks: make(chan struct{}, 1)}
	stopping := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		ticker := time.NewTicker(4 * time.Millisecond)
		defer ticker.Stop()
		for n := 0; ; n++ {
			select {
			case <-stopping:
				return
			case <-ticker.C:
			}
			record := &kgo.Record{Topic: topic, Key: []byte(strconv.Itoa(n)), Value: make([]byte, 2000)}
			producer.Produce(t.Context(), record, l.answered)
		}
	})
	l.stop = sync.OnceFunc(func() { close(stopping); running.Wait() })
	t.Cleanup(l.stop)
	return l
}

func (l *numberedLoad) answered(_ *kgo.Record, err error) {
	if err != nil {
		l.failure.CompareAndSwap(nil, &err)
	} else {
		l.acked.Add(1)
	}
	select {
	case l.ticks <- struct{}{}:
	default:
	}
}

// until waits for more acknowledgements, and repeats that until done returns nil.
func (l *numberedLoad) until(what string, done func() error) {
	l.t.Helper()
	timeout := time.After(time.Minute)
	err := errors.New("no records are acknowledged")
	for err != nil {
		for want := l.acked.Load() + 40; l.acked.Load() < want; {
			select {
			case <-l.ticks:
			case <-timeout:
				l.t.Fatalf("%s: %v", what, err)
			}
			if failure := l.failure.Load(); failure != nil {
				l.t.Fatalf("%s: a record failed: %v", what, *failure)
			}
		}
		err = done()
	}
}

func TestNoRecordIsLostWhenCertificatesPasswordAndLeaderChange(t *testing.T) {
	t.Parallel()
	oldCA, newCA := newTestAuthority(t, "old"), newTestAuthority(t, "new")
	var password atomic.Value
	password.Store("first")
	c := startTLSCluster(t, oldCA, "first")
	both := oldCA.clientConfig("127.0.0.1")
	both.RootCAs.AppendCertsFromPEM(newCA.Certificate)
	app := c.access(both, func() string { return password.Load().(string) })
	admin, ctx := app.admin(t), t.Context()
	eventually(t, "the topic is created", func() (any, bool) {
		_, err := admin.CreateTopic(ctx, 1, 3, map[string]*string{"min.insync.replicas": new("2")}, "t")
		return err, err == nil
	})
	producer := app.client(t)
	load := startNumberedLoad(t, producer, "t")
	var leader int32
	healthy := func() error {
		md, err := admin.Metadata(ctx, "t")
		if p := md.Topics["t"].Partitions[0]; err == nil && len(p.ISR) == 3 {
			leader = p.Leader
			return voterCount(ctx, producer, 3)
		}
		return fmt.Errorf("metadata %+v, %v", md.Topics, err)
	}
	load.until("three voters and replicas", healthy)

	c.trust(oldCA, newCA)
	c.issueKeys(newCA)
	for _, address := range c.addresses {
		load.until("the new certificate is served", func() error {
			conn, err := tls.Dial("tcp", address, newCA.clientConfig("127.0.0.1"))
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	c.trust(newCA)

	change := kadm.UpsertSCRAM{User: "app", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "second"}
	if altered, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{change}); err != nil || altered.Error() != nil {
		t.Fatal(err, altered)
	}
	password.Store("second")
	stale := c.access(both, func() string { return "first" })
	load.until("the old password is refused", func() error {
		if err := stale.client(t).Ping(ctx); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			return fmt.Errorf("the login ended with %v", err)
		}
		return nil
	})

	load.until("the cluster is still whole", healthy)
	killed := int(leader - 1)
	c.nodes[killed].Kill()
	load.until("another leader takes records", func() error { return nil })
	c.start(killed) // all of its connections use the new certificates
	load.until("the killed node is back in the ISR", healthy)
	load.stop()
	if err := producer.Flush(ctx); err != nil || load.failure.Load() != nil {
		t.Fatal(err, load.failure.Load())
	}

	acked := int(load.acked.Load())
	ends, err := admin.ListEndOffsets(ctx, "t")
	if end, _ := ends.Lookup("t", 0); err != nil || end.Offset != int64(acked) {
		t.Fatalf("%d records were acknowledged, and the log ends at %+v, %v", acked, end, err)
	}
	records := app.consumeAll(t, "t", acked)
	if i := slices.IndexFunc(records, func(r *kgo.Record) bool { return string(r.Key) != fmt.Sprint(r.Offset) }); i >= 0 {
		t.Fatalf("offset %d has record %s", records[i].Offset, records[i].Key)
	}
}

// voterCount returns nil if the metadata quorum has the given number of voters.
func voterCount(ctx context.Context, client *kgo.Client, want int) error {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions[0].CurrentVoters) != want {
		return fmt.Errorf("quorum %+v, %v", resp, err)
	}
	return nil
}
