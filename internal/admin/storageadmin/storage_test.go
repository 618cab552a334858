package storageadmin

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

func TestABrokerOfAnEarlierVersionIsNoSuccess(t *testing.T) {
	_, err := admin.TaggedCall[status.Response]{Ignored: ErrNoTiering}.Decode(kmsg.NewPtrDescribeClusterResponse())
	if !errors.Is(err, ErrNoTiering) {
		t.Errorf("got %v", err)
	}
}

func TestAFlushRepeatsOnlyWhatCanStillSucceed(t *testing.T) {
	for name, c := range map[string]struct {
		flushed               status.Flushed
		fails, retry, working bool
	}{
		"done":          {flushed: status.Flushed{TieredEnd: 5, HighWatermark: 5}},
		"transaction":   {status.Flushed{TieredEnd: 3, HighWatermark: 5, Wait: status.WaitTransaction}, true, true, false},
		"leader change": {status.Flushed{Error: "no longer leads"}, true, true, false},
		"time limit":    {status.Flushed{Error: "deadline", TimedOut: true, Wait: "uploading"}, true, true, true},
		"store":         {status.Flushed{Error: "deadline", TimedOut: true, Wait: status.WaitStore}, true, false, false},
	} {
		if o := flushOutcome(c.flushed); (o.problem != "") != c.fails || o.retry != c.retry || o.working != c.working {
			t.Errorf("%s: %+v", name, o)
		}
	}
}

func TestAFlushIsRepeatedHoweverLongItsFirstAttemptTook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var retries patience
		time.Sleep(2 * storagePatience)
		began := time.Now()
		for retries.wait(t.Context()) {
		}
		if took := time.Since(began); took < storagePatience || took > storagePatience+admin.PollInterval {
			t.Errorf("it was repeated for %v, want %v", took, storagePatience)
		}
	})
}

func TestAJournalFlushNeedsOneLeaderForEachInternalPartition(t *testing.T) {
	layout := func(leaders ...leadership) *storageLayout {
		l := &storageLayout{live: []int32{1}, internal: map[protocol.TopicPartition]leadership{}}
		for i, leader := range leaders {
			l.internal[protocol.TopicPartition{Topic: "__x", Partition: int32(i)}] = leader
		}
		return l
	}
	got := journalProblems(nil, layout(leadership{1, 0}, leadership{1, 0}, leadership{-1, 0}),
		layout(leadership{1, 0}, leadership{1, 2}, leadership{-1, 0}))
	if len(got) != 2 || !strings.HasPrefix(got[0], "__x-1: the leader changed") || !strings.Contains(got[1], "no leader") {
		t.Errorf("got %q", got)
	}
}

func TestBrokersWithDifferentStoresAreOneCause(t *testing.T) {
	c := storageChecker{brokers: map[int32]*CheckedBroker{
		1: {URL: "file:///a", Read: []int32{1, 2}}, 2: {URL: "file:///a", Read: []int32{1, 2}},
		3: {URL: "file:///b", Read: []int32{3}},
	}}
	c.compareProbes([]int32{1, 2, 3})
	want := "nodes 1, 2 and 3: do not see the same store; start every broker with the same --storage URL; " +
		"file:///a on nodes 1 and 2; file:///b on node 3"
	if got := c.failed.Lines(admin.NodeList); !slices.Equal(got, []string{want}) {
		t.Errorf("got %q", got)
	}
}

func TestTheCostOfRequestsIsNotEstimatedFromABrokersStart(t *testing.T) {
	s := StorageStatus{
		Partitions: []TieredPartition{{Partition: status.Partition{RemoteBytes: 900 << 30}}},
		Tables:     []TableStatus{{Table: status.Table{Bytes: 100 << 30}}},
	}
	brokers := []StorageBroker{{Broker: status.Broker{Store: status.Store{
		ElapsedMs: month.Milliseconds() / 2, Requests: map[string]int64{"put": 6e5, "list": 4e5, "get": 1e6, "delete": 1e9},
	}}}}
	if c := estimateCost(s.Bytes(), brokers); math.Abs(c.StorageUSD-23) > 1e-6 || math.Abs(*c.RequestsUSD-10.8) > 1e-6 {
		t.Errorf("got $%v and $%v", c.StorageUSD, *c.RequestsUSD)
	}
	brokers[0].Store.ElapsedMs = 5000
	if c := estimateCost(s.Bytes(), brokers); c.RequestsUSD != nil {
		t.Errorf("got $%v after five seconds", *c.RequestsUSD)
	}
}

func TestAVerificationAddsUpItsPagesAcrossALeaderChange(t *testing.T) {
	first, second := protocol.TopicPartition{Topic: "t", Partition: 1}, protocol.TopicPartition{Topic: "t", Partition: 2}
	r := &rounds{
		layout:   &storageLayout{tiered: map[protocol.TopicPartition]leadership{first: {node: 1}, second: {node: 1}}},
		outcomes: map[protocol.TopicPartition]partitionOutcome{}, reported: map[protocol.TopicPartition]bool{},
	}
	pages := newVerifiedPages(r)
	round := func(node int32, want status.Request, results ...status.Verified) {
		t.Helper()
		if got := r.requests(want.Topic == ""); len(got) != 1 || !slices.Equal(got[node], []status.Request{want}) {
			t.Fatalf("the requests are %+v, want %+v", got, want)
		}
		r.absorb(want, status.Response{Verified: results})
	}
	damaged := []status.Finding{{Key: "k"}}
	round(1, status.Request{},
		status.Verified{Topic: "t", Partition: 1, Objects: 5, Findings: damaged, ResumeAt: new(int64(50))},
		status.Verified{Topic: "t", Partition: 2, ResumeAt: new(int64(0))})
	if o := r.outcomes[second]; !o.working || o.problem == "" {
		t.Errorf("the outcome of a paused partition is %+v", o)
	}
	resumed := status.Request{Topic: "t", Partition: 1, Offset: 50}
	round(1, resumed, status.Verified{Topic: "t", Partition: 1, Objects: 2, Error: "no longer leads", Retry: true})
	r.layout.tiered[first], r.layout.tiered[second] = leadership{node: 2}, leadership{node: 2}
	round(2, resumed, status.Verified{Topic: "t", Partition: 1, Objects: 4, Findings: damaged},
		status.Verified{Topic: "t", Partition: 2, Objects: 1, ResumeAt: new(int64(7))})
	round(2, status.Request{Topic: "t", Partition: 2, Offset: 7}, status.Verified{Topic: "t", Partition: 2, Objects: 2})
	if a, b := pages.total[first], pages.total[second]; a.Objects != 9 || len(a.Findings) != 2 || b.Objects != 3 ||
		len(r.problems()) > 0 {
		t.Errorf("got %+v and %+v, with the problems %q", a, b, r.problems())
	}
}
