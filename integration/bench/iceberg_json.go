package main

// This file measures tables that follow their JSON.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/protocol/config"
)

const (
	followingCost = "CPU, json / schema"
	wideningTime  = "time for each row, 10 million / 1 million"
	wideningPeak  = "peak memory, 10 million / 1 million"

	jsonEventSchema = `{"type": "object", "properties": {
		"id": {"type": "integer"}, "at": {"type": "string", "format": "date-time"}, "customer": {"type": "string"},
		"session": {"type": "string"}, "page": {"type": "string"}, "amount": {"type": "integer"},
		"user": {"type": "object", "properties": {"country": {"type": "string"}, "score": {"type": "number"}}},
		"tags": {"type": "array", "items": {"type": "string"}}}}`
)

// loadJSON creates a topic with events of jsonEventSchema, of about 250 bytes each.
func (n *tableNode) loadJSON(ctx context.Context, topic string, events int64) (bytes float64, _ error) {
	if err := n.create(ctx, topic, tablePartitions, nil); err != nil {
		return 0, err
	}
	defer flushPageCache()
	sent, r := kgo.AbortingFirstErrPromise(n.producer), n.random
	for id := range events {
		value := fmt.Appendf(nil, `{"id":%d,"at":"%s","customer":"customer-%d","session":"%016x%016x",`+
			`"page":"https://shop.example/products/%d","amount":%d,"user":{"country":"C%d","score":%d.5},"tags":["tag-%d"]}`,
			id, time.Unix(1_800_000_000+id, 0).UTC().Format(time.RFC3339), r.IntN(1e6), r.Uint64(), r.Uint64(),
			r.IntN(1e5), r.IntN(1000), r.IntN(50), r.IntN(100), r.IntN(500))
		bytes += float64(len(value))
		n.producer.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, sent.Promise())
	}
	n.records[topic] = events
	return bytes, sent.Err()
}

func loadFollowing(context.Context, *sandbox) (tieredRound, error) {
	return func(ctx context.Context) ([]figure, error) {
		return onTableNode(ctx, time.Minute, func(n *tableNode) ([]figure, error) { return n.measureFollowing(ctx) })
	}, nil
}

// measureFollowing names each topic after its mode.
func (n *tableNode) measureFollowing(ctx context.Context) (figures []figure, _ error) {
	registered := api.Schema{Subject: "schema-value", Content: api.Content{Type: schema.JSON, Text: jsonEventSchema}}
	if _, err := client.OverKafka(n.client).Register(ctx, registered, false); err != nil {
		return nil, err
	}
	for _, mode := range []string{config.TableSchema, config.TableJSON} {
		bytes, err := n.loadJSON(ctx, mode, int64(1.5e6**scale))
		if err != nil {
			return nil, err
		}
		used, err := spent(n.broker, func() error { return n.backfill(ctx, mode, mode) })
		_, checkErr := n.checkTable(ctx, mode)
		if err := errors.Join(err, checkErr); err != nil {
			return nil, err
		}
		figures = append(figures, figure{mode + ": CPU s/GB", used.cpuS / bytes * 1e9})
	}
	return append(figures, figure{followingCost, figures[1].Value / figures[0].Value}), nil
}

func loadWidening(context.Context, *sandbox) (tieredRound, error) {
	return func(ctx context.Context) (all []figure, _ error) {
		for _, millions := range []float64{1, 10} {
			figures, err := onTableNode(ctx, time.Minute, func(n *tableNode) ([]figure, error) {
				return n.measureWidening(ctx, millions)
			})
			if err != nil {
				return nil, err
			}
			all = append(all, figures...)
		}
		return append(all,
			figure{wideningTime, all[2].Value / all[0].Value / 10}, figure{wideningPeak, all[3].Value / all[1].Value}), nil
	}, nil
}

// measureWidening takes the time from a fraction's arrival until the table has it.
func (n *tableNode) measureWidening(ctx context.Context, millions float64) ([]figure, error) {
	const topic, resetPeak = "events", "5"
	_, err := n.loadJSON(ctx, topic, int64(millions*1e6**scale))
	if err == nil {
		err = n.backfill(ctx, topic, config.TableJSON)
	}
	if err == nil {
		err = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.nodes[0].ID()), []byte(resetPeak), 0)
	}
	if err != nil {
		return nil, err
	}
	used, err := spent(n.broker, func() error {
		n.records[topic]++
		fraction := &kgo.Record{Topic: topic, Value: []byte(`{"amount":9.5}`)}
		return errors.Join(n.producer.ProduceSync(ctx, fraction).FirstErr(), n.flush(ctx, topic))
	})
	_, checkErr := n.checkTable(ctx, topic)
	peakKB, peakErr := n.procNumber("status", "VmHWM:")
	rows := fmt.Sprint(millions, " million rows: ")
	figures := []figure{{rows + "s", used.seconds}, {rows + "peak memory, MB", peakKB / 1e3}}
	return figures, errors.Join(err, checkErr, peakErr)
}
