package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/integration/txnclient"
	"ottla/log/vfs"
	"ottla/protocol/listener/certs"
	"ottla/protocol/memnet"
)

// site runs nodes from server.properties lines in a synctest bubble. Node N has the host 10.0.0.N.
type site struct {
	t       *testing.T
	network *memnet.Network
	ca      *certs.Authority
	disks   map[int]*vfs.Mem
	nodes   map[int]*ottla.Node
	// leaked is set when a node has read siteMarker from another node in the clear.
	leaked atomic.Bool

	mu  sync.Mutex
	log bytes.Buffer
}

// siteMarker is in the name of every topic and the value of every record.
const siteMarker = "conspicuous"

// Lines that most files share.
const (
	combinedLines = "process.roles=broker,controller|node.id={id}|controller.listener.names=CONTROLLER|"
	voterLines    = "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093|"
	twoPortLines  = "listeners=IN://{host}:9092,CONTROLLER://{host}:9093|inter.broker.listener.name=IN|"
	aclLines      = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer|"
	plainLines    = "sasl.enabled.mechanisms=PLAIN|sasl.mechanism.inter.broker.protocol=PLAIN|" +
		"sasl.mechanism.controller.protocol=PLAIN|listener.name.in.plain.sasl.jaas.config=" + plainModule +
		"|listener.name.controller.plain.sasl.jaas.config=" + plainModule + "|"
	plainModule = `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" ` +
		`password="node-pw" user_node="node-pw" user_admin="admin-pw" user_alice="alice-pw";`
)

func newSite(t *testing.T) *site {
	ca, err := certs.NewAuthority("test", 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, network: memnet.New(), ca: ca, disks: map[int]*vfs.Mem{}, nodes: map[int]*ottla.Node{}}
	t.Cleanup(func() {
		for id := 9; id > 0; id-- { // brokers before their controllers
			s.stop(id)
		}
		if t.Failed() {
			t.Log(s.logged())
		}
	})
	return s
}

func (s *site) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(p)
}

func (s *site) logged() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.String()
}

func siteHost(id int) string { return fmt.Sprintf("10.0.0.%d", id) }

func (s *site) issue(name string, hosts ...string) certs.Pair {
	pair, err := s.ca.Issue(certs.Request{Subject: pkix.Name{CommonName: name}, Hosts: hosts})
	if err != nil {
		s.t.Fatal(err)
	}
	return pair
}

// config reads lines that "|" separates. The line "TLS" stands for the node's stores, and "TLS=HOST" for
// stores with a certificate for another host.
func (s *site) config(id int, lines string) ottla.Config {
	properties := map[string]string{
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "ottla.ballast.bytes": "0",
	}
	lines = strings.NewReplacer("{id}", fmt.Sprint(id), "{host}", siteHost(id)).Replace(lines)
	for line := range strings.SplitSeq(lines, "|") {
		name, value, other := strings.Cut(line, "=")
		switch {
		case name == "TLS":
			if !other {
				value = siteHost(id)
			}
			pair := s.issue(fmt.Sprint("node", id), value)
			properties["ssl.keystore.type"], properties["ssl.truststore.type"] = "PEM", "PEM"
			properties["ssl.keystore.key"] = string(pair.Key)
			properties["ssl.keystore.certificate.chain"] = string(pair.Certificate)
			properties["ssl.truststore.certificates"] = string(s.ca.Certificate)
		case name != "":
			properties[name] = value
		}
	}
	if s.disks[id] == nil {
		s.disks[id] = vfs.NewMem()
	}
	return ottla.Config{
		Data: "/data", FS: s.disks[id], Properties: properties,
		Logger:     slog.New(slog.NewTextHandler(s, nil)).With("at", id),
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return s.network.Listen(address) },
		DialFunc: func(ctx context.Context, network, address string) (net.Conn, error) {
			nc, err := s.network.Host(siteHost(id))(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return tappedConn{nc, &s.leaked}, nil
		},
	}
}

type tappedConn struct {
	net.Conn
	leaked *atomic.Bool
}

func (c tappedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	return c.inspect(p[:n], n, err)
}

func (c tappedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	return c.inspect(p, n, err)
}

func (c tappedConn) inspect(p []byte, n int, err error) (int, error) {
	if bytes.Contains(p, []byte(siteMarker)) {
		c.leaked.Store(true)
	}
	return n, err
}

