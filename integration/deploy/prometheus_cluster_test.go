//go:build deploy && linux

package deploy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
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
	nodes                  []*process.Process
	brokers, httpAddresses []string
}

func startMonitoredCluster(t *testing.T) *monitoredCluster {
	dir := t.TempDir()
	binary, secret, keyStore := filepath.Join(dir, "ottla"), filepath.Join(dir, "secret"), filepath.Join(dir, "node.pem")
	mustRun(t, "go", "build", "-o", binary, "ottla/cmd/ottla")
	ca, err := certs.NewAuthority("test", 365*24*time.Hour)
	noError(t, err)
	pair, err := ca.Issue(certs.Request{Hosts: []string{"127.0.0.1"}})
	noError(t, err)
	writeFile(t, keyStore, string(pair.KeyStore()))
	writeFile(t, secret, "the secret of a monitored cluster")

	c := &monitoredCluster{brokers: []string{unusedAddress(t), unusedAddress(t), unusedAddress(t)}}
	seeds := strings.Join(c.brokers, ",")
	for i, address := range c.brokers {
		c.httpAddresses = append(c.httpAddresses, unusedAddress(t))
		c.nodes = append(c.nodes, startServer(t, address, binary, "serve", "--data", filepath.Join(dir, fmt.Sprint(i)),
			"--http", c.httpAddresses[i], "--join", seeds, "--bootstrap-expect", "3", "--secret-file", secret,
			"--set", "listeners=PLAINTEXT://"+address+",SSL://127.0.0.1:0", "--set", "ssl.keystore.location="+keyStore,
			"--storage", "file://"+filepath.Join(dir, "objects"),
			"--set", "offsets.topic.num.partitions=3", "--set", "transaction.state.log.num.partitions=3",
			"--set", "share.coordinator.state.topic.num.partitions=3", "--set", "group.initial.rebalance.delay.ms=0"))
	}
	mustRun(t, binary, "cluster", "health", "--wait", "1m", "--brokers", seeds)
	startMirror(t, binary, seeds)
	mustRun(t, binary, "topic", "create", "analyzed", "--iceberg", "--brokers", seeds)
	mustRun(t, binary, "storage", "flush", "--brokers", seeds)
	return c
}

// startMirror has a cluster copy a topic from a new node.
func startMirror(t *testing.T, binary, seeds string) {
	source := unusedAddress(t)
	startServer(t, source, binary, "serve", "--data", t.TempDir(), "--listen", source, "--http", unusedAddress(t))
	mustRun(t, binary, "cluster", "health", "--wait", "1m", "--brokers", source)
	mustRun(t, binary, "topic", "create", "copied", "--brokers", source)
	mustRun(t, binary, "mirror", "create", "old", "--from", source, "--brokers", seeds)
	mustRun(t, binary, "mirror", "status", "old", "--wait", "1m", "--brokers", seeds)
}

// startLoad runs a transactional producer, a consumer group and a queue until the test ends, and
// returns when both have consumed. Errors after that are expected, because the test kills a node.
func (c *monitoredCluster) startLoad(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	client := func(opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.brokers...), kgo.WithContext(ctx))...)
		noError(t, err)
		t.Cleanup(func() {
			stop()
			running.Wait()
			cl.Close()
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
