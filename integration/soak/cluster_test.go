//go:build soak

package soak

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
	"ottla/integration/volume"
)

// retention is how long topics, tables and the backup keep a record.
const retention = 5 * time.Minute

const password = "soak-password"

// shortLives are the settings with which a node frees everything within minutes.
var shortLives = process.Set(
	fmt.Sprint("log.retention.ms=", retention.Milliseconds()), "log.roll.ms=60000", "log.local.retention.ms=30000",
	"log.retention.check.interval.ms=10000", "log.segment.delete.delay.ms=10000",
	fmt.Sprint("log.cleaner.delete.retention.ms=", tombstoneLife.Milliseconds()),
	"offsets.retention.minutes=2", "offsets.retention.check.interval.ms=20000",
	"producer.id.expiration.ms=180000", "producer.id.expiration.check.interval.ms=20000",
	"transactional.id.expiration.ms=180000", "transaction.remove.expired.transaction.cleanup.interval.ms=20000",
	"metadata.log.max.record.bytes.between.snapshots=262144", "metadata.log.segment.bytes=8388608",
	"offsets.topic.num.partitions=6", "transaction.state.log.num.partitions=6",
	"share.coordinator.state.topic.num.partitions=6", "ottla.trash.ms=120000", "ottla.console.session.ms=60000",
	"ottla.storage.upload.interval.ms=20000", "ottla.storage.delete.delay.ms=30000", "ottla.storage.cache.bytes=4194304",
	"ottla.diskless.sweep.interval.ms=30000", "ottla.iceberg.commit.interval.ms=15000",
	"ottla.iceberg.snapshot.retention.ms=120000", "ottla.registry.cache.bytes=1048576", "ottla.scrub.period.ms=300000",
	"ottla.ballast.bytes=1048576", "log.cleaner.min.cleanable.ratio=0.02",
)

// cluster is the three nodes, with what surrounds them.
type cluster struct {
	*process.Cluster
	volumes []*volume.Volume
	store   string           // the directory of the object store
	source  *process.Cluster // one node, which the three mirror
	logins  []string         // the addresses of the SCRAM listeners
	admin   *kadm.Client
}

// newNodes replaces the nodes with three that do not run yet, and whose logs have this name. They have an
// authorizer and two listeners. On the plaintext one, every client is a super user.
func (c *cluster) newNodes(t *testing.T, name string) {
	c.Cluster = process.NewCluster(t, 3, process.Options{
		Patience: patience, CommandTimeout: patience, HTTP: true, OwnListeners: true, Args: shortLives,
	})
	c.logins = nil
	for _, n := range c.Nodes {
		login := c.FreeAddress()
		c.logins = append(c.logins, login)
		n.Env = append(os.Environ(), "GODEBUG=memprofilerate=16384") // so that a heap profile shows small leaks
		n.Log, n.EndsWithParent = create(t, fmt.Sprintf("%s-%d.log", name, n.NodeID)), true
		n.Args = append(n.Args, process.Set(
			"listeners=PLAINTEXT://"+n.Address+",SASL_PLAINTEXT://"+login, "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users=User:ANONYMOUS;User:admin", "ottla.storage.url=file://"+c.store, "ottla.pprof=true",
			"num.partitions=3", "auto.create.topics.enable=false", fmt.Sprint("broker.rack=rack-", n.NodeID),
		)...)
	}
}

func startCluster(t *testing.T) *cluster {
	must(t, os.MkdirAll(*outDir, 0o755))
	c := &cluster{store: t.TempDir()}
	c.newNodes(t, "node")
	for _, n := range c.Nodes {
		v, err := volume.Mount(filepath.Join(t.TempDir(), "volume"), "ext4")
		must(t, err)
		t.Cleanup(func() { must(t, v.Close()) })
		must(t, v.Limit(volume.Baseline))
		c.volumes, n.Data = append(c.volumes, v), filepath.Join(v.Dir, "data")
	}
	c.Form()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...))
	must(t, err)
	t.Cleanup(client.Close)
	c.admin = kadm.NewClient(client)
	must(t, c.createUser(t.Context(), "admin"))
	// The brokers refuse to lower the backup's retention below an hour in one step.
	c.Ottla("config", "set", "cluster", "ottla.backup.enable=true", "ottla.backup.retention.ms=1h")
	c.Ottla("config", "set", "cluster", fmt.Sprint("ottla.backup.retention.ms=", retention.Milliseconds()))

	c.source = process.NewCluster(t, 1, process.Options{Patience: patience, Args: shortLives})
	c.source.Nodes[0].Log, c.source.Nodes[0].EndsWithParent = create(t, "source.log"), true
	c.source.Form()
	return c
}

func (c *cluster) createUser(ctx context.Context, name string) error {
	user := kadm.UpsertSCRAM{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}
	altered, err := c.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{user})
	if err != nil {
		return err
	}
	return altered.Error()
}

// withClient calls use with a new client of the three nodes, and closes it.
func (c *cluster) withClient(id string, use func(*kgo.Client) error, options ...kgo.Opt) error {
	defaults := []kgo.Opt{kgo.SeedBrokers(c.Addresses()...), kgo.ClientID(id), kgo.MetadataMinAge(time.Second)}
	client, err := kgo.NewClient(append(defaults, options...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	return use(client)
}

// url returns the URL of a path on any node.
func (c *cluster) url(path string) string { return "http://" + c.Nodes[rand.N(3)].HTTP + path }

// call sends an HTTP request as the user admin, and returns the body of the response.
func call(ctx context.Context, method, url, contentType, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.SetBasicAuth("admin", password)
	if contentType != "" {
		req.Header.Set("Content-Type", contentType)
	}
	return send(req)
}

func send(req *http.Request) ([]byte, error) {
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %.300s", req.Method, req.URL, resp.Status, body)
	}
	return body, err
}

func outPath(name string) string { return filepath.Join(*outDir, name) }

// create returns an empty file in the output directory, which stays open until the test ends.
func create(t *testing.T, name string) *os.File {
	f, err := os.Create(outPath(name))
	must(t, err)
	t.Cleanup(func() { must(t, f.Close()) })
	return f
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
