package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"ottla/integration/process"
	"ottla/internal/admin/groupadmin"
)

var consoleWorkloads = []workload{
	{
		name: "console-pages", what: "every page of the console, on three nodes with 10,000 topics and 10,000 groups",
		variants: ottlaOnly, cold: true,
		run: manyTopics{topics: 10_000, partitions: 1, each: 500, then: timeConsolePages}.run,
	},
	{
		name: "console-memory", what: "memory of an idle node whose console is unused, against one with the console off",
		variants: ottlaOnly, cold: true, run: measureConsoleMemory,
	},
}

const (
	consoleLoads  = 5  // of each page
	consoleQueues = 50 // one full page
)

// timeConsolePages reports the median time of each page, and the slowest single load of any.
func timeConsolePages(ctx context.Context, c *cluster, s script) (did work, err error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].address), kgo.TransactionalID("open"),
		kgo.TransactionTimeout(10*time.Minute))
	if err != nil {
		return work{}, err
	}
	defer cl.Close()
	if err := fillForConsole(ctx, cl, s.names); err != nil {
		return work{}, err
	}
	var slowest float64
	for _, page := range consolePages(s.names[0]) {
		var times []float64
		for range consoleLoads {
			began := time.Now()
			if _, err := c.nodes[1].look(ctx, page[1]); err != nil {
				return work{}, err
			}
			times = append(times, milliseconds(time.Since(began)))
		}
		slowest = max(slowest, slices.Max(times))
		did.figures = append(did.figures, figure{page[0] + ", ms", median(times)})
	}
	did.figures = append(did.figures, figure{"slowest single load, ms", slowest})
	return did, nil
}

// consolePages returns the name and the path of every page that reads from the cluster. name is that
// of a topic and of a group.
func consolePages(name string) [][2]string {
	pages := [][2]string{{"overview", "/"}}
	for _, path := range []string{
		"health", "topics", "groups", "queues", "transactions", "transactions/hanging", "nodes", "reassignments", "balance",
		"users", "acls", "quotas",
	} {
		pages = append(pages, [2]string{path, "/console/" + path})
	}
	for _, page := range [][2]string{
		{"topics", "q=999"}, {"groups", "q=999"},
		{"topic", "name=" + name}, {"topic/records", "name=" + name}, {"topic/config", "name=" + name},
		{"topic/consumers", "name=" + name},
		{"topic/record", "partition=0&offset=0&name=" + name},
		{"group", "name=" + name}, {"group/members", "name=" + name}, {"group/configs", "name=" + name},
		{"group/reset", "to=end&name=" + name},
		{"queue", "name=queue-0"}, {"queue/explain", "offset=0&name=queue-0"}, {"queue/dead-letters", "name=queue-0"},
		{"transaction", "id=open"}, {"node", "id=1"},
	} {
		label := page[0]
		if page[1] == "q=999" {
			label += " search"
		}
		pages = append(pages, [2]string{label, "/console/" + page[0] + "?" + page[1]})
	}
	return pages
}

// fillForConsole gives every topic a group of the same name, and adds queues and an open transaction.
func fillForConsole(ctx context.Context, cl *kgo.Client, names []string) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: names[0], Value: []byte("unread")}).FirstErr(); err != nil {
		return err
	}
	var committing errgroup.Group
	committing.SetLimit(100)
	for _, name := range names {
		committing.Go(func() error {
			return kadm.NewClient(cl).CommitAllOffsets(ctx, name, kadm.OffsetsList{{Topic: name, LeaderEpoch: -1}}.Offsets())
		})
	}
	if err := committing.Wait(); err != nil {
		return fmt.Errorf("create the groups: %w", err)
	}
	for i := range consoleQueues {
		if _, err := groupadmin.CreateQueue(ctx, cl, groupadmin.QueueSpec{Name: fmt.Sprint("queue-", i)}); err != nil {
			return err
		}
	}
	return nil
}

func measureConsoleMemory(ctx context.Context, like broker, _ string) (work, error) {
	on, errOn := like.program.idleMemory(ctx, "on")
	off, errOff := like.program.idleMemory(ctx, "off")
	return work{figures: []figure{{idleNodeMemory, on}, {"off, MB", off}, {"difference, MB", on - off}}},
		errors.Join(errOn, errOff)
}

// idleNodeMemory names the memory of a node with the default settings, whose console is unused.
const idleNodeMemory = "unused, MB"

// idleMemory returns the resident memory of a new node with a value of ottla.console.
func (p program) idleMemory(ctx context.Context, mode string) (_ float64, err error) {
	n := &node{broker: broker{program: p}, join: []string{"--set", "ottla.console=" + mode}}
	var errs [3]error
	n.address, errs[0] = process.FreeAddress()
	n.http, errs[1] = process.FreeAddress()
	n.data, errs[2] = os.MkdirTemp("", "ottla-bench")
	defer func() { err = errors.Join(err, os.RemoveAll(n.data)) }()
	if err := errors.Join(errs[:]...); err != nil {
		return 0, err
	}
	if err = n.start(ctx); n.Process != nil {
		defer n.Kill()
	}
	if err != nil {
		return 0, err
	}
	if err := pause(ctx, 3*time.Second); err != nil {
		return 0, err
	}
	u, err := usageOf(n.broker)
	return u.rssMB, err
}
