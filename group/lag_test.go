package group

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// fakeLeaders are the leaders of topic "t". Broker 0 is the coordinator's.
type fakeLeaders struct {
	*fakeTopics
	partitions []*fakePartition
	frozen     map[protocol.BrokerID]bool
	diskHangs  chan struct{} // if set, ReadBatch waits until it is closed

	mu        sync.Mutex
	requests  map[string]int // by API name; "disk" counts ReadBatch
	bytesRead int
}

type fakePartition struct {
	leader     protocol.BrokerID
	epoch      protocol.LeaderEpoch
	start, end protocol.Offset
	batches    [][]byte
	err        *kerr.Error
	localStart protocol.Offset // above 0 if the topic is tiered
	loaded     chan struct{}   // if set, reads are pending until it is closed
	aborted    []protocol.AbortedTransaction
	open       protocol.Offset // the number of offsets beyond the last stable one
	arrivedMs  []int64         // by offset
}

// appendArrived adds a batch of one record with a timestamp of its own.
func (p *fakePartition) appendArrived(timestampMs int64, arrived time.Time) {
	b := batch.NewBuilder()
	b.BaseOffset = p.end
	b.Add(timestampMs, nil, nil)
	p.batches, p.arrivedMs, p.end = append(p.batches, b.Build(nil)), append(p.arrivedMs, arrived.UnixMilli()), p.end+1
}

// arrival returns when the records from offset from to last arrived, if appendArrived has added them.
func (p *fakePartition) arrival(from, last protocol.Offset) log.Arrival {
	if int(from) >= len(p.arrivedMs) {
		return log.Arrival{}
	}
	return log.Arrival{FirstMs: p.arrivedMs[from], LastMs: p.arrivedMs[last]}
}

// append adds a batch. The record at offset n is 1000-n seconds old when the bench begins.
func (p *fakePartition) append(records, valueBytes int, codec batch.Codec) {
	b := batch.NewBuilder()
	b.BaseOffset, b.Codec = p.end, codec
	for range records {
		b.Add(epoch.Add(time.Duration(p.end-1000)*time.Second).UnixMilli(), nil, make([]byte, valueBytes))
		p.end++
	}
	p.batches = append(p.batches, b.Build(nil))
}

// read returns whole batches, as a broker does.
func (p *fakePartition) read(from protocol.Offset, maxBytes int, atLeastOne bool) (out []byte) {
	for _, b := range p.batches {
		var h batch.Header
		if err := batch.ParseHeader(b, &h); err != nil {
			panic(err)
		}
		if h.LastOffset() < from {
			continue
		}
		if len(out)+len(b) > maxBytes && (len(out) > 0 || !atLeastOne) {
			break
		}
		out = append(out, b...)
	}
	return out
}

// readStable is read with read_committed.
func (p *fakePartition) readStable(from protocol.Offset, maxBytes int, atLeastOne bool) []byte {
	stable := fakePartition{batches: p.batches[:len(p.batches)-int(p.open)]} // an open batch has one record
	return stable.read(from, maxBytes, atLeastOne)
}

func (p *fakePartition) loading() bool {
	select {
	case <-p.loaded:
		return false
	default:
		return p.loaded != nil
	}
}

func (f *fakeLeaders) count(what string, bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests[what]++
	f.bytesRead += bytes
}

// counts returns the requests and bytes since the last call.
func (f *fakeLeaders) counts() (requests map[string]int, bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	requests, bytes = f.requests, f.bytesRead
	f.requests, f.bytesRead = map[string]int{}, 0
	return requests, bytes
}

func (f *fakeLeaders) Leader(tp protocol.TopicPartition) (Leader, bool) {
	if tp.Topic == Topic {
		return Leader{Local: true}, true
	}
	if int(tp.Partition) >= len(f.partitions) {
		return Leader{}, false
	}
	p := f.partitions[tp.Partition]
	l := Leader{Broker: p.leader, Epoch: p.epoch, Local: p.leader == 0, Tiered: p.localStart > 0}
	if l.Local {
		l.LocalStart = p.localStart
	}
	return l, true
}

