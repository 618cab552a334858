//go:build storage

package seaweed_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/integration/seaweed"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/prefix"
)

func open(t *testing.T, c bucket.Config) bucket.Bucket {
	t.Helper()
	b, err := bucket.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestStore(t *testing.T) {
	server := seaweed.StartChosen(t)
	t.Run("conformance", func(t *testing.T) {
		neighbor := open(t, server.Config("some/prefix2"))
		if err := bucket.PutBytes(t.Context(), neighbor, "key", []byte("another cluster's")); err != nil {
			t.Fatal(err)
		}
		buckettest.CheckConformance(t, open(t, server.Config("some/prefix")))
	})
	if server.Kind == seaweed.MinIO {
		// With an HMAC key, Google's XML API takes the same requests as an S3 store.
		t.Run("conformance of the client for Google", func(t *testing.T) {
			c := server.Config("")
			c.URL, c.Region = "gs://"+seaweed.Bucket+"/google", ""
			buckettest.CheckConformance(t, open(t, c))
		})
	}
	if server.Kind == seaweed.Azurite {
		t.Run("snapshots and leases", func(t *testing.T) { snapshotsAndLeases(t, server) })
	}
	t.Run("wrong settings are named", func(t *testing.T) { wrongSettings(t, server) })
	t.Run("corruption in transit is refused", func(t *testing.T) { corruptionInTransit(t, server) })
	t.Run("one of many clusters gets the prefix", func(t *testing.T) { racingClusters(t, server) })
	t.Run("outage", func(t *testing.T) { outage(t, server) })
}

// snapshotsAndLeases checks that a blob goes with its snapshot, and that a leased blob keeps no other.
func snapshotsAndLeases(t *testing.T, server *seaweed.Server) {
	ctx, b := t.Context(), open(t, server.Config("held"))
	keys := []string{"leased", "snapshotted", "plain"}
	var err error
	for _, key := range keys {
		err = errors.Join(err, bucket.PutBytes(ctx, b, key, []byte("x")))
	}
	lease := map[string]string{"X-Ms-Lease-Action": "acquire", "X-Ms-Lease-Duration": "-1"}
	err = errors.Join(err, server.PutAtAzure(ctx, "/held/leased?comp=lease", lease),
		server.PutAtAzure(ctx, "/held/snapshotted?comp=snapshot", nil))
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Delete(ctx, keys); !errors.Is(err, bucket.ErrUndeletable) {
		t.Errorf("Delete returned %v", err)
	}
	if left, err := bucket.ListAll(ctx, b, ""); err != nil || len(left) != 1 || left[0].Key != "leased" {
		t.Errorf("got %v, %v, want only the leased blob", left, err)
	}
}

func wrongSettings(t *testing.T, server *seaweed.Server) {
	missingURL, missingCause := "s3://missing/wrong", "bucket missing does not exist"
	changes := map[string]func(*bucket.Config){
		"check ottla.storage.access.key": func(c *bucket.Config) { c.AccessKey = "wrong" },
		"check ottla.storage.secret.key": func(c *bucket.Config) { c.SecretKey = "wrong" },
		"use http://":                    func(c *bucket.Config) { c.Endpoint = "https://" + server.Address },
		"needs s3:PutObject":             func(c *bucket.Config) { c.AccessKey = seaweed.ReaderAccessKey },
	}
	if server.Kind == seaweed.Azurite {
		missingURL, missingCause = "az://missing/wrong", "container missing does not exist"
		withTLS := server.EndpointAt("https://" + server.Address)
		changes = map[string]func(*bucket.Config){
			"check ottla.storage.secret.key": func(c *bucket.Config) { c.SecretKey = seaweed.AzureKey("wrong") },
			"use http://":                    func(c *bucket.Config) { c.Endpoint = withTLS },
		}
	}
	for want, change := range changes {
		c := server.Config("wrong")
		change(&c)
		err := bucket.PutBytes(t.Context(), open(t, c), "key", []byte("x"))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	c := server.Config("wrong")
	c.URL = missingURL
	b := open(t, c)
	_, idErr := prefix.EnsureID(t.Context(), b)
	for _, err := range []error{b.Get(t.Context(), "key", 0, make([]byte, 1)), idErr} {
		if errors.Is(err, bucket.ErrNotFound) || !strings.Contains(fmt.Sprint(err), missingCause) {
			t.Errorf("with a missing bucket: %v", err)
		}
	}
}

// changing is a body that differs each time it is read, so that it never matches its checksum.
type changing struct{ reads byte }

func (c *changing) ReadAt(p []byte, _ int64) (int, error) {
	c.reads++
	return copy(p, bytes.Repeat([]byte{c.reads}, len(p))), nil
}

func corruptionInTransit(t *testing.T, server *seaweed.Server) {
	// The client takes the store for a remote one, and still dials only the test's server.
	c := server.Config("corrupt")
	c.Endpoint = server.EndpointAt("http://store.test")
	c.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return seaweed.Dial(ctx, network, server.Address)
	}
	b := open(t, c)
	if err := b.Put(t.Context(), "key", &changing{}, 100); !strings.Contains(fmt.Sprint(err), "intact") {
		t.Errorf("Put of a body that does not match its checksum: %v", err)
	}
	if err := bucket.PutBytes(t.Context(), b, "key", []byte("x")); err != nil {
		t.Error(err)
	}
}

func racingClusters(t *testing.T, server *seaweed.Server) {
	b := open(t, server.Config("race"))
	errs := make([]error, 6)
	var group sync.WaitGroup
	for i := range errs {
		group.Go(func() { _, errs[i] = prefix.NewKeeper(b, fmt.Sprint("cluster-", i)).Generation(t.Context()) })
	}
	group.Wait()
	owners := 0
	for _, err := range errs {
		if err == nil {
			owners++
		} else if !errors.Is(err, prefix.ErrForeign) {
			t.Error(err)
		}
	}
	if owners != 1 {
		t.Errorf("%d clusters own the prefix", owners)
	}
}

func outage(t *testing.T, server *seaweed.Server) {
	proxy := seaweed.NewProxy(t, server.Address)
	proxy.SetLatency(time.Millisecond)
	c := server.Config("outage")
	c.Endpoint, c.Metrics = server.EndpointAt(proxy.Endpoint), bucket.NewMetrics(nil)
	put := func(c bucket.Config) error { return bucket.PutBytes(t.Context(), open(t, c), "key", []byte("x")) }

	proxy.Stall()
	impatient := c
	impatient.StallTimeout = 50 * time.Millisecond
	if err := put(impatient); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("while stalled: %v", err)
	}
	proxy.Refuse()
	if err := put(c); err == nil || c.Metrics.Stats().FailingSince.IsZero() {
		t.Errorf("while refused: %v, %+v", err, c.Metrics.Stats())
	}
	proxy.Resume()
	if err := put(c); err != nil || !c.Metrics.Stats().FailingSince.IsZero() {
		t.Errorf("afterwards: %v, %+v", err, c.Metrics.Stats())
	}
}
