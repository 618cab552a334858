package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/group"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/memnet"
)

// lagCluster is three nodes in a synctest bubble. Group "g" is 100 records and one hour behind on
// each of the six partitions of topic "t", which have one replica each.
type lagCluster struct {
	network *memnet.Network
	nodes   []*Node
	admin   *kadm.Client
}

func lagHost(i int) string { return fmt.Sprintf("10.0.0.%d", i+1) }

func startMemoryNode(t *testing.T, network *memnet.Network, i int, join []string) *Node {
	n, err := Start(t.Context(), Config{
		Data: "/data", FS: vfs.NewMem(), Listen: lagHost(i) + ":9092", Join: join,
		Secret: strings.Repeat("secret", 8), Logger: slog.New(slog.DiscardHandler),
		DialFunc: network.Host(lagHost(i)),
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) {
			return network.Listen(address)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return n
}

func startLagCluster(t *testing.T) *lagCluster {
	c := &lagCluster{network: memnet.New()}
	var join []string
	for i := range 3 {
		n := startMemoryNode(t, c.network, i, join)
		c.nodes, join = append(c.nodes, n), []string{lagHost(0) + ":9092"}
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(join...), kgo.Dialer(c.network.Dial),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	c.admin = kadm.NewClient(cl)
	if _, err := c.admin.CreateTopic(t.Context(), 6, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Minute) // every node has the topic and is a voter
	var records []*kgo.Record
	offsets := kadm.Offsets{}
	for p := range int32(6) {
		for n := range 150 {
			written := time.Now().Add(-time.Hour + time.Duration(n-50)*10*time.Second)
			records = append(records,
				&kgo.Record{Topic: "t", Partition: p, Timestamp: written, Value: make([]byte, 1000)})
		}
		offsets.AddOffset("t", p, 50, -1)
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := c.admin.CommitAllOffsets(t.Context(), "g", offsets); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return c
}

// scrapeLag returns the values of the nodes' lag series, by metric name without its prefix.
func scrapeLag(t *testing.T, nodes ...*Node) map[string][]float64 {
	t.Helper()
	values := map[string][]float64{}
	for _, n := range nodes {
		w := httptest.NewRecorder()
		n.metrics.handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		if w.Code != http.StatusOK {
			t.Fatalf("status %d: %s", w.Code, w.Body)
		}
		for line := range strings.Lines(w.Body.String()) {
			if series, ok := strings.CutPrefix(strings.TrimSpace(line), "ottla_group_lag_"); ok {
				value, err := strconv.ParseFloat(series[strings.LastIndexByte(series, ' ')+1:], 64)
				if err != nil {
					t.Fatal(err)
				}
				name := series[:strings.IndexAny(series, "{ ")]
				values[name] = append(values[name], value)
			}
		}
	}
	return values
}

func TestAClusterReportsEachLagOnceOnTheFirstScrape(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := scrapeLag(t, startLagCluster(t).nodes...)
		if fmt.Sprint(got["records"], got["complete"]) != "[100 100 100 100 100 100] [1 1 1]" ||
			len(got["seconds"]) != 6 {
			t.Errorf("got %v", got)
		}
		for _, seconds := range got["seconds"] {
			if seconds < 3600 || seconds >= 3610 {
				t.Errorf("a lag of %v seconds, want an hour", seconds)
			}
		}
	})
}

func TestAnUnreachableLeaderMakesOnlyItsOwnLagUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startLagCluster(t)
		img := c.nodes[0].metadata.Image()
		shards := img.Topic(group.Topic).Partitions
		coordinator := int(shards[protocol.Shard("g", len(shards))].Leader) - 1
		cut := 1 // neither the coordinator nor the active controller, which is node 0
		if coordinator == 1 {
			cut = 2
		}
		scrapeLag(t, c.nodes[coordinator]) // opens the connections
		c.network.Cut(lagHost(coordinator), lagHost(cut))
		began := time.Now()
		got := scrapeLag(t, c.nodes[coordinator])
		if fmt.Sprint(got["records"], got["unknown_series"], got["complete"]) != "[100 100 100 100] [2 2] [0]" ||
			len(got["seconds"]) != 4 || time.Since(began) > 3*time.Second {
			t.Errorf("got %v after %v", got, time.Since(began))
		}
		c.network.Heal(lagHost(coordinator), lagHost(cut))
		time.Sleep(time.Minute)
		if got := scrapeLag(t, c.nodes...); len(got["records"]) != 6 || len(got["seconds"]) != 6 {
			t.Errorf("after the network has healed: %v", got)
		}
	})
}

func TestConcurrentScrapesShareOneCollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMetrics()
		var collections atomic.Int32
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "slow"}, func() float64 {
			time.Sleep(time.Second)
			return float64(collections.Add(1))
		}))
		h := m.handler()
		var scrapes sync.WaitGroup
		for range 20 {
			scrapes.Go(func() {
				w := httptest.NewRecorder()
				h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
				if !strings.Contains(w.Body.String(), "\nslow 1\n") {
					t.Errorf("status %d, and not the result of the first collection", w.Code)
				}
			})
		}
		scrapes.Wait()
	})
}

func TestALogDirectoryWhoseNameIsNotUTF8DoesNotFailTheScrape(t *testing.T) {
	n, err := Start(t.Context(), Config{
		Data: "/donn\xe9es", FS: vfs.NewMem(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := scrapeLag(t, n); len(got["complete"]) != 1 {
		t.Errorf("got %v", got)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestTheLagSeriesLimitAppliesWithoutARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startLagCluster(t)
		for _, limit := range []int{2, 0, 6} {
			set := kadm.AlterConfig{Name: "ottla.metrics.lag.max.series", Value: new(strconv.Itoa(limit))}
			altered, err := c.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{set})
			if err != nil || altered[0].Err != nil {
				t.Fatal(altered, err)
			}
			time.Sleep(time.Second) // every node has the new value
			got := scrapeLag(t, c.nodes...)
			if len(got["records"]) != limit || len(got["seconds"]) != limit ||
				slices.Max(got["omitted_records"]) != float64(600-100*limit) {
				t.Errorf("with a limit of %d: %v", limit, got)
			}
		}
	})
}