func (f *fakeLeaders) Bounds(tp protocol.TopicPartition) (start, end protocol.Offset, known bool) {
	p := f.partitions[tp.Partition]
	return p.start, p.end, p.leader == 0
}

func (f *fakeLeaders) ReadBatch(
	tp protocol.TopicPartition, at protocol.Offset, isolation int8, _ []byte,
) (b Batches, _ error) {
	p := f.partitions[tp.Partition]
	if isolation == 1 {
		if at >= p.end-p.open {
			return Batches{}, nil
		}
		b.Aborted = p.aborted
	}
	if p.loading() {
		return Batches{}, &log.PendingError{Ready: p.loaded}
	}
	b.Bytes, b.Arrival = p.read(at, 0, true), p.arrival(at, at)
	f.count("disk", len(b.Bytes))
	if f.diskHangs != nil {
		<-f.diskHangs
	}
	return b, nil
}

func (f *fakeLeaders) Call(ctx context.Context, to protocol.BrokerID, req kmsg.Request) (kmsg.Response, error) {
	if f.frozen[to] {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	switch req := req.(type) {
	case *kmsg.ListOffsetsRequest:
		f.count("ListOffsets", 0)
		topic := kmsg.ListOffsetsResponseTopic{Topic: "t"}
		for _, asked := range req.Topics[0].Partitions {
			p := f.partitions[asked.Partition]
			answer := kmsg.ListOffsetsResponseTopicPartition{Partition: asked.Partition, Offset: int64(p.end)}
			if asked.Timestamp == -2 {
				answer.Offset = int64(p.start)
			}
			if asked.Timestamp == -4 {
				answer.Offset = int64(p.localStart)
			}
			if p.err != nil {
				answer.ErrorCode, answer.Offset = p.err.Code, 0
			}
			topic.Partitions = append(topic.Partitions, answer)
		}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}, nil
	case *kmsg.FetchRequest:
		topic, size := kmsg.FetchResponseTopic{Topic: "t"}, 0
		for _, asked := range req.Topics[0].Partitions {
			if f.partitions[asked.Partition].loading() {
				topic.Partitions = append(topic.Partitions, kmsg.FetchResponseTopicPartition{
					Partition: asked.Partition, ErrorCode: kerr.OffsetNotAvailable.Code,
				})
				continue
			}
			limit := min(int(asked.PartitionMaxBytes), int(req.MaxBytes)-size)
			p := f.partitions[asked.Partition]
			answer := kmsg.FetchResponseTopicPartition{
				Partition: asked.Partition, HighWatermark: int64(p.end), LastStableOffset: int64(p.end - p.open),
			}
			read := p.read
			if req.IsolationLevel == 1 {
				read = p.readStable
				for _, a := range p.aborted {
					answer.AbortedTransactions = append(answer.AbortedTransactions,
						kmsg.FetchResponseTopicPartitionAbortedTransaction{
							ProducerID: int64(a.ProducerID), FirstOffset: int64(a.FirstOffset),
						})
				}
			}
			answer.RecordBatches = read(protocol.Offset(asked.FetchOffset), limit, size == 0)
			if age := p.arrival(protocol.Offset(asked.FetchOffset), p.end-1).Age(); age.Known {
				answer.UnknownTags.Set(protocol.AgeTag, age.AppendTo(nil))
			}
			size += len(answer.RecordBatches)
			topic.Partitions = append(topic.Partitions, answer)
		}
		f.count("Fetch", size)
		return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{topic}}, nil
	}
	return nil, errors.New("unexpected request")
}

// lagBench is a coordinator whose groups read topic "t".
type lagBench struct {
	*bench
	*fakeLeaders
	registry *prometheus.Registry
}

