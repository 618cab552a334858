package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/tableconfig"
	"ottla/protocol/config"
)

// After the first rows, each of upsertCommits updates upsertRows random keys.
const upsertCommits, upsertRows = 8, 100_000

// tableUpserts has ottla keep one row for each key. For the smaller table, Spark does the same with MERGE.
type tableUpserts struct{ spark *spark }

func (w tableUpserts) load(ctx context.Context, s *sandbox) (_ tieredRound, err error) {
	if !*alone {
		w.spark, err = startSpark(ctx, s)
	}
	return w.round, err
}

func (w tableUpserts) round(ctx context.Context) (all []figure, _ error) {
	for _, millions := range []float64{1, 10} {
		figures, err := onTableNode(ctx, 1000*time.Hour, func(n *tableNode) ([]figure, error) {
			return w.measure(ctx, n, int64(millions*1e6**scale))
		})
		if err != nil {
			return nil, err
		}
		for _, f := range figures {
			all = append(all, figure{fmt.Sprint(millions, " million keys: ", f.Name), f.Value})
		}
		w.spark = nil
	}
	return all, nil
}

func (w tableUpserts) measure(ctx context.Context, n *tableNode, keys int64) ([]figure, error) {
	const topic = "events"
	if err := n.createEvents(ctx, topic); err != nil {
		return nil, err
	}
	if err := n.sendKeys(ctx, topic, keys, func(i int64) int64 { return i }); err != nil {
		return nil, err
	}
	var ours, theirs []upsertCost
	for commit := range 1 + upsertCommits {
		var err error
		if commit == 0 {
			err = n.configure(ctx, topic,
				map[string]*string{config.IcebergMode: new(config.TableSchema), tableconfig.Upsert: new("true")})
		} else {
			err = n.sendKeys(ctx, topic, upsertRows, func(int64) int64 { return n.random.Int64N(keys) })
		}
		own, flushErr := n.costOfFlush(ctx, topic)
		if err := errors.Join(err, flushErr); err != nil {
			return nil, err
		}
		ours = append(ours, own)
		if w.spark != nil {
			used, bytes, err := w.spark.write(ctx, sparkJob{n.broker.address, topic, "upsert", eventSchema, keys})
			if err != nil {
				return nil, err
			}
			theirs = append(theirs, upsertCost{used.cpuS, float64(bytes) / 1e6})
		}
	}
	n.records[topic] = keys
	_, err := n.checkTable(ctx, topic)
	peakKB, peakErr := n.procNumber("status", "VmHWM:")
	own, other := meanUpdate(ours), meanUpdate(theirs)
	figures := []figure{
		{"first rows, CPU s", ours[0].cpuS}, {"first rows, MB written", ours[0].writtenMB},
		{"a commit, CPU s", own.cpuS}, {"a commit, MB written", own.writtenMB}, {"peak memory, MB", peakKB / 1e3},
	}
	if w.spark != nil {
		figures = append(figures, figure{"Spark's MERGE, CPU s", other.cpuS},
			figure{"Spark's MERGE, MB written", other.writtenMB}, figure{"updates" + tableCPURatio, own.cpuS / other.cpuS})
	}
	return figures, errors.Join(err, peakErr)
}

type upsertCost struct{ cpuS, writtenMB float64 }

// meanUpdate leaves out the commit of the first rows.
func meanUpdate(commits []upsertCost) (mean upsertCost) {
	for i := 1; i < len(commits); i++ {
		mean.cpuS += commits[i].cpuS / upsertCommits
		mean.writtenMB += commits[i].writtenMB / upsertCommits
	}
	return mean
}

func (n *tableNode) costOfFlush(ctx context.Context, topic string) (upsertCost, error) {
	before, beforeErr := n.procNumber("io", "wchar:")
	used, err := spent(n.broker, func() error { return n.flush(ctx, topic) })
	after, afterErr := n.procNumber("io", "wchar:")
	return upsertCost{used.cpuS, (after - before) / 1e6}, errors.Join(beforeErr, err, afterErr)
}

// procNumber returns the number after a label in one of the node's files in /proc.
func (n *tableNode) procNumber(file, label string) (number float64, _ error) {
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", n.nodes[0].ID(), file))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(content), label)
	_, err = fmt.Sscan(rest, &number)
	return number, err
}

func (n *tableNode) sendKeys(ctx context.Context, topic string, count int64, keyOf func(i int64) int64) error {
	defer flushPageCache()
	sent := kgo.AbortingFirstErrPromise(n.producer)
	for i := range count {
		n.producer.Produce(ctx, n.event(topic, keyOf(i)), sent.Promise())
	}
	return sent.Err()
}