// start starts nodes at the same time, each with its lines.
func (s *site) start(lines map[int]string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 30*time.Second)
	defer cancel()
	var starting sync.WaitGroup
	var started sync.Mutex
	for id, own := range lines {
		c := s.config(id, own)
		starting.Go(func() {
			n, err := ottla.Start(ctx, c)
			if err != nil {
				s.t.Errorf("node %d: %v", id, err)
				return
			}
			started.Lock()
			defer started.Unlock()
			s.nodes[id] = n
		})
	}
	if starting.Wait(); s.t.Failed() {
		s.t.FailNow()
	}
	synctest.Wait() // a node is ready before the others have applied the record that unfences it
}

// refusal is the error of a node that is not expected to start within some seconds.
func (s *site) refusal(c ottla.Config) error {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Second)
	defer cancel()
	n, err := ottla.Start(ctx, c)
	if err == nil {
		s.t.Fatalf("the node started (and closed with %v)", n.Close(ctx))
	}
	return err
}

func threeAlike(lines string) map[int]string { return map[int]string{1: lines, 2: lines, 3: lines} }

func (s *site) stop(id int) {
	if n := s.nodes[id]; n != nil {
		delete(s.nodes, id)
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := n.Close(ctx); err != nil {
			s.t.Errorf("closing node %d: %v", id, err)
		}
	}
}

func (s *site) client(seed string, opts ...kgo.Opt) *kgo.Client {
	all := []kgo.Opt{kgo.SeedBrokers(seed), kgo.Dialer(s.network.Dial), kgo.ProducerBatchCompression(kgo.NoCompression())}
	cl, err := kgo.NewClient(append(all, opts...)...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(cl.Close)
	return cl
}

// dialTLS connects with TLS, and shows the certificates if the listener asks for one.
func (s *site) dialTLS(pairs ...certs.Pair) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := s.network.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tls.Client(nc, s.tlsConfig(address, pairs...)), nil
	}
}

func (s *site) tlsConfig(address string, pairs ...certs.Pair) *tls.Config {
	host, _, _ := strings.Cut(address, ":")
	config := &tls.Config{ServerName: host, RootCAs: s.ca.Pool(), CurvePreferences: []tls.CurveID{tls.X25519}}
	for _, pair := range pairs {
		key, err := pair.TLS()
		if err != nil {
			s.t.Error(err)
		}
		config.Certificates = append(config.Certificates, key)
	}
	return config
}

func (s *site) createTopic(cl *kgo.Client, partitions int32, replicas int16) {
	s.t.Helper()
	configs := map[string]*string{"min.insync.replicas": new(fmt.Sprint(min(replicas, 2)))}
	if _, err := kadm.NewClient(cl).CreateTopic(s.t.Context(), partitions, replicas, configs, siteMarker); err != nil {
		s.t.Fatal(err)
	}
}

// read returns the first n committed values of the topic.
func (s *site) read(seed string, n int, opts ...kgo.Opt) map[string]bool {
	s.t.Helper()
	cl := s.client(seed, append(opts, kgo.ConsumeTopics(siteMarker), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), 30*time.Second)
	defer cancel()
	values := map[string]bool{}
	for len(values) < n {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.t.Fatalf("after %d of %d records: %v", len(values), n, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { values[string(r.Value)] = true })
	}
	return values
}

// transact commits a transaction over partitions on all brokers. That takes every kind of connection
// between nodes: raft, forwarding, replication and the transaction markers.
func (s *site) transact(seed string, brokers int16, opts ...kgo.Opt) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 30*time.Second)
	defer cancel()
	cl := s.client(seed, append(opts, kgo.TransactionalID("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	s.createTopic(cl, int32(brokers), brokers)
	if err := cl.BeginTransaction(); err != nil {
		s.t.Fatal(err)
	}
	for p := range int32(brokers) {
		r := &kgo.Record{Topic: siteMarker, Partition: p, Value: fmt.Append(nil, siteMarker, p)}
		if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
			s.t.Fatal(err)
		}
	}
	if err := txnclient.End(ctx, cl, kgo.TryCommit); err != nil {
		s.t.Fatal(err)
	}
	s.read(seed, int(brokers), opts...)
}