// newLagBench gives "t" one empty partition for each of leaders.
func newLagBench(t testing.TB, leaders ...protocol.BrokerID) *lagBench {
	b := newBench(t, Settings{Retention: 24 * time.Hour, RetentionCheck: time.Hour, MaxMetadata: 10})
	f := &fakeLeaders{fakeTopics: b.topics, requests: map[string]int{}, frozen: map[protocol.BrokerID]bool{}}
	for _, id := range leaders {
		f.partitions = append(f.partitions, &fakePartition{leader: id})
	}
	b.c.Topics, b.c.Leaders, b.c.Logger = f, f, slog.New(slog.DiscardHandler)
	l := &lagBench{b, f, prometheus.NewPedanticRegistry()}
	l.registry.MustRegister(LagCollector{Coordinator: b.c})
	return l
}

func (b *lagBench) commit(group string, partition int, offset int) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group = 9, group
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{
		{Partition: int32(partition), Offset: int64(offset)},
	}}}
	b.c.Submit(protocol.Client{}, req, func(resp kmsg.Response) {
		if code := resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
			b.t.Fatalf("commit of %q: %v", group, kerr.ErrorForCode(code))
		}
	})
}

// scrape returns the values by metric name, without its prefix, and label values: "records g 0 t".
func (b *lagBench) scrape() map[string]float64 {
	b.t.Helper()
	families, err := b.registry.Gather()
	if err != nil {
		b.t.Fatal(err)
	}
	values := map[string]float64{}
	for _, family := range families {
		for _, m := range family.Metric {
			name := strings.TrimPrefix(family.GetName(), "ottla_group_lag_")
			for _, label := range m.Label {
				name += " " + label.GetValue()
			}
			values[name] = m.Gauge.GetValue()
		}
	}
	return values
}

// expect compares a whole scrape. Summary series that want lacks must say that nothing is missing.
func (b *lagBench) expect(want map[string]float64) {
	b.t.Helper()
	all := map[string]float64{
		"omitted_series": 0, "omitted_records": 0, "unknown_series records": 0, "unknown_series seconds": 0,
		"complete": 1,
	}
	maps.Copy(all, want)
	if got := b.scrape(); !maps.Equal(got, all) {
		b.t.Errorf("got  %v\nwant %v", got, all)
	}
}

func TestLagCoversAllLeadersWithFewRequests(t *testing.T) {
	var leaders []protocol.BrokerID
	for n := range 90 {
		leaders = append(leaders, protocol.BrokerID(n%3))
	}
	b := newLagBench(t, leaders...)
	want := map[string]float64{}
	for n, p := range b.partitions {
		p.append(10, 10, batch.Codec(n%5))
		p.append(10, 10, batch.None)
		p.start = 2
		for group, at := range map[string]int{"deleted": 0, "first": 7, "second": 13, "done": 20, "ahead": 25} {
			b.commit(group, n, at)
			records, seconds := float64(20-max(at, 2)), float64(1000-max(at, 2))
			if at >= 20 {
				records, seconds = 0, 0
			}
			want[fmt.Sprintf("records %s %d t", group, n)] = records
			want[fmt.Sprintf("seconds %s %d t", group, n)] = seconds
		}
	}
	b.commit("without position", 0, -1)
	b.commit("of a partition that is gone", 90, 1)
	b.expect(want)
	if got, _ := b.counts(); !maps.Equal(got, map[string]int{"ListOffsets": 4, "Fetch": 2, "disk": 60}) {
		t.Errorf("requests: %v", got)
	}
	d, err := b.c.Describe(t.Context(), "first")
	if err != nil || len(d.Partitions) != 90 {
		t.Fatalf("%d partitions: %v", len(d.Partitions), err)
	}
	for _, p := range d.Partitions {
		if p.End != 20 || p.Records != 13 || p.Age != 993*time.Second {
			t.Errorf("described %+v", p)
		}
	}
}

