package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/storage/restore"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// startStoppable starts a node on a data directory, and returns a function that stops it.
func startStoppable(t *testing.T, data, storage string) (b broker, stop func()) {
	t.Helper()
	n, err := ottla.Start(t.Context(), ottla.Config{
		Data: data, Storage: storage, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Properties: map[string]string{
			"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2",
			"share.coordinator.state.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2",
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return broker{data: data, address: n.Addr().String()}, stop
}

// withClient calls use with a client of the broker.
func (b broker) withClient(t *testing.T, use func(context.Context, *kgo.Client) error, opts ...kgo.Opt) {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.address), kgo.MetadataMinAge(10*time.Millisecond))...)
	if err == nil {
		defer cl.Close()
		err = use(t.Context(), cl)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (b broker) uploadRecords(t *testing.T) {
	t.Helper()
	b.withClient(t, func(ctx context.Context, cl *kgo.Client) error {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.UnknownTags.Set(protocol.StorageCommandTag, []byte(`{"op":"`+status.Flush+`"}`))
		resp, err := req.RequestWith(ctx, cl)
		if err == nil && resp.ErrorCode != 0 {
			t.Fatalf("flush: %s", *resp.ErrorMessage)
		}
		return err
	})
}

func (b broker) produceInTransaction(t *testing.T, topic, value string, end kgo.TransactionEndTry) {
	t.Helper()
	b.withClient(t, func(ctx context.Context, cl *kgo.Client) error {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
			return err
		}
		return cl.EndTransaction(ctx, end)
	}, kgo.TransactionalID("writer"))
}

func TestRestoreFromACopyOfTheDefaultStore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	old, stop := startStoppable(t, filepath.Join(dir, "old"), "")
	old.says(t, "", "topic create tiered paid -p 1 -c remote.storage.enable=true")
	old.says(t, "", "topic create local -p 1")
	old.says(t, "", "queue create jobs --topic tiered --no-dead-letters")
	old.says(t, "a\nb\nc\n", "produce tiered")
	old.says(t, "x\ny\n", "produce local")
	old.produceInTransaction(t, "paid", "before", kgo.TryCommit)
	old.produceInTransaction(t, "paid", "aborted", kgo.TryAbort)
	old.produceInTransaction(t, "paid", "also", kgo.TryCommit) // it has waited for the earlier markers
	old.says(t, "", "consume tiered --group slow --count 1", "a")
	old.uploadRecords(t)
	old.says(t, "lost\n", "produce tiered")
	old.says(t, "", "consume tiered --group fast --count 4", "lost")
	old.says(t, "", "consume tiered --share --group jobs --count 4", "lost")
	stop()

	// The store moves into the new data directory, where a node finds it by default.
	data := filepath.Join(dir, "new")
	store := filepath.Join(data, "ottla.objects")
	if err := os.CopyFS(store, os.DirFS(filepath.Join(old.data, "ottla.objects"))); err != nil {
		t.Fatal(err)
	}
	command := func(args string, want ...string) string {
		t.Helper()
		out, err := run(t.Context(), nil, strings.Fields("cluster restore --from "+store+" "+args)...)
		for _, w := range want {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), w) {
				t.Errorf("the output lacks %q:\n%s", w, out)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	command("--dry-run --data "+data, "tiered-0 true 0 3 3-3", "local-0 false 2 2 0-1", "fast consumer tiered-0 4 3",
		"jobs share tiered-0 4 3", "transactions may no longer be atomic", "nothing was changed")
	command("--data "+data, "ottla serve --data "+data)

	restored, stop := startStoppable(t, data, "")
	restored.says(t, "d\n", "produce tiered")
	restored.says(t, "z\n", "produce local")
	restored.produceInTransaction(t, "paid", "after", kgo.TryCommit)
	for line, want := range map[string]string{
		"consume tiered --exit-at-end":                  "a\nb\nc\nd\n",
		"consume tiered --group slow --count 3":         "b\nc\nd\n",
		"consume tiered --group fast --count 1":         "d\n",
		"consume tiered --share --group jobs --count 1": "d\n",
		"consume local --offset 2 --count 1":            "z\n",
	} {
		if got := restored.says(t, "", line); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	var committed []string
	restored.withClient(t, func(ctx context.Context, cl *kgo.Client) error {
		for len(committed) < 3 {
			fetches := cl.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return err
			}
			fetches.EachRecord(func(r *kgo.Record) { committed = append(committed, string(r.Value)) })
		}
		return nil
	}, kgo.ConsumeTopics("paid"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if got := strings.Join(committed, " "); got != "before also after" {
		t.Errorf("committed records: %s", got)
	}
	restored.uploadRecords(t)
	stop()

	var report restore.Report
	third := filepath.Join(dir, "third")
	if _, err := run(t.Context(), nil, "cluster", "restore", "--from", store, "--data", third); err == nil ||
		!strings.Contains(err.Error(), "inside the old data directory "+data) {
		t.Fatalf("a restore from a store in a data directory: %v", err)
	}
	outside := filepath.Join(dir, "store")
	if err := os.Rename(store, outside); err != nil {
		t.Fatal(err)
	}
	store = outside
	if err := json.Unmarshal([]byte(command("-o json --data "+third)), &report); err != nil {
		t.Fatal(err)
	}
	if p := report.Partitions[2]; report.Generation != 3 || p.End != 4 || p.LostFrom != p.LostTo || len(report.Moved) > 0 {
		t.Errorf("%+v", report)
	}
	if _, err := ottla.Start(t.Context(), ottla.Config{Data: third, Listen: "127.0.0.1:0"}); err == nil ||
		!strings.Contains(err.Error(), "--storage file://"+store) {
		t.Fatalf("a start without the store: %v", err)
	}
	again, _ := startStoppable(t, third, "file://"+store)
	again.says(t, "", "consume tiered --exit-at-end", "a b c d")
}

func TestARestoreRefusesTheSettingsOfANodeWithOneRole(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "server.properties")
	for roles, want := range map[string]string{
		"broker": "names one role", "controller": "names one role", "controller, broker": "no cluster has used",
	} {
		if err := os.WriteFile(file, []byte("process.roles="+roles), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := run(t.Context(), nil, "cluster", "restore", "--from", t.TempDir(), "--data", dir+"/new", "--config", file)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("process.roles=%s: got %v, want %q", roles, err, want)
		}
	}
}
