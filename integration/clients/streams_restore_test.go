//go:build clients

package clients

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
)

// An exactly-once application with default topics counts under load, until all nodes are killed and their disks
// deleted. In the restored cluster each word's counts must be 1, 2, 3 and so on, up to its number in the input.
func TestStreamsApplicationCountsExactlyOnceAfterARestore(t *testing.T) {
	libs := kafkaLibs(t)
	classes, state, store := compiled(t, libs), t.TempDir(), "file://"+t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	count := func(seeds ...string) *member {
		cmd := libs.Program(ctx, classes, "StreamsCounting", strings.Join(seeds, ","), state, "1")
		m := startMember(t, cmd, "running")
		m.await(t, "8 active")
		return m
	}
	ottla := func(args ...string) string {
		r := process.Run(exec.CommandContext(ctx, process.Binary, args...))
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		return r.Stdout
	}

	cluster := formStreamsCluster(t, "--storage", store)
	seeds := []string{cluster[0].address, cluster[1].address, cluster[2].address}
	ottla("config", "set", "cluster", "ottla.backup.enable=true", "--brokers", seeds[0])
	untilLoss, lose := context.WithCancel(ctx)
	defer lose()
	before := newWordCheck(untilLoss, t, seeds)
	application := count(seeds...)
	produced := make(chan map[string]int, 1)
	go func() { produced <- before.produceUntil(nil) }()
	before.awaitMore(9000) // long enough for the application to purge its repartition topic
	lose()
	for _, b := range cluster {
		b.Kill()
		if err := os.RemoveAll(b.data); err != nil {
			t.Fatal(err)
		}
	}
	application.end(ctx, t, syscall.SIGKILL)
	before.client.Close()
	<-produced

	data := filepath.Join(t.TempDir(), "restored")
	t.Log(ottla("cluster", "restore", "--from", store, "--data", data))
	node := serveOttla(t, data, "--storage", store, "--set", "group.streams.min.session.timeout.ms=6000",
		"--set", "group.streams.session.timeout.ms=6000")
	health := process.Run(exec.CommandContext(ctx, process.Binary, "cluster", "health", "--brokers", node.address))
	if !strings.Contains(health.Stdout, "state.dir") {
		t.Errorf("health does not warn of the application's local state: %s", health)
	}
	want, total := wordsOf(ctx, t, node.address)
	t.Logf("%d records were counted before the loss, and %d are restored", before.total, total)
	if total == 0 {
		t.Fatal("no input is restored")
	}
	after := &wordCheck{ctx: ctx, t: t, client: wordClient(t, []string{node.address}), counts: map[string]int{}}
	after.client.AddConsumeTopics("counts")
	application = count(node.address)
	after.awaitMore(total)
	if !maps.Equal(after.counts, want) {
		t.Errorf("the counts are %v, and the restored input has %v", after.counts, want)
	}

	// Only new input shows whether the restored state is right.
	briefly, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	after.produceUntil(briefly.Done())
	want, total = wordsOf(ctx, t, node.address)
	after.awaitMore(total - after.total)
	if !maps.Equal(after.counts, want) {
		t.Errorf("with new input the counts are %v, want %v", after.counts, want)
	}
	application.end(ctx, t, syscall.SIGKILL)
}

// wordsOf counts the application's input.
func wordsOf(ctx context.Context, t *testing.T, seed string) (words map[string]int, total int) {
	client := wordClient(t, []string{seed})
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, "words")
	if err != nil || ends.Error() != nil {
		t.Fatal(err, ends.Error())
	}
	ends.Each(func(end kadm.ListedOffset) { total += int(end.Offset) })
	client.AddConsumeTopics("words")
	words = map[string]int{}
	for read := 0; read < total; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d of %d words: %v", read, total, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { words[string(r.Value)]++ })
		read += fetches.NumRecords()
	}
	return words, total
}