func TestLagInSecondsFindsLargeBatchesAndSkipsCompactedRecords(t *testing.T) {
	for _, leader := range []protocol.BrokerID{0, 1} {
		b := newLagBench(t, leader, leader, leader, leader, leader)
		b.partitions[0].append(2, 10, batch.None)
		b.partitions[1].append(2, 500<<10, batch.None)
		b.partitions[2].append(2, maxFetchBytes, batch.None)
		for _, p := range b.partitions[3:] { // compaction has left a gap, and a batch without records
			empty := batch.NewBuilder()
			empty.BaseOffset = 4
			p.batches, p.end = append(p.batches, empty.Build(nil)), 8
		}
		b.partitions[3].append(1, 100<<10, batch.None)
		for n := range b.partitions {
			b.commit("g", n, 1)
		}
		b.expect(map[string]float64{
			"records g 0 t": 1, "records g 1 t": 1, "records g 2 t": 1, "records g 3 t": 8, "records g 4 t": 0,
			"seconds g 0 t": 999, "seconds g 1 t": 999, "seconds g 2 t": 999, "seconds g 3 t": 992,
			"seconds g 4 t": 0,
		})
	}
}

func TestLagInSecondsCountsFromTheArrivalOfARecordWithAWrongTimestamp(t *testing.T) {
	for _, leader := range []protocol.BrokerID{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			b := newLagBench(t, leader)
			p := b.partitions[0]
			p.appendArrived(epoch.UnixMicro(), epoch.Add(-900*time.Second))
			p.appendArrived(epoch.Unix(), epoch.Add(-600*time.Second))
			p.appendArrived(epoch.Add(-time.Hour).UnixMilli(), epoch.Add(-300*time.Second))
			p.appendArrived(epoch.AddDate(3, 0, 0).UnixMilli(), epoch.Add(-time.Second))
			for at, group := range []string{"microseconds", "seconds", "backlog", "ahead"} {
				b.commit(group, 0, at)
			}
			b.expect(map[string]float64{
				"records microseconds 0 t": 4, "seconds microseconds 0 t": 900,
				"records seconds 0 t": 3, "seconds seconds 0 t": 600,
				"records backlog 0 t": 2, "seconds backlog 0 t": 3600,
				"records ahead 0 t": 1, "seconds ahead 0 t": 1,
			})
		})
	}
}

func TestLagInSecondsIsUnknownOnlyWhileTieredStorageIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLagBench(t, 0, 0, 0, 1, 1)
		for n, p := range b.partitions {
			p.append(5, 1, batch.None)
			b.commit("g", n, 1)
		}
		slow, fast := make(chan struct{}), make(chan struct{})
		b.partitions[0].loaded, b.partitions[1].loaded, b.partitions[3].loaded = fast, slow, slow
		time.AfterFunc(50*time.Millisecond, func() { close(fast) })
		got := b.scrape()
		for n, known := range []bool{true, false, true, false, true} {
			if age := got[fmt.Sprintf("seconds g %d t", n)]; (age > 0) != known || got["unknown_series seconds"] != 2 {
				t.Errorf("partition %d: %v", n, got)
			}
		}
		close(slow)
		time.Sleep(time.Minute)
		if got := b.scrape(); got["unknown_series seconds"] != 0 || got["complete"] != 1 {
			t.Errorf("after the loads: %v", got)
		}
	})
}

func TestLagThatCannotBeMeasuredIsCountedAndNotZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLagBench(t, 1, 2, protocol.NoBroker, 1)
		b.frozen[2], b.partitions[3].err = true, kerr.OffsetNotAvailable
		for n, p := range b.partitions {
			p.append(5, 1, batch.None)
			b.commit("g", n, 1)
		}
		began := time.Now()
		b.expect(map[string]float64{
			"records g 0 t": 4, "seconds g 0 t": 999,
			"unknown_series records": 3, "unknown_series seconds": 3, "complete": 0,
		})
		if took := time.Since(began); took != lagStepTimeout {
			t.Errorf("a frozen leader cost %v", took)
		}
	})
}

