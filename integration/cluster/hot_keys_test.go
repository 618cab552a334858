package cluster

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/usageadmin"
)

// writeKeys writes n records, whose timestamps are long ago. hotPercent of them have the key hot.
func writeKeys(t *testing.T, cl *kgo.Client, n int, hot string, hotPercent int) {
	records := make([]*kgo.Record, n)
	for i := range records {
		key := fmt.Sprint("customer-", i)
		if i%100 < hotPercent {
			key = hot
		}
		records[i] = &kgo.Record{Topic: "t", Key: []byte(key), Timestamp: time.UnixMilli(1000)}
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Error(err)
	}
}

func TestAKeysShareIsOneOfTheTopicsRecentRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.form()
		n := c.nodes[0]
		n.topic(t, "t", 12)
		cl := n.client(t, kgo.MaxBufferedRecords(50_000))
		expect := func(key string, share, records float64, window time.Duration) *usageadmin.KeySample {
			t.Helper()
			s, err := usageadmin.SampleKeys(t.Context(), cl, "t")
			if err != nil {
				t.Fatal(err)
			}
			k := s.Keys[0]
			if string(k.Key) != key || math.Abs(k.Share-share) > 0.01 || len(k.Partitions) != 1 ||
				math.Round(s.Records) != records || s.WindowSeconds != int(window.Seconds()) {
				t.Errorf("%+v of %v records in %d s", k, s.Records, s.WindowSeconds)
			}
			return s
		}
		writeKeys(t, cl, 5000, "earlier", 50)
		time.Sleep(10 * time.Minute)
		expect("earlier", 0.5, 5000, 30*time.Minute)
		writeKeys(t, cl, 150_000, "hot", 90)
		if s := expect("hot", 0.9, 150_000, time.Minute); s.SampledRecords > 100_000 {
			t.Errorf("sampled %d records", s.SampledRecords)
		}
	})
}

func TestOnlyAHotPartitionGetsANote(t *testing.T) {
	for _, hotPercent := range []int{0, 90} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.form()
			n := c.nodes[0]
			n.topic(t, "t", 4)
			cl := n.client(t, kgo.ProducerLinger(0))
			ctx, stop := context.WithCancel(t.Context())
			var writer sync.WaitGroup
			defer writer.Wait()
			defer stop()
			writer.Go(func() {
				for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
					writeKeys(t, cl, 100, "hot", hotPercent)
				}
			})
			time.Sleep(5 * time.Second)

			p, err := usageadmin.ReadPartitions(ctx, cl)
			if err != nil || len(p.Rows) != 4 || len(p.Gaps) > 0 || p.Rows[0].Growth == nil || *p.Rows[0].Growth == 0 {
				t.Fatalf("%+v, %v", p, err)
			}
			first := p.Rows[0]
			if math.Abs(first.Records/first.Share-1000) > 100 || (first.Share >= 0.9) != (hotPercent > 0) {
				t.Errorf("the busiest partition is %+v", first)
			}
			used, err := usageadmin.Read(ctx, cl)
			if err != nil {
				t.Fatal(err)
			}
			used.ReadSizes(ctx, cl)
			for _, notes := range [][]string{p.Notes, used.HotPartitions(ctx, cl)} {
				points := func(note string) bool { return strings.HasSuffix(note, "ottla top --by key --topic t") }
				if slices.ContainsFunc(notes, points) != (hotPercent > 0) {
					t.Errorf("with %d %% for one key: %q", hotPercent, notes)
				}
			}
		})
	}
}
