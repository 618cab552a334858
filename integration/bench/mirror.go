package main

// This file has what the workloads of mirroring share. README.md explains their method.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

var mirrorWorkloads = []workload{
	{
		name: "mirror-copy", what: "a mirror and MirrorMaker 2 copy 2 GB in 8 partitions from Apache Kafka to ottla",
		variants: ottlaOnly, sandboxed: mirrorCopy{bytes: 2e9}.load,
		targets: map[string]figureTarget{copyRateRatio: {atLeast: 2}, copyCPURatio: {atMost: 0.2}},
	},
	{
		name: "mirror-promote", what: "a topic is promoted while 8 producers are forwarded to Apache Kafka",
		variants: ottlaOnly, sandboxed: loadPromotion,
		targets: map[string]figureTarget{promotionPause: {atMost: 1000}},
	},
	{
		name: "mirror-memory", what: "a node mirrors 1,000 partitions (small) and 10,000 (large) from another ottla",
		variants: ottlaOnly, sandboxed: mirrorMemory{partitions: 1000}.load, cold: true,
	},
}

const mirrorPartitions = 8

// mirrorNode is a single node at either end of a mirror.
type mirrorNode struct {
	broker
	admin *kadm.Client
}

func (m *sandbox) startOttla(ctx context.Context) (mirrorNode, error) {
	c, err := startTieredNode(ctx, nil)
	if err != nil {
		return mirrorNode{}, err
	}
	m.stops = append(m.stops, c.close)
	return mirrorNode{c.nodes[0].broker, c.admin}, nil
}

func (m *sandbox) startKafka(ctx context.Context) (mirrorNode, error) {
	libs, err := kafka.Fetch(ctx)
	if err != nil {
		return mirrorNode{}, err
	}
	c, err := libs.Start(ctx, m.dir, kafka.Options{Nodes: 1})
	if err != nil {
		return mirrorNode{}, err
	}
	m.onStop(c.Kill)
	b := broker{Process: c.Brokers[0].Process, address: c.Brokers[0].Address}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		return mirrorNode{}, err
	}
	m.onStop(client.Close)
	return mirrorNode{b, kadm.NewClient(client)}, nil
}

// startPair starts a source, which is Apache Kafka unless -alone is set, and an ottla.
func (m *sandbox) startPair(ctx context.Context) (source, target mirrorNode, err error) {
	start := m.startKafka
	if *alone {
		start = m.startOttla
	}
	if source, err = start(ctx); err == nil {
		target, err = m.startOttla(ctx)
	}
	return source, target, err
}

// fill creates a topic and produces to it.
func (n mirrorNode) fill(ctx context.Context, topic string, partitions int32, p produce) (work, error) {
	if _, err := n.admin.CreateTopic(ctx, partitions, 1, nil, topic); err != nil {
		return work{}, fmt.Errorf("create the topic %s: %w", topic, err)
	}
	return p.run(ctx, n.broker, topic)
}

// ask sends a request about the node's only mirror. A refusal is an error.
func (n mirrorNode) ask(ctx context.Context, req api.Request) (api.Response, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.address), kgo.RequestTimeoutOverhead(mirroradmin.MirrorCommandTimeout))
	if err != nil {
		return api.Response{}, err
	}
	defer client.Close()
	req.Mirror = "bench"
	resp, err := mirroradmin.AskMirror(ctx, client, req)
	if err == nil && len(resp.Refused) > 0 {
		err = fmt.Errorf("%s: %s", req, resp.Refused[0].Text)
	}
	return resp, err
}

func (n mirrorNode) createMirror(ctx context.Context, source mirrorNode, topics string) error {
	req := api.Request{
		Op: api.Create, Source: &state.Source{Brokers: []string{source.address}}, Settings: &state.Settings{Topics: topics},
	}
	rand.Read(req.ID[:])
	_, err := n.ask(ctx, req)
	return err
}

// mirror creates a mirror and waits until it has caught up.
func (n mirrorNode) mirror(ctx context.Context, source mirrorNode, topics string) error {
	if err := n.createMirror(ctx, source, topics); err != nil {
		return err
	}
	fresh := false // only to confirm, because it makes the node allocate
	return poll(ctx, "the mirror", func() error {
		resp, err := n.ask(ctx, api.Request{Op: api.Describe, Fresh: fresh})
		if err != nil || fresh && resp.Mirrors[0].CaughtUp {
			return err
		}
		fresh = resp.Mirrors[0].CaughtUp
		return errors.Join(fmt.Errorf("%+v", resp.Mirrors[0].Lag), pause(ctx, 10*pollInterval))
	})
}

func (n mirrorNode) deleteMirror(ctx context.Context) error {
	_, err := n.ask(ctx, api.Request{Op: api.Delete, DeleteTopics: true})
	return err
}

// awaitRecords waits until a topic has at least want committed records, and returns how many it has.
func (n mirrorNode) awaitRecords(ctx context.Context, topic string, want int64) (records int64, err error) {
	err = poll(ctx, "the records of "+topic, func() error {
		ends, err := n.admin.ListEndOffsets(ctx, topic)
		if err := errors.Join(err, ends.Error()); err != nil {
			return err
		}
		records = 0
		ends.Each(func(o kadm.ListedOffset) { records += o.Offset })
		if records < want {
			return fmt.Errorf("%d of %d", records, want)
		}
		return nil
	})
	return records, err
}