func TestAHangingDiskNeitherBlocksScrapesNorCollectsGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLagBench(t, 0, 1)
		b.diskHangs = make(chan struct{})
		defer close(b.diskHangs)
		for n, p := range b.partitions {
			p.append(5, 1, batch.None)
			b.commit("g", n, 1)
		}
		for range 3 * maxLocalLookups {
			b.expect(map[string]float64{
				"records g 0 t": 4, "records g 1 t": 4, "seconds g 1 t": 999,
				"unknown_series seconds": 1, "complete": 0,
			})
		}
		if got, _ := b.counts(); got["disk"] != maxLocalLookups {
			t.Errorf("%d reads hang", got["disk"])
		}
	})
}

func TestTheSeriesLimitKeepsTheWorstLagsAndCountsTheRest(t *testing.T) {
	const groups = 3 * scanChunk
	b := newLagBench(t, 0, 1)
	for _, p := range b.partitions {
		p.append(1000, 1, batch.None)
	}
	type entry struct {
		group          string
		partition, lag int
	}
	var all []entry
	random := rand.New(rand.NewPCG(1, 2))
	for n := range groups {
		e := entry{fmt.Sprintf("g%04d", n), n % 2, 1 + random.IntN(300)}
		b.commit(e.group, e.partition, 1000-e.lag)
		all = append(all, e)
	}
	slices.SortStableFunc(all, func(a, b entry) int { return b.lag - a.lag }) // ties stay in name order
	for _, limit := range []int{25, 1, 0, groups - 1, groups, groups + 1} {
		b.c.MaxLagSeries = func() int { return limit }
		want := map[string]float64{}
		for rank, e := range all {
			if rank < limit {
				want[fmt.Sprintf("records %s %d t", e.group, e.partition)] = float64(e.lag)
				want[fmt.Sprintf("seconds %s %d t", e.group, e.partition)] = float64(e.lag)
			} else {
				want["omitted_series"]++
				want["omitted_records"] += float64(e.lag)
			}
		}
		b.expect(want)
	}
}

func TestScrapesCacheTimestamps(t *testing.T) {
	b := newLagBench(t, 0, 1)
	for n, p := range b.partitions {
		p.append(5, 1, batch.None)
		b.commit("g", n, 1)
	}
	scrape := func(when string, reads int, seconds float64) {
		t.Helper()
		b.expect(map[string]float64{
			"records g 0 t": 4, "records g 1 t": 4, "seconds g 0 t": seconds, "seconds g 1 t": seconds,
		})
		if got, _ := b.counts(); got["disk"]+got["Fetch"] != reads {
			t.Errorf("%s: %v, want %d reads", when, got, reads)
		}
	}
	scrape("at first", 2, 999)
	b.now = b.now.Add(time.Minute)
	scrape("a minute later", 0, 1059)
	b.partitions[1].epoch++
	scrape("after an election", 1, 1059)
	b.now = b.now.Add(timestampMaxAge)
	scrape("when the cache is stale", 2, 1359)
}

func TestAScrapeReadsWithinItsBudgetAndTheNextContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, batchBytes = lagReadBudget>>20 + 20, 1 << 20
		b := newLagBench(t, make([]protocol.BrokerID, partitions)...)
		b.partitions[0].append(1, batchBytes, batch.None)
		for n := range b.partitions {
			b.partitions[n] = b.partitions[0]
			b.commit("g", n, 0)
		}
		first := b.scrape()
		if _, bytes := b.counts(); bytes > lagReadBudget+2*batchBytes || first["unknown_series seconds"] != 20 {
			t.Errorf("read %d bytes, %v ages unknown", bytes, first["unknown_series seconds"])
		}
		if second := b.scrape(); second["complete"] != 1 {
			t.Errorf("%v ages are unknown in the second scrape", second["unknown_series seconds"])
		}
	})
}

