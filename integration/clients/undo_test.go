//go:build clients

package clients

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/integration/process"
	"ottla/internal/admin/trashadmin"
)

func TestApplicationsGoOnThroughADeletionAndItsUndo(t *testing.T) { deleteAndRestoreOrders(t, false) }

func TestApplicationsGoOnThroughAKillDuringTheUndo(t *testing.T) { deleteAndRestoreOrders(t, true) }

// deleteAndRestoreOrders runs on three nodes with default settings. Only the clients that the command names are
// restarted.
func deleteAndRestoreOrders(t *testing.T, kill bool) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	c := &trashCluster{t, ctx, nodes{startOttla(t)}}
	for range 2 {
		c.all = append(c.all, startOttla(t, c.all[0].joinArgs(t)...))
		c.all.await(t)
	}
	var seeds []string
	for _, b := range c.all {
		seeds = append(seeds, b.address)
		t.Cleanup(func() { b.Kill() })
	}
	c.run("topic create orders shipped --partitions 6")
	c.run("queue create queue --topic orders")
	a := startOrderApplications(ctx, t, seeds)
	defer a.logErrors()
	a.awaitProgress("at the start")
	from := a.acknowledged() // most consumers began at the end
	a.awaitProgress("before the deletion")

	c.kafkaTopics("--delete", "--topic", "orders")
	time.Sleep(80 * time.Second) // a Java client that is blocked for its max.block.ms has recovered
	t.Logf("acknowledged at the start %v, and before the restore %v", from, a.acknowledged())
	streamsStopped := a.streamsMissedItsTopic()
	restore := startMember(t, exec.CommandContext(ctx, process.Binary, "topic", "restore", "orders",
		"-b", strings.Join(seeds, ",")), "")
	if kill {
		a.killDuringSwap(c.all[0]) // it drives the swap
	}
	if err := <-restore.ended; err != nil {
		t.Fatalf("%v\n%s", err, restore)
	}
	t.Log(restore)
	if !strings.Contains(restore.String(), "franz-go") {
		t.Error("the command does not name franz-go")
	}
	a.stopFranz()
	a.startFranz()
	if streamsStopped {
		t.Log("the deletion has stopped the Streams application")
		if !strings.Contains(restore.String(), "Kafka Streams") {
			t.Error("the command does not name Kafka Streams")
		}
		a.startStreams()
	}
	a.awaitProgress("after the restore")
	a.stopProducing()
	a.await("at the end", func() []string {
		unfinished := slices.DeleteFunc(slices.Clone(orderProducers), func(name string) bool { return a.done[name] })
		return append(unfinished, a.missing(from, nil)...)
	})
	a.expectStoredOnce(c.run("consume orders --exit-at-end")) // an aborted value is never acknowledged
	t.Log(c.run("cluster health"))
}

// streamsMissedItsTopic reports whether Kafka Streams has stopped, as it does if it looks for its source topic between
// the deletion and the moment at which another client creates the topic again.
func (b *orderBook) streamsMissedItsTopic() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for text := range b.errors {
		if strings.HasPrefix(text, "streams has stopped") && strings.Contains(text, "MissingSourceTopicException") {
			return true
		}
	}
	return false
}

func (a *orderApplications) killDuringSwap(b *broker) {
	for cl := a.client(); ; {
		id, err := trashadmin.RunningSwap(a.ctx, cl, "orders")
		if err != nil {
			a.t.Fatal(err)
		}
		if !id.IsZero() {
			break
		}
	}
	b.Kill()
	time.Sleep(5 * time.Second)
	b.restart(a.t)
}

// acknowledged counts each producer's records.
func (b *orderBook) acknowledged() map[string]int {
	b.mu.Lock()
	defer b.mu.Unlock()
	counts := map[string]int{}
	for _, name := range orderProducers {
		counts[name] = len(b.acked[name])
	}
	return counts
}

// missing describes what the consumers lack of a range of each producer's records. The caller holds mu.
func (b *orderBook) missing(from, to map[string]int) (lacks []string) {
	for _, consumer := range orderConsumers {
		for _, producer := range orderProducers {
			values := b.acked[producer]
			if to != nil {
				values = values[:to[producer]]
			}
			values = slices.DeleteFunc(slices.Clone(values[from[producer]:]),
				func(value string) bool { return b.got[consumer][value] > 0 })
			if len(values) > 0 {
				lacks = append(lacks, fmt.Sprintf("%s lacks %d from %s on", consumer, len(values), values[0]))
			}
		}
	}
	return lacks
}

// await calls problems with mu held, until it returns none.
func (a *orderApplications) await(when string, problems func() []string) {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.ctx, 90*time.Second)
	defer cancel()
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		a.mu.Lock()
		left := problems()
		a.mu.Unlock()
		if len(left) == 0 {
			a.t.Logf("%s: waited %v", when, time.Since(began).Round(time.Second))
			return
		}
		if ctx.Err() != nil {
			a.t.Fatalf("%s:\n%s", when, strings.Join(left, "\n"))
		}
	}
}

// awaitProgress waits until each consumer has a record of each producer that was acknowledged after the call.
func (a *orderApplications) awaitProgress(when string) {
	a.t.Helper()
	from := a.acknowledged()
	a.await(when, func() (stuck []string) {
		for _, consumer := range orderConsumers {
			for _, producer := range orderProducers {
				isRead := func(value string) bool { return a.got[consumer][value] > 0 }
				if fresh := a.acked[producer][from[producer]:]; !slices.ContainsFunc(fresh, isRead) {
					stuck = append(stuck, fmt.Sprintf("%s has none of %d new records of %s", consumer, len(fresh), producer))
				}
			}
		}
		return stuck
	})
}

// expectStoredOnce takes the topic's values, one on each line.
func (a *orderApplications) expectStoredOnce(topic string) {
	stored := map[string]int{}
	for value := range strings.FieldsSeq(topic) {
		stored[value]++
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for producer, values := range a.acked {
		for _, value := range values {
			if mayRepeat := producer == "librdkafka"; stored[value] == 0 || (stored[value] > 1 && !mayRepeat) {
				a.t.Errorf("the topic has %s %d times", value, stored[value])
			}
		}
	}
	for _, consumer := range orderConsumers {
		repeated := 0
		for _, count := range a.got[consumer] {
			repeated += count - 1
		}
		a.t.Logf("%s got %d records, and %d again", consumer, len(a.got[consumer]), repeated)
	}
}

func (a *orderApplications) logErrors() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, text := range slices.Sorted(maps.Keys(a.errors)) {
		a.t.Logf("%d times: %s", a.errors[text], text)
	}
}
