package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/integration/process"
)

const (
	loginUser, loginPassword = "bench", "bench-secret"
	scramCredential          = "SCRAM-SHA-256=[name=" + loginUser + ",password=" + loginPassword + "]"
)

// login is what a cluster of either broker needs for TLS and SCRAM, with clients and between nodes.
type login struct {
	dir        string // has the key store and the trust store
	properties []string
	client     []kgo.Opt
}

func newLogin() (*login, error) {
	dir, err := os.MkdirTemp("", "ottla-bench")
	if err != nil {
		return nil, err
	}
	trustStore := filepath.Join(dir, "truststore.pem")
	listener, err := newTLSListener(dir)
	if err == nil {
		err = os.WriteFile(trustStore, listener.authority, 0o600)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &login{
		dir: dir,
		properties: append(listener.properties,
			"ssl.truststore.type=PEM",
			"ssl.truststore.location="+trustStore,
			"inter.broker.listener.name=SASL_SSL",
			"sasl.enabled.mechanisms=SCRAM-SHA-256",
			"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256",
			"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config="+
				"org.apache.kafka.common.security.scram.ScramLoginModule required "+
				`username="`+loginUser+`" password="`+loginPassword+`";`,
			"group.initial.rebalance.delay.ms=300", // the members of a group join in one rebalance
		),
		client: []kgo.Opt{
			kgo.DialTLSConfig(listener.client),
			kgo.SASL(scram.Auth{User: loginUser, Pass: loginPassword}.AsSha256Mechanism()),
		},
	}, nil
}

// startCluster starts ottla nodes whose only listener needs the login.
func (l *login) startCluster(ctx context.Context, p program) (*cluster, error) {
	return p.formCluster(ctx, l.client, func(_ int, address string) []string {
		own := process.Set("listeners=SASL_SSL://"+address, "ottla.scram.initial.users="+scramCredential,
			"ottla.http.security=off") // profiles are fetched without a login
		return append(own, process.Set(l.properties...)...)
	})
}
