// Package ottlatest starts throwaway Kafka clusters for tests, and makes them fail on demand. Each
// cluster is a process of `ottla serve --throwaway`, which ends with the test's process at the latest.
package ottlatest

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"sync"
	"testing"
	"time"
)

// Options configure a cluster. The zero value starts one node on free ports.
type Options struct {
	Nodes     int               // 1 to 3; their ids count from 1
	Settings  map[string]string // broker settings, such as num.partitions
	Apply     string            // a file for `ottla apply`
	Secure    bool              // TLS, SCRAM and ACLs, with a super user for the test
	Port      int               // node i listens for clients on Port+i-1
	Advertise []string          // for a proxy: each node's HOST:PORT, as clients are told it
	Timeout   time.Duration     // limits the start and each later call; the default is one minute
}

// Endpoints tell clients how to reach a cluster.
type Endpoints struct {
	BootstrapServers string   `json:"bootstrap_servers"`
	Brokers          []string `json:"-"` // BootstrapServers as a list
	HTTP             string   // HOST:PORT of the first node's console and REST API
	RegistryURL      string   `json:"registry_url"`
	Data             string   // the temporary directory
	// ClientSettings have the addresses and the login. Librdkafka is for confluent-kafka-go.
	ClientSettings struct{ Librdkafka, Java map[string]string } `json:"client_settings"`
	Security       *Security                                    // nil without Options.Secure
}

// Security is the certificate authority and the super user of a secured cluster.
type Security struct {
	CAFile                        string `json:"ca_file"`
	Mechanism, Username, Password string
}

// Cluster is a running cluster in the hands of one test. On an error its methods call that test's
// Fatal, so call them from the test's goroutine.
type Cluster struct {
	Endpoints
	t       testing.TB
	process *process
}

// Start starts a cluster that ends with the test, and waits until it serves clients.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	p, err := start(o)
	check(t, err)
	t.Cleanup(func() { check(t, p.stop()) })
	return &Cluster{p.endpoints, t, p}
}

// TLSConfig returns a configuration that trusts the cluster's certificate, or nil without Options.Secure.
func (c *Cluster) TLSConfig() *tls.Config {
	c.t.Helper()
	if c.Security == nil {
		return nil
	}
	pem, err := os.ReadFile(c.Security.CAFile)
	check(c.t, err)
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		c.t.Fatalf("ottla: %s has no certificate", c.Security.CAFile)
	}
	return &tls.Config{RootCAs: roots}
}

// Shared is a cluster that tests use in turn. Tests that run at the same time get one cluster each,
// so that one test's faults and resets never reach another. A test therefore takes the addresses from
// the Cluster that Use returns.
type Shared struct {
	options Options
	mu      sync.Mutex
	idle    []*process
}

// Share starts a cluster for many tests. Call it in TestMain, and Close after m.Run.
func Share(o Options) (*Shared, error) {
	p, err := start(o)
	if err != nil {
		return nil, err
	}
	return &Shared{options: o, idle: []*process{p}}, nil
}

// Use resets the cluster, and lends it to the test until that ends.
func (s *Shared) Use(t testing.TB) *Cluster {
	t.Helper()
	p, err := s.take()
	check(t, err)
	t.Cleanup(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !p.stopped() {
			s.idle = append(s.idle, p)
		}
	})
	return &Cluster{p.endpoints, t, p}
}

func (s *Shared) take() (*process, error) {
	s.mu.Lock()
	if len(s.idle) == 0 {
		s.mu.Unlock()
		return start(s.options)
	}
	p := s.idle[0]
	s.idle = s.idle[1:]
	s.mu.Unlock()
	if _, err := p.command("reset", nil); err != nil {
		return nil, errors.Join(err, p.stop())
	}
	return p, nil
}

// Close stops the nodes and removes their data. Call it when all tests have ended.
func (s *Shared) Close() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.idle {
		err = errors.Join(err, p.stop())
	}
	s.idle = nil
	return err
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
