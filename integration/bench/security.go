package main

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/process"
	"ottla/protocol/listener/certs"
)

// The variants of the security workloads.
var (
	ottlaTLS       = variant{"ottla", ottlaWithTLS, nil, anything}
	ottlaTLSMemory = variant{"ottla in memory", ottlaWithTLS, ottlaMemory.config, anything}
	kafkaTLS       = variant{"kafka", kafkaWithTLS, nil, anything}
	ottlaACLs      = variant{"ottla in memory, 10,000 ACLs", ottlaWithACLs, ottlaMemory.config, anything}

	tlsProducers   = []variant{kafkaTLS, ottlaTLS, ottlaTLSMemory}
	tlsComparisons = []comparison{{ottlaTLSMemory, kafkaTLS, 0.5}, {ottlaTLS, kafkaTLS, 0.5}}
)

// securityWorkloads measure TLS 1.3 with each broker's choice of cipher suite, and the authorizer.
var securityWorkloads = []workload{
	{
		name: "tls-produce-128k", what: "produce-128k over TLS",
		unit: "GB", partitions: 1, variants: tlsProducers, comparisons: tlsComparisons,
		run: produce{batch: 128 << 10, conns: 1, depth: inFlight, bytes: 512e6}.run,
	},
	{
		name: "tls-produce-16k", what: "produce-16k over TLS",
		unit: "GB", partitions: 8, variants: tlsProducers, comparisons: tlsComparisons,
		run: produce16k.run,
	},
	{
		name: "tls-fetch", what: "read fresh records four times over TLS; ottla's first pass is from disk",
		unit: "GB", partitions: 1, fill: 256e6, variants: []variant{kafkaTLS, ottlaTLS},
		comparisons: []comparison{{ottlaTLS, kafkaTLS, 0.3}},
		run:         fetch{passes: 4}.run,
	},
	{
		name: "acl-produce", what: "produce-1k without fsync, with 10,000 ACLs and without an authorizer",
		unit: "GB", partitions: 10, variants: []variant{ottlaMemory, ottlaACLs},
		comparisons: []comparison{{ottlaACLs, ottlaMemory, 1.05}},
		run:         produce{batch: 1000, conns: 10, depth: inFlight, bytes: 256e6}.run,
	},
}

// tlsListener is a node's second listener. The load goes there, and administration stays plaintext.
type tlsListener struct {
	address    string
	client     *tls.Config
	properties []string
	authority  []byte // the certificate that client trusts, as PEM
}

func newTLSListener(dir string) (*tlsListener, error) {
	address, err := process.FreeAddress()
	if err != nil {
		return nil, err
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ca, err := certs.NewAuthority("bench", 7*24*time.Hour)
	if err != nil {
		return nil, err
	}
	pair, err := ca.Issue(certs.Request{Subject: pkix.Name{CommonName: "node"}, Hosts: []string{host}})
	if err != nil {
		return nil, err
	}
	store := filepath.Join(dir, "keystore.pem")
	return &tlsListener{
		address:   address,
		authority: ca.Certificate,
		// Java and OpenSSL clients send full records from the start.
		client:     &tls.Config{RootCAs: ca.Pool(), ServerName: host, DynamicRecordSizingDisabled: true},
		properties: []string{"ssl.keystore.type=PEM", "ssl.keystore.location=" + store},
	}, os.WriteFile(store, pair.KeyStore(), 0o600)
}

// connect opens a connection for the load.
func (b broker) connect(ctx context.Context) (net.Conn, error) {
	if b.tls == nil {
		return dial(ctx, b.address)
	}
	return (&tls.Dialer{Config: b.tls.client}).DialContext(ctx, "tcp", b.tls.address)
}

// serveTLS starts ottla with a plaintext and a TLS listener.
func (p program) serveTLS(ctx context.Context, dir, address, http string, l *tlsListener) (broker, error) {
	var args []string
	for _, property := range append(l.properties, "listeners=PLAINTEXT://"+address+",SSL://"+l.address) {
		args = append(args, "--set", property)
	}
	b, err := p.launch(ctx, filepath.Join(dir, "data"), address, http, args...)
	b.tls = l
	return b, err
}

const aclCount = 10_000

// serveWithACLs starts ottla with an authorizer. The load is not a super user's: one prefixed ACL
// allows it, among literal and prefixed ones for other users and topics.
func serveWithACLs(ctx context.Context, dir, address string) (broker, error) {
	b, err := programOf(ottla).serve(ctx, filepath.Join(dir, "data"), address, *operators,
		"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"--set", "allow.everyone.if.no.acl.found=true") // for the cluster resource, which has none
	if err != nil {
		return b, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		return b, err
	}
	defer client.Close()
	acls := []kmsg.CreateACLsRequestCreation{topicACL("ANONYMOUS", "bench-", kmsg.ACLResourcePatternTypePrefixed)}
	patterns := []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed}
	for i := range aclCount - 1 {
		acls = append(acls, topicACL(fmt.Sprint("user-", i%500), fmt.Sprint("bench-", i), patterns[i%2]))
	}
	for some := range slices.Chunk(acls, 1000) {
		req := kmsg.NewPtrCreateACLsRequest()
		req.Creations = some
		resp, err := req.RequestWith(ctx, client)
		for i := 0; err == nil && i < len(resp.Results); i++ {
			err = kerr.ErrorForCode(resp.Results[i].ErrorCode)
		}
		if err != nil {
			return b, fmt.Errorf("create ACLs: %w", err)
		}
	}
	return b, nil
}

func topicACL(user, topic string, pattern kmsg.ACLResourcePatternType) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: pattern,
		Principal: "User:" + user, Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
}
