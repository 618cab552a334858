//go:build deploy && linux

package deploy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
	"ottla/protocol/listener/certs"
)

// monitoredCluster is three processes. Each has a TLS listener too, so that it has a certificate.
type monitoredCluster struct {
	*process.Cluster
	httpAddresses []string
}

func startMonitoredCluster(t *testing.T) *monitoredCluster {
	dir := t.TempDir()
	binary, secret, keyStore := filepath.Join(dir, "ottla"), filepath.Join(dir, "secret"), filepath.Join(dir, "node.pem")
	noError(t, process.Build(binary))
	ca, err := certs.NewAuthority("test", 365*24*time.Hour)
	noError(t, err)
	pair, err := ca.Issue(certs.Request{Hosts: []string{"127.0.0.1"}})
	noError(t, err)
	writeFile(t, keyStore, string(pair.KeyStore()))
	writeFile(t, secret, "the secret of a monitored cluster")

	c := &monitoredCluster{Cluster: process.NewCluster(t, 3, process.Options{
		Patience: time.Minute, Binary: binary, HTTP: true, OwnListeners: true,
		Args: []string{"--secret-file", secret, "--storage", "file://" + filepath.Join(dir, "objects")},
		ArgsOf: func(n *process.Node) []string {
			return process.Set(
				"listeners=PLAINTEXT://"+n.Address+",SSL://127.0.0.1:0", "ssl.keystore.location="+keyStore,
				"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
				"share.coordinator.state.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0")
		},
	})}
	for _, n := range c.Nodes {
		c.httpAddresses = append(c.httpAddresses, n.HTTP)
	}
	c.Bootstrap()
	c.AwaitHealth()
	c.startMirror(t, binary)
	c.Ottla("topic", "create", "analyzed", "--iceberg")
	c.Ottla("storage", "flush")
	return c
}

// startMirror has the cluster copy a topic from a new node.
func (c *monitoredCluster) startMirror(t *testing.T, binary string) {
	source := process.NewCluster(t, 1, process.Options{Patience: time.Minute, Binary: binary, HTTP: true})
	source.Form()
	source.Ottla("topic", "create", "copied")
	c.Ottla("mirror", "create", "old", "--from", source.Brokers())
	c.Ottla("mirror", "status", "old", "--wait", "1m")
}

// startLoad runs a transactional producer, a consumer group and a queue until the test ends, and
// returns when both have consumed. Errors after that are expected, because the test kills a node.
func (c *monitoredCluster) startLoad(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	client := func(opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.Addresses()...), kgo.WithContext(ctx))...)
		noError(t, err)
		t.Cleanup(func() {
			stop()
			cl.Close() // the end of ctx alone leaves ProduceSync waiting for its buffered records
		})
		return cl
	}
	producer := client(kgo.TransactionalID("checkout"), kgo.DefaultProduceTopic("orders"))
	_, err := kadm.NewClient(producer).CreateTopic(ctx, 3, 3, nil, "orders")
	noError(t, err)
	if _, err := kadm.NewClient(producer).CreateTopic(ctx, 3, 3, nil, "orders"); !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Fatalf("want an error for the dashboard to show, got %v", err)
	}
	consumers := []*kgo.Client{
		client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.AutoCommitInterval(time.Second)),
		client(kgo.ShareGroup("shipping"), kgo.ConsumeTopics("orders")),
	}
	running.Go(func() {
		for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
			if err := transact(ctx, producer); err != nil {
				t.Logf("the producer stops: %v", err)
				return
			}
		}
	})
	for _, consumer := range consumers {
		first, cancel := context.WithTimeout(ctx, 30*time.Second)
		fetches := consumer.PollFetches(first)
		cancel()
		noError(t, fetches.Err())
		running.Go(func() {
			for ctx.Err() == nil {
				consumer.PollFetches(ctx) // commits or accepts the records of the poll before
			}
		})
	}
}

func transact(ctx context.Context, producer *kgo.Client) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	records := make([]*kgo.Record, 30)
	for i := range records {
		records[i] = &kgo.Record{Key: fmt.Append(nil, i), Value: make([]byte, 200)}
	}
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return producer.EndTransaction(ctx, kgo.TryCommit)
}
