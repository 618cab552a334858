package node

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/group"
	"ottla/internal/admin"
	"ottla/internal/meta/report"
)

func (c *lagCluster) client(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(lagHost(0)+":9092"), kgo.Dialer(c.network.Dial))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// consume reads all of topic "t".
func (c *lagCluster) consume(t *testing.T) {
	cl := c.client(t, kgo.ConsumeTopics("t"))
	defer cl.Close()
	for n := 0; n < 900; {
		fetches := cl.PollFetches(t.Context())
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		n += fetches.NumRecords()
	}
}

// sumByTopic adds up a metric of all nodes.
func (c *lagCluster) sumByTopic(t *testing.T, name string) map[string]float64 {
	sums := map[string]float64{}
	for _, n := range c.nodes {
		families, err := n.metrics.registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, family := range families {
			for _, m := range family.Metric {
				if family.GetName() == name {
					sums[m.Label[0].GetValue()] += m.GetCounter().GetValue() + m.GetGauge().GetValue()
				}
			}
		}
	}
	return sums
}

func TestTopicMetricsCountClientsAndFollowTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startLagCluster(t)
		of := func(metric string) float64 { return c.sumByTopic(t, "ottla_topic_"+metric)["t"] }
		bytes := of("bytes_in_total") // each scrape also fetches from other nodes, to measure the lag
		if of("records_in_total") != 900 || bytes < 900_000 || of("size_bytes") != bytes || of("bytes_out_total") != 0 {
			t.Errorf("%v records and %v bytes in, %v out", of("records_in_total"), bytes, of("bytes_out_total"))
		}
		c.consume(t)
		if of("records_out_total") != 900 || of("bytes_out_total") != bytes {
			t.Errorf("%v records and %v bytes out", of("records_out_total"), of("bytes_out_total"))
		}
		setLimit := func(limit int) {
			set := kadm.AlterConfig{Name: "ottla.metrics.topic.max.series", Value: new(strconv.Itoa(limit))}
			if r, err := c.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{set}); err != nil || r[0].Err != nil {
				t.Fatal(r, err)
			}
			time.Sleep(time.Second) // every node has the new value
		}
		setLimit(0)
		c.consume(t)
		if got := c.sumByTopic(t, "ottla_topic_records_out_total"); !maps.Equal(got, map[string]float64{"(other)": 900}) {
			t.Errorf("with a limit of 0: %v", got)
		}
		if _, err := c.admin.DeleteTopic(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		setLimit(10)
		if got := c.sumByTopic(t, "ottla_topic_records_in_total"); len(got) != 2 || got[group.Topic] == 0 {
			t.Errorf("after the deletion: %v", got)
		}
	})
}

func TestReportsHaveEveryNodeAndTheClustersHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startLagCluster(t)
		c.consume(t)
		time.Sleep(time.Minute)
		r, err := admin.ReadReports(t.Context(), c.client(t), true)
		if err != nil || len(r.Nodes) != 3 {
			t.Fatal(r, err)
		}
		for _, n := range r.Nodes {
			if n.Err != nil || n.Report.ID != n.ID || n.Report.Uptime() < 2*time.Minute || n.ClockOffset != 0 ||
				n.Report.Descriptors.Connections == 0 || n.Report.Memory.ResidentBytes == 0 ||
				n.Report.Fsync.Count == 0 || n.Report.Disks[0].TotalBytes == 0 {
				t.Errorf("%+v: %+v", n, n.Report)
			}
		}
		var in, out, requests float64
		for _, p := range r.History {
			in, out = in+p.RecordsIn*report.Step.Seconds(), out+p.RecordsOut*report.Step.Seconds()
			requests += float64(p.Produce.Count)
		}
		last := r.History[len(r.History)-1]
		if int(in+0.5) != 900 || int(out+0.5) != 900 || requests < 3 || last.Lag != 600 || last.Nodes != 3 {
			t.Errorf("%v records in, %v out, %v requests, and at last %+v", in, out, requests, last)
		}

		if err := c.nodes[2].Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		r, err = admin.ReadReports(t.Context(), c.client(t), false)
		if err != nil || !errors.Is(r.Nodes[2].Err, admin.ErrFenced) || r.Nodes[0].Report.Samples != nil {
			t.Errorf("without node 3, and without the history: %+v, %v", r, err)
		}
	})
}

func TestLagIsMeasuredLessOftenWhenItCostsMoreOrNothingHappens(t *testing.T) {
	for name, c := range map[string]struct {
		lag  group.LagTotal
		busy bool
		want int // measurements in the second hour
	}{
		"few groups":                    {group.LagTotal{Offsets: 10, Remote: true}, true, 360},
		"10,000 groups":                 {group.LagTotal{Offsets: 10_000, Remote: true}, true, 60},
		"a million offsets":             {group.LagTotal{Offsets: 1_000_000}, true, 12},
		"idle":                          {group.LagTotal{Offsets: 10, Remote: true}, false, 60},
		"10,000 idle groups":            {group.LagTotal{Offsets: 10_000, Remote: true}, false, 12},
		"idle, with local leaders only": {group.LagTotal{Offsets: 10_000}, false, 0},
		"no groups":                     {group.LagTotal{}, false, 0},
	} {
		measured, changes := 0, int64(1)
		s := lagSampler{
			measure: func(context.Context) group.LagTotal { measured++; return c.lag },
			changes: func() int64 { return changes },
		}
		for step := range 720 {
			if step == 360 {
				measured = 0
			}
			if c.busy {
				changes++
			}
			s.sample(t.Context())
		}
		if measured != c.want {
			t.Errorf("%s: %d measurements an hour, want %d", name, measured, c.want)
		}
	}
}
