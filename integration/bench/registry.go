package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"ottla/integration/process"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

var registryWorkloads = []workload{
	checkedProduce("registry-produce", "128 KiB batches of 1,000-byte Avro records", produce128k, 1000),
	checkedProduce("registry-produce-small", "16 KiB batches of 100-byte Avro records",
		produce{batch: 16 << 10, conns: 4, depth: inFlight, bytes: 256e6}, 100),
	checkedProduce("registry-produce-zstd", "128 KiB batches of 1,000-byte Avro records in zstd",
		produce{batch: 128 << 10, conns: 1, depth: inFlight, bytes: 192e6, codec: batch.Zstd}, 1000),
	{
		name: "registry-lookups", what: "three nodes, 32 HTTP connections look up 1,000 schemas by id",
		variants: ottlaOnly, cold: true, run: measureLookups,
	},
	{
		name: "registry-start", what: "start-up time and memory of a node with no, 10,000 and 100,000 schemas",
		variants: ottlaOnly, cold: true, run: measureRegistryStart,
	},
}

const registryConns = 32

// orderSchema returns the nth of a family of Avro schemas that read the same records.
func orderSchema(subject string, n int) api.Schema {
	return api.Schema{Subject: subject, Content: api.Content{Text: fmt.Sprintf(
		`{"type":"record","name":"Order%d","namespace":"com.example.shop","fields":[{"name":"id","type":"long"},`+
			`{"name":"status","type":"string"},{"name":"total","type":"double"},`+
			`{"name":"coupon","type":["null","string"]},{"name":"details","type":"bytes"}]}`, n)}}
}

// orderBatch encodes records of orderSchema, whose details compress to about half.
func orderBatch(id int32, count, size int) []byte {
	rng := rand.New(rand.NewPCG(1, 1))
	var records []byte
	for n := range count {
		v := append(binary.AppendVarint(schema.AppendID(nil, id), rng.Int64N(1e9)), "\x08paid"...)
		v = append(binary.LittleEndian.AppendUint64(v, rng.Uint64()>>2), 0)
		details := make([]byte, size-len(v)-2)
		for i := range details {
			if i%16 < 8 {
				details[i] = byte(rng.Uint32())
			}
		}
		records = appendRecord(records, n, append(binary.AppendVarint(v, int64(len(details))), details...))
	}
	return wrapRecords(records, count)
}

// checkedProduce compares the levels of a topic's record checks.
func checkedProduce(name, what string, load produce, recordSize int) workload {
	checking := func(level string) variant {
		return variant{"ottla, " + level, ottla, map[string]*string{config.ValueValidation: &level}, anything}
	}
	id, full := checking("id"), checking("full")
	return workload{
		name: name, what: what + ", without checks and with id and full", unit: "GB", partitions: int32(load.conns),
		variants:    []variant{ottlaDefault, id, full},
		comparisons: []comparison{{id, ottlaDefault, 1.15}, {full, ottlaDefault, 0}},
		run: func(ctx context.Context, b broker, topic string) (work, error) {
			cl, err := kgo.NewClient(kgo.SeedBrokers(b.address))
			if err != nil {
				return work{}, err
			}
			defer cl.Close()
			s, err := client.OverKafka(cl).Register(ctx, orderSchema(topic+"-value", 0), false)
			if err != nil {
				return work{}, err
			}
			return load.replay(ctx, b, topic, orderBatch(*s.ID, load.batch/recordSize, recordSize))
		},
	}
}

// registry returns a client that never retries, and keeps all its connections open.
func (n *node) registry() client.Client {
	transport := &http.Transport{MaxIdleConnsPerHost: registryConns}
	return func(ctx context.Context, r api.Request) (api.Response, error) {
		url := "http://" + n.http + "/registry" + r.Target
		req, err := http.NewRequestWithContext(ctx, r.Method, url, bytes.NewReader(r.Body))
		if err != nil {
			return api.Response{}, err
		}
		req.Header.Set("Content-Type", api.ContentType)
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return api.Response{}, err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		return api.Response{Status: resp.StatusCode, Body: body}, err
	}
}

