package main

// This file runs the object store of the tiered workloads: SeaweedFS behind a proxy that delays each
// request. They have a process of their own, so that the proxy does not compete with the measuring
// clients for the Go scheduler.

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ottla/integration/seaweed"
	"ottla/internal/storage/bucket"
)

var storeNice = flag.Int("store-nice", 10, "niceness of the tiered workloads' object store, "+
	"which stands for other machines")

const (
	// storeCommand and a directory are the arguments with which this program runs as the store.
	storeCommand   = "serve-store"
	storeLatency   = 30 * time.Millisecond
	slowPutLatency = 100 * time.Millisecond

	// A parallel download has downloaders requests of downloadPart bytes in flight.
	downloaders, downloadPart = 16, 8 << 20
)

// storeEndpoints are the ways to one store. SlowPuts differs from Delayed in that a PUT takes slowPutLatency.
type storeEndpoints struct{ Direct, Delayed, SlowPuts seaweed.Server }

// serveStore prints the store's endpoints, and serves until its standard input is closed.
func serveStore(ctx context.Context) error {
	s, err := seaweed.Launch(ctx, flag.Arg(1))
	if err != nil {
		return err
	}
	defer s.Kill()
	proxy := seaweed.LaunchProxy(s.Address)
	defer proxy.Close()
	proxy.SetLatency(storeLatency)
	slow := seaweed.LaunchProxy(s.Address)
	defer slow.Close()
	slow.Intercept(func(r *http.Request) seaweed.Fault {
		if r.Method == http.MethodPut {
			time.Sleep(slowPutLatency)
		} else {
			time.Sleep(storeLatency)
		}
		return seaweed.NoFault
	})
	endpoints := storeEndpoints{*s, seaweed.Server{Endpoint: proxy.Endpoint}, seaweed.Server{Endpoint: slow.Endpoint}}
	if err := json.NewEncoder(os.Stdout).Encode(endpoints); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// objectStore is a running store. It owns a workload's directory, and whatever uses the store.
type objectStore struct {
	storeEndpoints
	dir      string
	cleanups []func() error
}

func startObjectStore() (_ *objectStore, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	s := &objectStore{}
	if s.dir, err = os.MkdirTemp("", "ottla-bench"); err != nil {
		return nil, err
	}
	s.onStop(func() error { return os.RemoveAll(s.dir) })
	defer func() {
		if err != nil {
			err = errors.Join(err, s.stop())
		}
	}()
	dir := filepath.Join(s.dir, "store")
	cmd := exec.Command("nice", "-n", fmt.Sprint(*storeNice), self, storeCommand, dir)
	cmd.Stderr = os.Stderr
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, os.Mkdir(dir, 0o700)); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	s.onStop(func() error { return errors.Join(stdin.Close(), cmd.Wait()) })
	return s, json.NewDecoder(stdout).Decode(&s.storeEndpoints)
}

// onStop has stop call f, before all that were added earlier.
func (s *objectStore) onStop(f func() error) { s.cleanups = append(s.cleanups, f) }

func (s *objectStore) stop() (err error) {
	for _, f := range slices.Backward(s.cleanups) {
		err = errors.Join(err, f())
	}
	return err
}

// download reads the range objects under a prefix through the proxy, and discards them. It returns the
// rate in MB/s. Listing them is not counted.
func (s *objectStore) download(ctx context.Context, prefix string) (float64, error) {
	b, err := bucket.Open(s.Delayed.Config(prefix))
	if err != nil {
		return 0, err
	}
	type part struct {
		key            string
		position, size int64
	}
	var parts []part
	var total int64
	err = b.List(ctx, "objects/", func(o bucket.Info) error {
		for at := int64(0); at < o.Size; at += downloadPart {
			parts = append(parts, part{o.Key, at, min(downloadPart, o.Size-at)})
		}
		total += o.Size
		return nil
	})
	if err != nil {
		return 0, err
	}
	var taken atomic.Int64
	began := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	for range downloaders {
		g.Go(func() error {
			buf := make([]byte, downloadPart)
			for i := int(taken.Add(1)); i <= len(parts); i = int(taken.Add(1)) {
				p := parts[i-1]
				if err := b.Get(ctx, p.key, p.position, buf[:p.size]); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err = g.Wait()
	return float64(total) / 1e6 / time.Since(began).Seconds(), err
}
