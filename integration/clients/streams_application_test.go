//go:build clients

package clients

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/diskless"
)

// A stateful application with exactly-once processing runs as two instances. While input arrives, the
// group's coordinator is killed, and then one instance. Each word's counts must be 1, 2, 3 and so on,
// up to the number of times that it was produced.
func TestStreamsApplicationCountsExactlyOnceThroughKills(t *testing.T) {
	countThroughKills(t, formStreamsCluster(t), "first", "second")
}

// All topics are diskless, with the default linger, and each instance names a zone. Streams appends to its
// client.id, so the zone comes first.
func TestDisklessStreamsApplicationCountsExactlyOnce(t *testing.T) {
	store := t.TempDir()
	cluster := formStreamsCluster(t, "--storage", "file://"+store, "--set", "log.diskless.enable=true")
	counted := countThroughKills(t, cluster, "diskless_az=rack1,first", "diskless_az=rack2,second")
	const topics = 4 // input, repartition, changelog and output
	diskless.ExpectRecords(t, store, topics*counted)
}

// countThroughKills takes the client ids of the two instances, and returns the number of input records.
func countThroughKills(t *testing.T, cluster nodes, clientIDs ...string) int {
	libs := kafkaLibs(t)
	classes := compiled(t, libs)
	var seeds []string
	for _, b := range cluster {
		seeds = append(seeds, b.address)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	w := newWordCheck(ctx, t, seeds)

	var instances []*member
	for port, id := range clientIDs {
		cmd := libs.Program(t.Context(), classes, "StreamsCounting", strings.Join(seeds, ","), t.TempDir(),
			strconv.Itoa(port+1), id)
		instances = append(instances, startMember(t, cmd, "running"))
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the instances said:\n%s\n%s", instances[0], instances[1])
		}
	})
	for _, m := range instances {
		m.await(t, "4 active and 2 standby tasks, 2 hosts")
	}

	stop := make(chan struct{})
	produced := make(chan map[string]int, 1)
	go func() { produced <- w.produceUntil(stop) }()
	w.awaitMore(200)
	coordinator := kadm.NewClient(w.client).FindGroupCoordinators(ctx, "counting")["counting"]
	if coordinator.Err != nil {
		t.Fatal(coordinator.Err)
	}
	cluster[coordinator.NodeID-1].Kill()
	w.awaitMore(500)
	instances[0].end(ctx, t, syscall.SIGKILL)
	instances[1].await(t, "8 active and 0 standby tasks, 1 hosts")
	close(stop)

	want, total := <-produced, 0
	for _, n := range want {
		total += n
	}
	w.awaitMore(total - w.total)
	for word, n := range want {
		if w.counts[word] != n {
			t.Errorf("%s was produced %d times and counted %d times", word, n, w.counts[word])
		}
	}
	t.Logf("%d records were counted", w.total)
	return total
}

// formStreamsCluster starts a node in each of three racks. Streams groups have standbys and notice a death soon.
func formStreamsCluster(t *testing.T, settings ...string) nodes {
	for _, s := range []string{
		"group.streams.min.session.timeout.ms=6000", "group.streams.session.timeout.ms=6000",
		"group.streams.min.heartbeat.interval.ms=500", "group.streams.heartbeat.interval.ms=500",
		"group.streams.num.standby.replicas=1", "offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3",
	} {
		settings = append(settings, "--set", s)
	}
	all := nodes{startOttla(t, append(settings, "--set", "broker.rack=rack1")...)}
	t.Cleanup(all[0].Kill)
	settings = append(settings, all[0].joinArgs(t)...)
	for len(all) < 3 {
		b := startOttla(t, append(settings, "--set", fmt.Sprint("broker.rack=rack", len(all)+1))...)
		t.Cleanup(b.Kill)
		all = append(all, b)
		all.await(t)
	}
	return all
}

// wordCheck writes the application's input and reads its committed output.
type wordCheck struct {
	ctx    context.Context
	t      *testing.T
	client *kgo.Client
	counts map[string]int
	total  int
}

func wordClient(t *testing.T, seeds []string) *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMinAge(200*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func newWordCheck(ctx context.Context, t *testing.T, seeds []string) *wordCheck {
	client := wordClient(t, seeds)
	for _, topic := range []string{"words", "counts"} {
		if _, err := kadm.NewClient(client).CreateTopic(ctx, 4, 3, nil, topic); err != nil {
			t.Fatal(err)
		}
	}
	client.AddConsumeTopics("counts")
	return &wordCheck{ctx: ctx, t: t, client: client, counts: map[string]int{}}
}

// produceUntil returns how often it has produced each word.
func (w *wordCheck) produceUntil(stop <-chan struct{}) map[string]int {
	produced := map[string]int{}
	for n, tick := 0, time.Tick(50*time.Millisecond); ; {
		select {
		case <-stop:
			return produced
		case <-w.ctx.Done():
			return produced
		case <-tick:
		}
		var records []*kgo.Record
		for ; len(records) < 10; n++ {
			records = append(records, &kgo.Record{Topic: "words", Value: fmt.Append(nil, "word", n%23)})
		}
		for _, r := range w.client.ProduceSync(w.ctx, records...) {
			if r.Err == nil {
				produced[string(r.Record.Value)]++
			} else if w.ctx.Err() == nil {
				w.t.Error(r.Err)
			}
		}
	}
}

// awaitMore reads at least n more counts, and checks that each follows the last one of its word.
func (w *wordCheck) awaitMore(n int) {
	w.t.Helper()
	for goal := w.total + n; w.total < goal; {
		fetches := w.client.PollFetches(w.ctx)
		if err := w.ctx.Err(); err != nil {
			w.t.Fatalf("%d of %d counts have arrived: %v", w.total, goal, err)
		}
		for r := range fetches.RecordsAll() {
			word := string(r.Key)
			w.total++
			if w.counts[word]++; string(r.Value) != strconv.Itoa(w.counts[word]) {
				w.t.Fatalf("count number %d of %s is %s", w.counts[word], word, r.Value)
			}
		}
	}
}
