//go:build tables

package tables

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
	"ottla/integration/seaweed"
)

// The kinds of store. The directory is the default one, which only a single node has.
const inDirectory, inS3 = "directory", "s3"

// cluster is the nodes of one case.
type cluster struct {
	*suite
	*process.Cluster
	t        *testing.T
	onS3     bool
	settings map[string]string
	proxies  map[*process.Node]*seaweed.Proxy // between each node and SeaweedFS
}

func (s *suite) newCluster(t *testing.T, store string) *cluster {
	c := &cluster{suite: s, t: t, onS3: store == inS3, settings: map[string]string{
		"ottla.iceberg.commit.interval.ms": "200", "log.retention.check.interval.ms": "500",
		"transaction.state.log.num.partitions": "3",
	}}
	if c.onS3 {
		maps.Copy(c.settings, s.store.Settings(t.Name()))
	}
	c.proxies = map[*process.Node]*seaweed.Proxy{}
	c.Cluster = process.NewCluster(t, 0, process.Options{
		Patience: patience, CommandTimeout: patience, Env: seaweed.LoopbackOnly(t),
		HTTP: true, OwnListeners: true, ArgsOf: c.argsOf,
	})
	return c
}

// form starts the nodes.
func (c *cluster) form(size int32) {
	c.t.Helper()
	for range size {
		n := c.Add()
		if c.onS3 {
			c.proxies[n] = seaweed.NewProxy(c.t, c.store.Address)
		}
	}
	c.Form()
}

func (c *cluster) argsOf(n *process.Node) (args []string) {
	settings := map[string]string{"listeners": "PLAINTEXT://" + n.Address}
	maps.Copy(settings, c.settings)
	if settings["sasl.enabled.mechanisms"] != "" {
		settings["listeners"] += ",SASL_PLAINTEXT://" + c.FreeAddress()
	}
	if c.onS3 {
		settings["ottla.storage.endpoint"] = c.proxies[n].Endpoint
	}
	for name, value := range settings {
		args = append(args, "--set", name+"="+value)
	}
	return args
}

// The configs that give a topic a table.
const keyValueMode, schemaMode = "ottla.iceberg.mode=key_value", "ottla.iceberg.mode=schema"

// keepForever keeps records with old timestamps for the consumer.
const keepForever = "retention.ms=-1"

// create creates a topic with a replica on every node. Each config is KEY=VALUE.
func (c *cluster) create(topic string, partitions int, configs ...string) {
	c.t.Helper()
	args := []string{"topic", "create", topic, "-p", fmt.Sprint(partitions), "-r", fmt.Sprint(len(c.Nodes))}
	for _, config := range configs {
		args = append(args, "--config", config)
	}
	c.Ottla(args...)
}

// flush returns when the topic's table has all that is committed.
func (c *cluster) flush(topic string) {
	c.t.Helper()
	c.Ottla("storage", "flush", topic)
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.Addresses()...), kgo.Dialer(seaweed.Dial), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}, opts...)...)
	need(c.t, err)
	c.t.Cleanup(cl.Close)
	return cl
}
