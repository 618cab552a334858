package main

import (
	"context"
	"errors"
	"fmt"
)

const extraCPU = "extra CPU s per tiered GB"

// tieredUpload measures what tiering adds to a broker's CPU time, in two ways: as the difference between
// producing to a tiered topic and to a plain one, and by tiering the plain one afterwards, which is
// steadier. Neither topic deletes local segments.
type tieredUpload struct {
	bytes float64 // at scale 1
}

func (u tieredUpload) load(_ context.Context, s *objectStore) (tieredRound, error) {
	round := 0
	return func(ctx context.Context) (_ []figure, err error) {
		// Each round has a new node, so that none pays for deleting the topics of the one before.
		round++
		c, err := startTieredNode(ctx, storeArgs(&s.Delayed, fmt.Sprint("upload-", round)))
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, c.close()) }()
		return u.measure(ctx, c)
	}, nil
}

func (u tieredUpload) measure(ctx context.Context, c *tieredCluster) ([]figure, error) {
	const partitions, plainTopic = 4, "plain"
	b, tiering := c.nodes[0].broker, map[string]*string{"remote.storage.enable": value("true")}
	err := errors.Join(c.create(ctx, plainTopic, partitions, nil), c.create(ctx, tieredTopic, partitions, tiering))
	if err == nil {
		err = c.flush(ctx, tieredTopic) // the catalog and the journal have started when this returns
	}
	if err != nil {
		return nil, err
	}
	var did work
	send := func(topic string) (err error) {
		did, err = produce{batch: 128 << 10, conns: 1, depth: inFlight, bytes: u.bytes}.run(ctx, b, topic)
		return err
	}
	// cost runs f, and then uploads the rest of a topic if one is named.
	cost := func(f func() error, topic string) (span, error) {
		flushPageCache()
		return spent(b, func() error {
			if err := f(); err != nil || topic == "" {
				return err
			}
			return c.flush(ctx, topic)
		})
	}
	plain, err := cost(func() error { return send(plainTopic) }, "")
	if err != nil {
		return nil, err
	}
	tiered, err := cost(func() error { return send(tieredTopic) }, tieredTopic)
	if err != nil {
		return nil, err
	}
	later, err := cost(func() error { return c.configure(ctx, plainTopic, tiering) }, plainTopic)
	if err != nil {
		return nil, err
	}
	uploaded, err := c.nodes[0].number(ctx, "/metrics", "ottla_storage_uploaded_bytes_total")
	if err != nil {
		return nil, err
	}
	if uploaded < float64(2*did.bytes) {
		return nil, fmt.Errorf("only %.0f of %d bytes were uploaded", uploaded, 2*did.bytes)
	}
	gb := float64(did.bytes) / 1e9
	return []figure{
		{"CPU s per GB without tiering", plain.cpuS / gb},
		{"CPU s per GB with tiering", tiered.cpuS / gb},
		{extraCPU, (tiered.cpuS - plain.cpuS) / gb},
		{"uploading an existing topic, CPU s per GB", later.cpuS / gb},
		{"uploading an existing topic, MB/s", gb * 1e3 / later.seconds},
		{"broker's memory afterwards, MB", later.rssMB},
	}, nil
}
