//go:build storage

package storage

// Java, librdkafka and franz-go write the same traffic, each under its own name. Round R of client NAME is
//   - a transaction with the value NAME-R in each partition of "orders", aborted if R % 3 == 2;
//   - the key NAME-(R % 10) with the value R in the compacted topic "state";
//   - the job NAME-R in "jobs".
//
// At the end a client deletes its keys 0 to 2. Readers print "PARTITION OFFSET KEY VALUE", with - for null.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const orderPartitions, stateKeys, deletedKeys = 3, 10, 3

func aborts(round int) bool { return round%3 == 2 }

func (c *cluster) createTrafficTopics(configs ...string) {
	c.t.Helper()
	c.create("orders", orderPartitions, configs...)
	c.create("jobs", 1, configs...)
	c.create("state", 1, append([]string{"cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01",
		"max.compaction.lag.ms=1000"}, configs...)...)
}

type goTraffic struct {
	name                      string
	transactional, idempotent *kgo.Client
}

func (c *cluster) newGoTraffic() goTraffic { return c.newNamedTraffic("go") }

func (c *cluster) newNamedTraffic(name string, opts ...kgo.Opt) goTraffic {
	return goTraffic{name, c.client(append(opts, kgo.TransactionalID(name))...), c.client(opts...)}
}

func (g goTraffic) round(ctx context.Context, round int) error {
	value := fmt.Append(nil, g.name+"-", round)
	var orders []*kgo.Record
	for p := range int32(orderPartitions) {
		orders = append(orders, &kgo.Record{Topic: "orders", Partition: p, Value: value})
	}
	if err := g.transactional.BeginTransaction(); err != nil {
		return err
	}
	if err := g.transactional.ProduceSync(ctx, orders...).FirstErr(); err != nil {
		return err
	}
	if err := g.transactional.EndTransaction(ctx, kgo.TransactionEndTry(!aborts(round))); err != nil {
		return err
	}
	key := fmt.Append(nil, g.name+"-", round%stateKeys)
	state := &kgo.Record{Topic: "state", Key: key, Value: fmt.Append(nil, round)}
	return g.idempotent.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Value: value}, state).FirstErr()
}

// writeUntil counts its rounds, and finishes once stop is closed.
func (g goTraffic) writeUntil(ctx context.Context, stop <-chan struct{}, rounds *atomic.Int64) error {
	for round := 0; ; round++ {
		if err := g.round(ctx, round); err != nil {
			return fmt.Errorf("the franz-go client %q: %w", g.name, err)
		}
		rounds.Add(1)
		select {
		case <-stop:
			return g.finish(ctx)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (g goTraffic) finish(ctx context.Context) error {
	var tombstones []*kgo.Record
	for key := range deletedKeys {
		tombstones = append(tombstones, &kgo.Record{Topic: "state", Key: fmt.Append(nil, g.name+"-", key)})
	}
	return g.idempotent.ProduceSync(ctx, tombstones...).FirstErr()
}

func line(r *kgo.Record) string {
	return fmt.Sprintf("%d %d %s %s", r.Partition, r.Offset, cmp.Or(string(r.Key), "-"), cmp.Or(string(r.Value), "-"))
}

func lines(records []*kgo.Record) (lines []string) {
	for _, r := range records {
		lines = append(lines, line(r))
	}
	return lines
}

// checkSequence wants each client's rounds once and in order in a partition, but for those that skip names.
func checkSequence(t *testing.T, lines []string, partition int, rounds map[string]int, skip func(int) bool) {
	t.Helper()
	got := map[string][]string{}
	for _, l := range lines {
		if f := strings.Fields(l); f[0] == fmt.Sprint(partition) {
			name, _, _ := strings.Cut(f[3], "-")
			got[name] = append(got[name], f[3])
		}
	}
	sameLines(t, "the writers", sortedKeys(got), sortedKeys(rounds))
	for name, count := range rounds {
		var want []string
		for round := range count {
			if !skip(round) {
				want = append(want, fmt.Sprint(name, "-", round))
			}
		}
		sameLines(t, fmt.Sprintf("the records of %s in partition %d", name, partition), got[name], want)
	}
}

func checkOrders(t *testing.T, lines []string, rounds map[string]int, committed bool) {
	t.Helper()
	for p := range orderPartitions {
		checkSequence(t, lines, p, rounds, func(round int) bool { return committed && aborts(round) })
	}
}

// latestValues returns "KEY VALUE" for the last record of each key, sorted. Tombstones are included.
func latestValues(lines []string) (latest []string) {
	values := map[string]string{}
	for _, l := range lines {
		f := strings.Fields(l)
		values[f[2]] = f[3]
	}
	for _, key := range sortedKeys(values) {
		latest = append(latest, key+" "+values[key])
	}
	return latest
}

// finalState is what latestValues must return for "state".
func finalState(rounds map[string]int) (state []string) {
	for name, count := range rounds {
		for round := count - stateKeys; round < count; round++ {
			value := fmt.Sprint(round)
			if round%stateKeys < deletedKeys {
				value = "-"
			}
			state = append(state, fmt.Sprintf("%s-%d %s", name, round%stateKeys, value))
		}
	}
	slices.Sort(state)
	return state
}
