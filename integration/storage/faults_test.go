//go:build storage

package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/seaweed"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
)

func rideOutAnOutage(t *testing.T, c *cluster, begin func()) {
	c.form(3)
	c.create("t", 1, tiered...)
	producer := c.client()
	c.fill(producer, "t", 0, 0, 100)
	c.awaitOnlyInStore("t")

	begin()
	tail := c.consumer("t", 0, 100)
	c.fill(producer, "t", 0, 100, 200)
	expectNext(t, tail, 100, 200)
	leader := c.leader("t")
	c.Stop(leader)
	c.fill(producer, "t", 0, 200, 300)
	expectNext(t, tail, 200, 300)
	c.Start(leader)
	await(t, func() error { return atLeast("in-sync replicas", int64(len(c.describe("t").Partitions[0].ISR)), 3) })
	c.fill(producer, "t", 0, 300, 400)
	expectNext(t, tail, 300, 400)

	await(t, c.healthReportsTheStore)
	c.fails("the flush is incomplete", "storage", "flush", "--timeout", "3s") // outlasts the local retention
	for _, n := range c.Nodes {
		if first, err := firstSegment(n, "t", 0); first != 100 || err != nil {
			t.Errorf("the log of node %d begins at %d, but the store ends at 100: %v", n.NodeID, first, err)
		}
	}
	expectNext(t, c.consumer("t", 0, 100), 100, 400)

	old := c.consumer("t", 0, 0) // waits for the store
	c.proxy.Resume()
	expectNext(t, old, 0, 400)
	c.awaitOnlyInStore("t")
	c.AwaitHealth()
	c.expect("t", 0, 0, 400)
	c.Ottla("storage", "verify", "--deep")
}

func (c *cluster) healthReportsTheStore() error {
	if r := c.Try("cluster", "health", "--check"); r.Code != 1 || !strings.Contains(r.Stdout, "object store") {
		return fmt.Errorf("health does not report the store: %v", r)
	}
	return nil
}

func damagedObjectsAreErrors(t *testing.T, c *cluster) {
	c.settings["ottla.storage.object.bytes"] = "1024" // no object is small enough to be merged
	c.form(1)
	for topic, damage := range map[string]func(key string, content []byte) error{
		"missing": func(key string, _ []byte) error { return c.bucket.Delete(t.Context(), []string{key}) },
		"corrupt": func(key string, content []byte) error {
			content[100] ^= 1 // in the first batch
			return bucket.PutBytes(t.Context(), c.bucket, key, content)
		},
	} {
		c.create(topic, 1, tiered...)
		c.Ottla("queue", "create", topic)
		producer := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for from := int64(0); from < 30; from += 10 {
			c.fill(producer, topic, 0, from, from+10)
			c.Ottla("storage", "flush", topic)
		}
		c.awaitOnlyInStore(topic)
		key, content := c.objectAt(topic, 10)
		need(t, damage(key, slices.Clone(content)))

		consumer := c.consumer(topic, 0, 0, kgo.KeepRetryableFetchErrors())
		expectNext(t, consumer, 0, 10)
		expectStorageError(t, consumer)
		worker := c.worker(topic, topic, 10, kgo.KeepRetryableFetchErrors())
		accept(t, worker, expectNext(t, worker, 0, 10))
		expectStorageError(t, worker)
		consumer.Close()
		worker.Close()
		c.fails(topic+`-0, offsets 10 to \d+: .*`+regexp.QuoteMeta(key), "storage", "verify", topic, "--deep")
		c.fails(topic+"-0", "cluster", "health", "--check")

		need(t, bucket.PutBytes(t.Context(), c.bucket, key, content))
		c.expect(topic, 0, 0, 30)
		worker = c.worker(topic, topic, 20)
		accept(t, worker, expectNext(t, worker, 10, 30))
		c.Ottla("storage", "verify", topic, "--deep")
		c.AwaitHealth()
	}
}

// objectAt returns the object of a topic's only partition that begins at base.
func (c *cluster) objectAt(topic string, base int64) (key string, content []byte) {
	c.t.Helper()
	objects := c.objects(c.keyPrefix(topic))
	for key, size := range objects {
		if _, _, b, _ := object.ParseKey(key); int64(b) == base {
			content = make([]byte, size)
			need(c.t, c.bucket.Get(patient(c.t), key, 0, content))
			return key, content
		}
	}
	c.t.Fatalf("no object begins at offset %d: %v", base, objects)
	return "", nil
}

// expectStorageError wants the error twice, so that the broker has had a chance to skip the records.
func expectStorageError(t *testing.T, cl *kgo.Client) {
	t.Helper()
	for range 2 {
		fetches := cl.PollFetches(patient(t))
		if err := fetches.Err(); fetches.NumRecords() > 0 || !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("got %d records and %v, want only KAFKA_STORAGE_ERROR", fetches.NumRecords(), err)
		}
	}
}

type wrongSetting struct{ name, value, cause string }

// wrongSettings returns the mistakes that only a request to the store reveals.
func (c *cluster) wrongSettings() []wrongSetting {
	endpoint := wrongSetting{
		"endpoint", c.server.EndpointAt("http://" + c.FreeAddress()), "refuses connections.*ottla.storage.endpoint",
	}
	if c.server.Kind == seaweed.Azurite {
		return []wrongSetting{
			endpoint,
			{"url", "az://absent/prefix", "container absent does not exist"},
			{"secret.key", seaweed.AzureKey("another-secret-key"), "access denied: check ottla.storage.secret.key"},
		}
	}
	return []wrongSetting{
		endpoint,
		{"url", "s3://absent/prefix", "bucket absent does not exist"},
		{"access.key", "another-access-key", "does not know the access key"},
		{"secret.key", "another-secret-key", "the secret key does not match"},
		{"access.key", seaweed.ReaderAccessKey, "access denied"},
	}
}

func wrongSettingsGetOneLine(t *testing.T, c *cluster) {
	for _, wrong := range c.wrongSettings() {
		t.Run(wrong.name, func(t *testing.T) {
			c := c.another(t)
			c.settings["ottla.storage."+wrong.name] = wrong.value
			n := c.Add()
			c.Start(n)
			await(t, func() error {
				if !regexp.MustCompile(wrong.cause).MatchString(n.Said()) {
					return errors.New("the log does not name the cause")
				}
				return nil
			})
			if r := c.fails(wrong.cause, "topic", "create", "t", "--tiered"); strings.Count(r.Stderr, "\n") != 1 {
				t.Errorf("want one line, got %v", r)
			}
			var check storageadmin.StorageCheck
			need(t, json.Unmarshal([]byte(c.fails(wrong.cause, "storage", "check", "--output", "json").Stdout), &check))
			if len(check.Problems) != 1 || strings.Contains(check.Problems[0], "\n") {
				t.Errorf("want one line, got %q", check.Problems)
			}
			c.create("plain", 1)
			c.fill(c.client(), "plain", 0, 0, 10)
		})
	}
	if objects := c.objects(""); len(objects) > 0 {
		t.Errorf("the store has %v", objects)
	}
}