// callRate makes count calls, registryConns at a time, and returns the calls per second.
func callRate(count int, call func(n int) error) (float64, error) {
	var next atomic.Int64
	var callers errgroup.Group
	began := time.Now()
	for range registryConns {
		callers.Go(func() error {
			for n := int(next.Add(1)); n <= count; n = int(next.Add(1)) {
				if err := call(n); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err := callers.Wait()
	return float64(count) / time.Since(began).Seconds(), err
}

// registerSchemas fills an empty registry with the ids from 1 to count, each under its own subject.
func registerSchemas(ctx context.Context, registry client.Client, count int) error {
	_, err := callRate(count, func(n int) error {
		_, err := registry.Register(ctx, orderSchema(fmt.Sprintf("orders-%d-value", n), n), false)
		return err
	})
	return err
}

func measureLookups(ctx context.Context, b broker, _ string) (did work, err error) {
	c, err := b.program.startCluster(ctx)
	if err != nil {
		return work{}, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	schemas := scaledCount(1000)
	if err := registerSchemas(ctx, c.nodes[0].registry(), schemas); err != nil {
		return work{}, err
	}
	coordinator, err := c.registryCoordinator(ctx)
	if err != nil {
		return work{}, err
	}
	for i, where := range []string{"at the coordinator", "through another node"} {
		registry := c.nodes[(coordinator+i)%clusterSize].registry()
		rate, err := callRate(scaledCount(40_000), func(n int) error {
			return registry.Do(ctx, http.MethodGet, fmt.Sprint("/schemas/ids/", 1+n%schemas), nil, nil)
		})
		if err != nil {
			return work{}, err
		}
		did.figures = append(did.figures, figure{where + ", lookups/s", rate})
	}
	return did, nil
}

// registryCoordinator returns the index of a node. The nodes have joined in turn, so their ids count from 1.
func (c *cluster) registryCoordinator(ctx context.Context) (int, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].address))
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx, protocol.RegistryTopic)
	leader := topics[protocol.RegistryTopic].Partitions[0].Leader
	if err == nil && leader < 1 {
		err = fmt.Errorf("%s has no leader", protocol.RegistryTopic)
	}
	return int(leader) - 1, err
}

func measureRegistryStart(ctx context.Context, b broker, _ string) (did work, _ error) {
	for _, count := range []int{0, scaledCount(10_000), scaledCount(100_000)} {
		figures, err := startWithSchemas(ctx, b.program, filepath.Join(b.scratch, fmt.Sprint("schemas-", count)), count)
		if err != nil {
			return work{}, err
		}
		did.figures = append(did.figures, figures...)
	}
	return did, nil
}

// startWithSchemas measures a node over a data directory that the first round fills.
func startWithSchemas(ctx context.Context, p program, dir string, count int) (_ []figure, err error) {
	n := &node{broker: broker{program: p}, data: dir}
	if n.address, err = process.FreeAddress(); err != nil {
		return nil, err
	}
	if n.http, err = process.FreeAddress(); err != nil {
		return nil, err
	}
	defer func() {
		if n.Process != nil {
			err = errors.Join(err, n.Stop(ctx))
		}
	}()
	_, missing := os.Stat(dir)
	if err := n.start(ctx); err != nil {
		return nil, err
	}
	if missing != nil {
		if err := registerSchemas(ctx, n.registry(), count); err != nil {
			return nil, err
		}
	}
	return n.restartWithSchemas(ctx, count)
}

// restartWithSchemas times a start until the node serves its last schema.
func (n *node) restartWithSchemas(ctx context.Context, count int) ([]figure, error) {
	if err := n.Stop(ctx); err != nil {
		return nil, err
	}
	began := time.Now()
	if err := n.start(ctx); err != nil {
		return nil, err
	}
	if count > 0 { // the request waits for the coordinator to load
		if _, err := n.registry().ByID(ctx, schema.ID{Number: int32(count)}, ""); err != nil {
			return nil, err
		}
	}
	took := time.Since(began)
	u, err := usageOf(n.broker)
	return []figure{
		{fmt.Sprintf("%d schemas, start, ms", count), milliseconds(took)},
		{fmt.Sprintf("%d schemas, memory, MB", count), u.rssMB},
	}, err
}