func TestGroupLabelsAreShortValidAndDistinct(t *testing.T) {
	b := newLagBench(t, 0)
	long := strings.Repeat("é", 16000)
	ids := []string{
		"plain", "\xff", `"\xff"`, "a\nb", "", long + "a", long + "b", protocol.GroupLabel(long + "a"),
		strings.Repeat("\x00", 400), strings.Repeat("x", protocol.MaxGroupLabel),
	}
	for _, id := range ids {
		b.commit(id, 0, 0)
	}
	series := 0
	for name := range b.scrape() {
		if label, ok := strings.CutPrefix(name, "records "); ok {
			series++
			if len(label) > protocol.MaxGroupLabel+len(" 0 t") {
				t.Errorf("a label of %d bytes", len(label))
			}
		}
	}
	if series != len(ids) || protocol.GroupLabel("plain") != "plain" {
		t.Errorf("%d series for %d groups", series, len(ids))
	}
}

// interleaved runs a function between the turns of a scan, as a busy shard does.
type interleaved struct {
	*bench
	before func() error // an error refuses the turn
}

func (i interleaved) Read(shard int32, read func(*Shard, protocol.Offset, time.Time), failed func(error)) {
	if err := i.before(); err != nil {
		failed(err)
		return
	}
	i.bench.Read(shard, read, failed)
}

func TestWritesRunBetweenTheTurnsOfAScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // so that a slow machine does not reach lagStepTimeout
		const groups = 4 * scanChunk
		b := newLagBench(t, 0)
		var ids []string
		for n := range groups {
			ids = append(ids, fmt.Sprint(n))
			b.commit(ids[n], 0, 0)
		}
		b.c.MaxLagSeries = func() int { return 100 * groups }
		turns := 0
		b.c.shards = interleaved{b.bench, func() error {
			if turns++; turns == 3 { // the scan may meet these groups again: that must not duplicate series
				b.c.Submit(protocol.Client{}, &kmsg.DeleteGroupsRequest{Groups: ids}, func(kmsg.Response) {})
				for _, id := range ids {
					b.commit(id, 0, 0)
				}
			}
			return nil
		}}
		if got := b.scrape(); got["complete"] != 1 || turns < 3 {
			t.Errorf("complete is %v after %d turns", got["complete"], turns)
		}
	})
}

func TestAShardThatCannotBeReadMakesTheLagIncomplete(t *testing.T) {
	b := newLagBench(t, 0)
	b.commit("g", 0, 0)
	b.c.shards = interleaved{b.bench, func() error { return kerr.CoordinatorLoadInProgress }}
	b.expect(map[string]float64{"complete": 0})
}

// manyGroups returns a bench whose groups have 1,000 different offsets in each of three partitions.
func manyGroups(t testing.TB, groups int) *lagBench {
	b := newLagBench(t, 0, 1, 2)
	for _, p := range b.partitions {
		for range 100 {
			p.append(10, 100, batch.None)
		}
	}
	for n := range groups {
		b.commit(fmt.Sprint("group-", n), n%3, n%1000)
	}
	return b
}

func TestAScrapeDoesNotAllocateForEachGroup(t *testing.T) {
	const groups = 20_000
	b := manyGroups(t, groups)
	b.c.MaxLagSeries = func() int { return 10 }
	if allocations := testing.AllocsPerRun(2, func() { b.scrape() }); allocations > groups/10 {
		t.Errorf("%v allocations for %d groups", allocations, groups)
	}
}

// BenchmarkLagScrape gathers the lag metrics with the default limit and an empty timestamp cache.
func BenchmarkLagScrape(b *testing.B) {
	for _, groups := range []int{1000, 10_000, 100_000} {
		b.Run(fmt.Sprint("groups=", groups), func(b *testing.B) {
			l := manyGroups(b, groups)
			registry := prometheus.NewRegistry()
			registry.MustRegister(LagCollector{Coordinator: l.c})
			b.ReportAllocs()
			for b.Loop() {
				l.c.lagTimestamps.Store(nil)
				if _, err := registry.Gather(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
